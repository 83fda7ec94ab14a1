# Three brokers on one machine, in plaintext, for development. See docs/operate/containers.md.
#
#     docker compose -f config/compose.yaml up --wait
#     needletail cluster status --bootstrap 127.0.0.1:19092

name: needletail

x-environment: &environment
  # Any id will do for one cluster. `needletail format --random-uuid` prints a new one.
  CLUSTER_ID: ${CLUSTER_ID:-bmVlZGxldGFpbC1kZXYtMQ}
  KAFKA_PROCESS_ROLES: broker,controller
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@broker-1:9093,2@broker-2:9093,3@broker-3:9093
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  # INTERNAL serves replication and other containers. EXTERNAL serves clients on the host.
  KAFKA_LISTENERS: INTERNAL://:9092,CONTROLLER://:9093,EXTERNAL://:9094
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: INTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT,EXTERNAL:PLAINTEXT
  KAFKA_INTER_BROKER_LISTENER_NAME: INTERNAL
  KAFKA_HTTP_LISTENER: ":8080"
  # The console is published on loopback only. Remove this before you publish its port to a network.
  KAFKA_HTTP_API_ALLOW_ANONYMOUS: "true"
  KAFKA_LOG_DIRS: /var/lib/kafka/data
  KAFKA_BALANCER_MODE: full

x-broker: &broker
  image: ${NEEDLETAIL_IMAGE:-localhost/needletail:latest}
  command: [start, --env]
  restart: unless-stopped
  # A controlled shutdown takes at most 25 s.
  stop_grace_period: 40s
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  healthcheck:
    # Fails while the quorum has no leader.
    test: [CMD, needletail, cluster, quorum, --bootstrap, "127.0.0.1:9092", --request-timeout, "3000"]
    interval: 5s
    timeout: 10s
    start_period: 60s

services:
  broker-1:
    <<: *broker
    environment:
      <<: *environment
      KAFKA_NODE_ID: "1"
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://broker-1:9092,CONTROLLER://broker-1:9093,EXTERNAL://127.0.0.1:19092
    ports: ["127.0.0.1:19092:9094", "127.0.0.1:18080:8080"]
    volumes: ["data-1:/var/lib/kafka/data"]
  broker-2:
    <<: *broker
    environment:
      <<: *environment
      KAFKA_NODE_ID: "2"
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://broker-2:9092,CONTROLLER://broker-2:9093,EXTERNAL://127.0.0.1:19093
    ports: ["127.0.0.1:19093:9094", "127.0.0.1:18081:8080"]
    volumes: ["data-2:/var/lib/kafka/data"]
  broker-3:
    <<: *broker
    environment:
      <<: *environment
      KAFKA_NODE_ID: "3"
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://broker-3:9092,CONTROLLER://broker-3:9093,EXTERNAL://127.0.0.1:19094
    ports: ["127.0.0.1:19094:9094", "127.0.0.1:18082:8080"]
    volumes: ["data-3:/var/lib/kafka/data"]

volumes:
  data-1:
  data-2:
  data-3:
