"""Every route of the HTTP API, in an order that leaves the `Application` as it was."""

from typing import Any

from runner.costs.rig import order

USER = {"name": "scratch", "password": "a password for the benchmark"}
ACL = {"principal": "User:scratch", "host": "*", "permission": "ALLOW", "operation": "READ", "resourceType": "TOPIC",
       "patternType": "LITERAL", "resourceName": "orders"}
READ = [
    "openapi.json", "session", "cluster", "cluster/can-stop?nodes=1", "cluster/nodes", "cluster/plan",
    "cluster/actions", "traffic", "brokers/1/configs", "reassignments", "topics", "topics?rates=true", "topics/orders",
    "topics/orders/partitions", "topics/orders/configs", "topics/orders/clients", "topics/orders/records",
    "topics/orders/records?search=absent", "groups", "groups?topic=orders", "groups/{group}", "groups/{group}/members",
    "groups/{group}/offsets", "queues", "queues/jobs", "queues/jobs/partitions", "queues/jobs/tasks", "subjects",
    "subjects/versions?subject=orders-value", "subjects/schema?subject=orders-value",
    "subjects/diff?subject=orders-value&from=1&to=1", "clients", "transactions", "znodes?path=/app",
    "znodes/children?path=/app", "users", "acls", "quotas"]


def start_of(topic: str) -> dict[str, Any]:
    return {"offsets": [{"topic": topic, "partition": 0, "offset": 0}]}


TIMED: list[tuple[str, str, dict[str, Any] | None]] = [
    *(("GET", path, None) for path in READ),
    ("PUT", "brokers/1/cordon", None),
    ("DELETE", "brokers/1/cordon", None),
    ("POST", "topics", {"name": "scratch", "partitions": 6}),
    ("PATCH", "topics/scratch", {"partitions": 12}),
    ("POST", "topics/scratch/records", {"records": [{"value": order(number).decode()} for number in range(1000)]}),
    ("DELETE", "topics/scratch", None),
    ("POST", "groups/{group}/offsets/preview", {"to": "earliest"}),
    ("PUT", "groups/scratch/offsets", start_of("orders")),
    ("DELETE", "groups/scratch", None),
    ("POST", "queues/jobs/redrive", {"dryRun": True}),
    ("POST", "queues/jobs/offsets/preview", {"to": "earliest"}),
    ("PUT", "queues/jobs/offsets", start_of("jobs") | {"dropUnfinished": True}),
    ("POST", "users", USER),
    ("PATCH", "users", USER),
    ("DELETE", "users?name=scratch", None),
    ("POST", "acls", ACL),
    ("DELETE", "acls?" + "&".join(f"{name}={value}" for name, value in ACL.items()), None),
    ("PATCH", "quotas", {"entity": [{"type": "user", "name": "user-0"}], "values": {"producer_byte_rate": 10**7}}),
]

UNTIMED = {
    "another experiment measures its work": ["POST /brokers/{broker}/drain"],
    "it needs an authenticated client": ["POST /session", "DELETE /session"],
    "it waits for an event, or needs a failed task": [
        "GET /topics/{topic}/tail", "POST /queues/{group}/cancel", "GET /queues/{group}/dead-letters"],
}
