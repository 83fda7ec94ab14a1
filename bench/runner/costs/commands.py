"""Every command, in an order that leaves the `Application` as it was."""

TIMED = """
config check {properties}
config describe --broker 1 --all
config set --topic orders retention.ms=30d
config unset --topic orders retention.ms --yes
cluster status
cluster can-stop 1 --accept-unavoidable
cluster diagnostics -o diagnostics-$$.tar.gz
cluster brokers
cluster nodes
cluster plan
cluster actions
cluster quorum
cluster cordon 1
cluster cordon 1 --undo
cluster rebalance --dry-run
cluster raise-replication --dry-run
cluster upgrade
cluster token generate
topic create scratch -p 6
topic list
topic describe
topic describe orders
topic alter scratch -p 12
produce scratch < orders
topic trim scratch --before end --yes
topic reassign orders --export
topic elect
topic delete scratch --yes
consume orders
consume orders --format json
consume orders --key absent
consume orders --group reader
group list
group describe {group}
group lag
group reset {group} -t orders --to earliest
group delete-offsets reader -t orders
consume orders --group reader --count 1
group delete reader
queue create jobs
queue list
queue describe jobs
queue tasks jobs
queue work jobs --count 10 -- true
queue redrive jobs --dry-run
queue reset jobs --to earliest --drop-unfinished
schema register scratch-value order.avsc
schema list
schema get orders-value
schema check scratch-value order.avsc
schema diff orders-value order.avsc
schema config scratch-value --compatibility full
schema delete scratch-value --yes
transaction list
transaction describe {transaction}
znode create /scratch data {zookeeper}
znode set /scratch other {zookeeper}
znode get /scratch {zookeeper}
znode delete /scratch {zookeeper}
znode ls /app {zookeeper}
znode tree / {zookeeper}
znode lock /master {zookeeper} -- true
client list
client subscription set scratch --metrics org.apache.kafka.producer.
client subscription list
client subscription delete scratch
apply app.yaml --dry-run
apply app.yaml
export
profile create scratch --bootstrap-server 127.0.0.1:1
profile list
profile show scratch
profile use --none
profile delete scratch
certificate ca --force
certificate broker one --host localhost --force
certificate client two --force
certificate show ca.pem
user create scratch --password-file password
user update scratch --password-file password
user list
user delete scratch
acl add --user scratch --topic orders --producer
acl list
acl check --user scratch --topic orders --producer
acl remove --user scratch --topic orders --producer
quota set --user scratch --producer-byte-rate 1MB
quota list
quota remove --user scratch --producer-byte-rate
log dump {data}/orders-0
""".strip().splitlines()

UNTIMED = {
    "another experiment measures it": [
        "start", "dev", "format", "cluster drain", "cluster restore", "topic restore", "mirror", "bench"],
    "it changes the cluster's nodes, or needs a fault or a bucket": [
        "cluster init", "cluster join", "cluster reset", "cluster maintenance", "cluster add-voter",
        "cluster remove-voter", "cluster transfer-leadership", "cluster unregister", "cluster recover",
        "cluster reset-bucket", "topic disable-tiering", "transaction abort", "log truncate", "log replay",
        "log dismiss"],
    "it needs an authenticated client": [
        "cluster snapshot", "cluster token create", "cluster token list", "cluster token revoke", "user setup",
        "user token", "znode export"],
    "it waits for an event, or works only once": ["znode watch", "znode import", "queue cancel"],
}
