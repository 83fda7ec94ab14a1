"""What each feature costs, at a usual size and at ten times that."""

import json
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from urllib.parse import parse_qsl

from runner import machine
from runner.costs import commands, coordinators, metadata, records, routes
from runner.costs.application import AUTHORIZED, Application, command_seconds
from runner.costs.rig import Load, Rig, order
from runner.experiment import experiment
from runner.run import Run, require
from runner.table import KAFKA, NEEDLETAIL
from Support.clients.http_api import API
from Support.clients.registry import LISTENER, Registry
from Support.ports import free_port

LOADS: dict[str, Callable[[Rig], Iterator[Load]]] = {load.__name__.replace("_", "-"): load for load in (
    records.writes, records.reads, records.fan_out, coordinators.offsets, coordinators.classic_groups,
    coordinators.consumer_groups, coordinators.transactions, metadata.topics, metadata.acls, coordinators.many_groups)}
# The loads depend on which broker leads.
FIXED_LEADERS = {"auto.leader.rebalance.enable": "false", "offsets.topic.num.partitions": 6,
                 "transaction.state.log.num.partitions": 6}


@experiment(25, {"scales": [0.1], "brokers": 1, "warm_up": 0}, loads=LOADS)
def api_costs(run: Run, loads: Sequence[str] = tuple(LOADS), scales: Sequence[float] = (1, 10), brokers: int = 3,
              rounds: int = 3, warm_up: int = 10) -> None:
    """The brokers' CPU time for requests of Kafka's protocol, at a usual size and at ten times that.
    The requests are encoded beforehand, and go to one broker, which leads their partitions and coordinates their
    groups. Records have 200 bytes of JSON. There is an authorizer, and the client is a super user. Kafka first repeats
    each load `--warm-up` times; its cost can keep falling for minutes.
    """
    for scale in scales:
        targets = [run.start(brokers, side, AUTHORIZED | FIXED_LEADERS | run.steady_roles) for side in run.sides(KAFKA)]
        rigs = [Rig(target, scale) for target in targets]
        for steps in (steps for name in loads for steps in zip(*map(LOADS[name], rigs), strict=True)):
            for rig, load in zip(rigs, steps, strict=True):
                for _ in range(warm_up if rig.target.side.is_kafka else 1):
                    load.work()
            for rig, load in run.alternate(list(zip(rigs, steps, strict=True)), rounds):
                figure = f"CPU µs/{load.unit}"
                cost = rig.target.cost(load.unit, load.work)[figure]
                rig.link.verify()
                run.table.add(load.case, {figure: cost}, rig.target.name)
        for target in targets:
            target.cluster.close()


def applications(run: Run, brokers: int) -> list[Application]:
    sizes: dict[str, float] = run.pick({"ten times": 10, "usual": 1}, {"small": 0.02})
    return [Application(run, brokers, name, scale) for name, scale in sizes.items()]


@experiment(5)
def command_costs(run: Run, brokers: int = 3, rounds: int = 3) -> None:
    """Each command, on a cluster of a usual size and on one of ten times that. A ratio of 10 is linear growth.
    The usual cluster has 50 topics of 6 partitions, each with a group, a schema and ACLs; 5 queues, 10 users, 50
    connections, 500 znodes, and 20,000 records in `orders`. CPU is that of the command and the brokers.
    """
    for application in run.alternate(applications(run, brokers), rounds):
        for line in commands.TIMED:
            case = "`" + line.replace(" {zookeeper}", "").replace("-$$", "") + "`"
            with run.attempt(case, application.name):
                run.table.add(case, application.measure(partial(application.run, line)), application.name)


def send(api: API, method: str, target: str, body: object) -> None:
    path, _, query = target.partition("?")
    if (response := api.send(method, path, body, **dict(parse_qsl(query)))).status >= 300:
        raise RuntimeError(f"status {response.status}: {response.json}")


@experiment(3)
def route_costs(run: Run, brokers: int = 3, rounds: int = 3) -> None:
    """Each route of the HTTP API, on the two clusters of `command-costs`. CPU is that of the brokers."""
    for application in run.alternate(applications(run, brokers), rounds):
        for method, path, body in routes.TIMED:
            case = f"`{method} {path.partition('&')[0]}`"
            with run.attempt(case, application.name):
                work = partial(send, application.api, method, path.format(group=application.group), body)
                run.table.add(case, application.measure(work), application.name)


@experiment(3)
def library_costs(run: Run, library_check: str = "", brokers: int = 3, rounds: int = 3) -> None:
    """Each call of the Swift library that waits for a broker, on the two clusters of `command-costs`.
    `swift-library` measures the throughput of its producer and consumer.
    """
    program = run.library_check(library_check)
    for application in run.alternate(applications(run, brokers), rounds):
        target = application.target
        times = machine.output(program, "bench-calls", target.bootstrap, target.cluster.hosts, application.group)
        for name, microseconds in map(str.split, times.splitlines()):
            run.table.add(f"`{name}`", {"ms": int(microseconds) / 1000}, application.name)


FIELDS = {"id": "long", "customer": "string", "total": "double", "paid": "boolean", "city": "string", "note": "string"}


def schemas(unused: int) -> dict[str, str]:
    """For `order`, with optional fields that it does not use."""
    names = [f"extra{number}" for number in range(unused)]
    avro = [{"name": name, "type": kind} for name, kind in FIELDS.items()]
    fields = [f"{kind.replace('long', 'int64').replace('boolean', 'bool')} {name}" for name, kind in FIELDS.items()]
    fields += ["repeated string tags", *(f"string {name}" for name in names)]
    return {
        "AVRO": json.dumps({"type": "record", "name": "Order", "fields": [
            *avro, {"name": "tags", "type": {"type": "array", "items": "string"}},
            *({"name": name, "type": ["null", "string"], "default": None} for name in names)]}),
        "PROTOBUF": 'syntax = "proto3"; message Order { '
                    + "".join(f"{field} = {number}; " for number, field in enumerate(fields, 1)) + "}",
        "JSON": json.dumps({"type": "object", "required": list(FIELDS),
                            "properties": {name: {"type": "string"} for name in names}}),
    }


@experiment(3, {"records": 20})
def record_costs(run: Run, records: int = 200_000, rounds: int = 3) -> None:
    """The CPU time of `produce` and `consume` for records of 200 bytes of JSON, beside kcat where it can do the same.
    The schemas have 7 fields, or 200 more that the records do not use. For HTTP, it is the broker's time.
    """
    def measure(case: str, count: int, ours: str, kcat: str = "") -> None:
        lines = {NEEDLETAIL: f"{target.client} {ours}"} | ({"kcat": f"kcat -q {kcat}"} if kcat else {})
        for side in run.alternate(list(lines), rounds):
            seconds = command_seconds(f"exec {lines[side]} -b {target.bootstrap}", run.directory)
            run.table.add(case, {"CPU µs/record": seconds / count * 1e6}, side)

    def post() -> int:
        for _ in range(30):
            send(api, "POST", "topics/sink/records", body)
        return 30 * len(batch)

    require("kcat")
    registry, values = Registry(free_port()), [order(number) for number in range(records)]
    target, few = run.start(properties={LISTENER: f"127.0.0.1:{registry.port}"}), max(1, records // 10)
    (run.directory / "all").write_bytes(b"\n".join(values) + b"\n")
    (run.directory / "few").write_bytes(b"\n".join(values[:few]) + b"\n")
    for topic in "source", "sink":
        target.create(topic, 6)
    command_seconds(f"{target.client} produce source -b {target.bootstrap} < all", run.directory)
    for codec in run.cases("none", "lz4", "zstd"):
        measure(f"produce, {codec}", records, f"produce sink -z {codec} < all", f"-P -t sink -z {codec} < all")
    measure("consume", records, "consume source", "-C -e -t source")
    measure("consume as JSON", records, "consume source -f json", "-C -e -J -t source")
    for unused in run.cases(200, 0):
        for kind, schema in schemas(unused).items():
            topic, case = f"{kind}-{unused}", f"{kind.capitalize()} schema, {7 + unused} fields".replace("Json", "JSON")
            target.create(topic, 1)
            registry.register(topic, schema, schemaType=kind)
            measure(f"encode, {case}", few, f"produce {topic} --value-subject {topic} < few")
            measure(f"decode, {case}", few, f"consume {topic} --decode value --count {few}")
    api, batch = API(target.server.http_port), values[:1000]
    body = json.dumps({"records": [{"value": value.decode()} for value in batch]}).encode()
    for _ in range(rounds):
        cost = target.cost("record", post)
        run.table.add(f"HTTP produce, {len(batch):,} a request", {"CPU µs/record": cost["CPU µs/record"]})
