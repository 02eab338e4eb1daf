# Three nodes on one machine: docker compose -f deploy/container/compose.yml up --wait
# Clients on the machine use localhost:9092,localhost:9093,localhost:9094; other containers use node-1:19092.
# With `--profile services` before `up`, the registry, Connect, SQL, the console and the bridge start too.
# The brokers have no login, so their ports are on 127.0.0.1 unless the variable BROKERS_ON names another address.
# See docs/operate/services.md.

x-node: &node
  image: barnabas
  pull_policy: never
  read_only: true
  restart: unless-stopped
  # A node hands over its leaderships. Without this line, Podman 4 kills it at once.
  stop_grace_period: 30s

x-settings: &settings
  CLUSTER_ID: Hk3dhZ0TRvW2mbqUfvXAcg
  KAFKA_PROCESS_ROLES: broker,controller
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@node-1:9090,2@node-2:9090,3@node-3:9090
  BARNABAS_AUTO_REJOIN: "true"
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_LISTENERS: PLAINTEXT://:19092,HOST://:9092,CONTROLLER://:9090
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: PLAINTEXT:PLAINTEXT,HOST:PLAINTEXT,CONTROLLER:PLAINTEXT
  KAFKA_DEFAULT_REPLICATION_FACTOR: 3
  KAFKA_MIN_INSYNC_REPLICAS: 2
  KAFKA_LOG_DIRS: /var/lib/kafka/data

x-service: &service
  <<: *node
  profiles: [services]
  tmpfs: [/tmp]
  volumes: ["users:/etc/kafka/secrets:ro"]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  # Tasks and queries commit before they stop.
  stop_grace_period: 60s
  # With fewer brokers, a service's new topics would get fewer replicas.
  depends_on: &cluster
    node-1: {condition: service_healthy}
    node-2: {condition: service_healthy}
    node-3: {condition: service_healthy}
    users: {condition: service_completed_successfully}

services:
  node-1:
    <<: *node
    # Only one service builds the image, because builds side by side collide when they name it.
    build:
      context: ../..
      dockerfile: deploy/container/Dockerfile
    environment:
      <<: *settings
      KAFKA_NODE_ID: 1
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://node-1:19092,HOST://localhost:9092
    ports: ["${BROKERS_ON:-127.0.0.1}:9092:9092"]
    volumes: ["node-1:/var/lib/kafka/data"]
  node-2:
    <<: *node
    environment:
      <<: *settings
      KAFKA_NODE_ID: 2
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://node-2:19092,HOST://localhost:9093
    ports: ["${BROKERS_ON:-127.0.0.1}:9093:9092"]
    volumes: ["node-2:/var/lib/kafka/data"]
  node-3:
    <<: *node
    environment:
      <<: *settings
      KAFKA_NODE_ID: 3
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://node-3:19092,HOST://localhost:9094
    ports: ["${BROKERS_ON:-127.0.0.1}:9094:9092"]
    volumes: ["node-3:/var/lib/kafka/data"]

  # The passwords are in a volume, because a Compose secret keeps the owner that its file has on the host.
  users:
    <<: *node
    profiles: [services]
    command: /etc/kafka/services/first-users
    restart: "no"
    healthcheck: {disable: true}
    volumes: ["users:/etc/kafka/secrets"]
  registry:
    <<: *service
    command: barnabas registry --config /etc/kafka/services/registry.properties
    environment:
      BARNABAS_REGISTRY_BOOTSTRAP_SERVERS: &brokers node-1:19092,node-2:19092,node-3:19092
    ports: ["127.0.0.1:8081:8081"]
  connect:
    <<: *service
    command: barnabas connect worker --config /etc/kafka/services/connect.properties
    environment:
      BARNABAS_CONNECT_BOOTSTRAP_SERVERS: *brokers
      BARNABAS_CONNECT_SCHEMA_REGISTRY_URL: http://registry:8081
      BARNABAS_CONNECT_SCHEMA_REGISTRY_BASIC_AUTH_USER_INFO: services:$${file:/etc/kafka/secrets/users:services}
    ports: ["127.0.0.1:8083:8083"]
  sql:
    <<: *service
    command: barnabas sql server --config /etc/kafka/services/sql.properties
    environment:
      BARNABAS_SQL_BOOTSTRAP_SERVERS: *brokers
      BARNABAS_SQL_KSQL_SCHEMA_REGISTRY_URL: http://registry:8081
      BARNABAS_SQL_KSQL_SCHEMA_REGISTRY_BASIC_AUTH_USER_INFO: services:$${file:/etc/kafka/secrets/users:services}
      BARNABAS_SQL_KSQL_CONNECT_URL: http://connect:8083
      BARNABAS_SQL_KSQL_CONNECT_BASIC_AUTH_USER_INFO: services:$${file:/etc/kafka/secrets/users:services}
    ports: ["127.0.0.1:8088:8088"]
    volumes: ["users:/etc/kafka/secrets:ro", "sql:/var/lib/kafka/data"]
    depends_on:
      <<: *cluster
      registry: {condition: service_healthy}
  console:
    <<: *service
    command: barnabas console --config /etc/kafka/services/console.properties
    environment:
      BARNABAS_CONSOLE_BOOTSTRAP_SERVERS: *brokers
      BARNABAS_CONSOLE_SCHEMA_REGISTRY_URL: http://registry:8081
      BARNABAS_CONSOLE_BASIC_AUTH_CREDENTIALS_SOURCE: SASL_INHERIT
      BARNABAS_CONSOLE_CONNECT_URL: http://connect:8083
      BARNABAS_CONSOLE_SQL_URL: http://sql:8088
    ports: ["127.0.0.1:8080:8080"]
  bridge:
    <<: *service
    command: barnabas bridge --config /etc/kafka/services/bridge.properties
    environment:
      BARNABAS_BRIDGE_BOOTSTRAP_SERVERS: *brokers
      BARNABAS_BRIDGE_SCHEMA_REGISTRY_URL: http://registry:8081
      BARNABAS_BRIDGE_BASIC_AUTH_USER_INFO: services:$${file:/etc/kafka/secrets/users:services}
    ports: ["127.0.0.1:8082:8082"]

volumes:
  node-1:
  node-2:
  node-3:
  users:
  sql:
