"""An authorizer for tests of the ZooKeeper and HTTP ports, administered over a plaintext listener."""

from confluent_kafka.admin import AclBinding, AclOperation, AclPermissionType, ResourcePatternType, ResourceType

from Support.broker import Broker
from Support.clients.librdkafka import AdminClient

AUTHORIZER = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS",
}


def grant(server: Broker, **operations: AclOperation) -> None:
    """Allows each user an operation on the cluster."""
    cluster = (ResourceType.BROKER, "kafka-cluster", ResourcePatternType.LITERAL)
    bindings = [
        AclBinding(*cluster, f"User:{user}", "*", operation, AclPermissionType.ALLOW)
        for user, operation in operations.items()
    ]
    admin = AdminClient({"bootstrap.servers": f"127.0.0.1:{server.port}"})
    for future in admin.create_acls(bindings).values():
        future.result(20)
