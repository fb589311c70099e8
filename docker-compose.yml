# Runs a three-member cluster. Clients connect to localhost:2379, 2389 or 2399.
# The web console is at http://localhost:8080, 8081 and 8082. docs/compose.md has every task.
#
#   docker compose up -d      # start the cluster
#   docker compose ps         # show the health of each member
#   docker compose exec etcd1 etcdctl endpoint health --cluster
#   docker compose down       # stop the cluster and keep its data
#
# This file's directory is mounted read-only as each member's working directory, so commands
# in a container can read a snapshot that is stored here. They can write only to ./apps.

# Settings shared by all members. Every flag has an ETCD_* variable.
x-settings: &settings
  ETCD_HEARTBEAT_INTERVAL: "100"
  ETCD_ELECTION_TIMEOUT: "1000"
  ETCD_QUOTA_BACKEND_BYTES: "8589934592"
  ETCD_AUTO_COMPACTION_MODE: periodic
  ETCD_AUTO_COMPACTION_RETENTION: 1h
  ETCD_INITIAL_CLUSTER: etcd1=http://etcd1:2380,etcd2=http://etcd2:2380,etcd3=http://etcd3:2380
  ETCD_INITIAL_CLUSTER_STATE: new
  ETCD_BOOTSTRAP_REQUIRE_ALL: "true"
  ETCD_AUTO_REJOIN: "true"
  ETCD_INITIAL_CLUSTER_TOKEN: etcd-cluster
  ETCD_LISTEN_CLIENT_URLS: http://0.0.0.0:2379
  ETCD_LISTEN_PEER_URLS: http://0.0.0.0:2380
  ETCD_LISTEN_CONSOLE_URLS: http://0.0.0.0:8080
  # For Prometheus, also when clients need certificates. The port is not published.
  ETCD_LISTEN_METRICS_URLS: http://0.0.0.0:2381
  ETCD_DATA_DIR: /etcd-data
  # For `chorad history`. It takes at most 128 MiB, or ETCD_AUDIT_LOG_SIZE.
  ETCD_AUDIT_LOG: /etcd-data/audit
  # For `chorad app`: where it writes an application's folder, and the published client ports.
  CHORAD_APP_DIR: /host/apps
  CHORAD_APP_ENDPOINTS: localhost:2379,localhost:2389,localhost:2399

x-member: &member
  image: chorad
  pull_policy: never
  depends_on: [build]
  # The server makes the user chorad own the volume, then runs as that user.
  user: root
  working_dir: /host
  restart: unless-stopped
  stop_grace_period: 10s
  # The image's own check, which also works with TLS and authentication.
  healthcheck:
    interval: 10s
    timeout: 5s
    retries: 3
    start_period: 30s

services:
  # Builds the members' image, and has no container. If several services built one tag, their
  # builds would collide. If one member built it, docker-compose 1.29 could look for the image
  # of another member first, because it orders the services of several files at random.
  build:
    image: chorad
    pull_policy: never
    build:
      context: .
      dockerfile: docker/Dockerfile
    deploy:
      replicas: 0

  etcd1:
    <<: *member
    container_name: etcd1
    hostname: etcd1
    environment:
      <<: *settings
      ETCD_NAME: etcd1
      ETCD_ADVERTISE_CLIENT_URLS: http://etcd1:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://etcd1:2380
      ETCD_ADVERTISE_CONSOLE_URLS: http://localhost:8080
    ports: ["127.0.0.1:2379:2379", "127.0.0.1:2380:2380", "127.0.0.1:8080:8080"]
    volumes: [etcd1-data:/etcd-data, ".:/host:ro", ./apps:/host/apps]

  etcd2:
    <<: *member
    container_name: etcd2
    hostname: etcd2
    environment:
      <<: *settings
      ETCD_NAME: etcd2
      ETCD_ADVERTISE_CLIENT_URLS: http://etcd2:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://etcd2:2380
      ETCD_ADVERTISE_CONSOLE_URLS: http://localhost:8081
    ports: ["127.0.0.1:2389:2379", "127.0.0.1:2390:2380", "127.0.0.1:8081:8080"]
    volumes: [etcd2-data:/etcd-data, ".:/host:ro", ./apps:/host/apps]

  etcd3:
    <<: *member
    container_name: etcd3
    hostname: etcd3
    environment:
      <<: *settings
      ETCD_NAME: etcd3
      ETCD_ADVERTISE_CLIENT_URLS: http://etcd3:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://etcd3:2380
      ETCD_ADVERTISE_CONSOLE_URLS: http://localhost:8082
    ports: ["127.0.0.1:2399:2379", "127.0.0.1:2400:2380", "127.0.0.1:8082:8080"]
    volumes: [etcd3-data:/etcd-data, ".:/host:ro", ./apps:/host/apps]

  prometheus:
    profiles: [monitoring]
    image: chorad-prometheus
    pull_policy: never
    build:
      context: docker
      dockerfile: Dockerfile.prometheus
    command: ["--config.file=/etc/chorad-prometheus/prometheus.yml"]
    restart: unless-stopped
    ports: ["127.0.0.1:9090:9090"]
    volumes:
      - prometheus-data:/var/lib/prometheus
      - ./packaging/prometheus:/etc/chorad-prometheus:ro

volumes:
  prometheus-data:
  etcd1-data:
  etcd2-data:
  etcd3-data:
