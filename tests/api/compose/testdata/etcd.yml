# An etcd cluster with the names, ports and volumes that docker-compose.yml takes over.
# ETCD is the path of the etcd program.
version: "3.7"

x-member: &member
  image: chorad:test
  healthcheck: {disable: true}
  entrypoint:
    - sh
    - -c
    - >-
      exec /real-etcd --name $$HOSTNAME --data-dir /etcd-data
      --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://$$HOSTNAME:2379
      --listen-peer-urls http://0.0.0.0:2380 --initial-advertise-peer-urls http://$$HOSTNAME:2380
      --initial-cluster etcd1=http://etcd1:2380,etcd2=http://etcd2:2380,etcd3=http://etcd3:2380

services:
  etcd1:
    <<: *member
    container_name: etcd1
    hostname: etcd1
    ports: ["127.0.0.1:2379:2379"]
    volumes: ["etcd1-data:/etcd-data:nocopy", "${ETCD}:/real-etcd:ro"]
  etcd2:
    <<: *member
    container_name: etcd2
    hostname: etcd2
    ports: ["127.0.0.1:2389:2379"]
    volumes: ["etcd2-data:/etcd-data:nocopy", "${ETCD}:/real-etcd:ro"]
  etcd3:
    <<: *member
    container_name: etcd3
    hostname: etcd3
    ports: ["127.0.0.1:2399:2379"]
    volumes: ["etcd3-data:/etcd-data:nocopy", "${ETCD}:/real-etcd:ro"]

volumes:
  etcd1-data:
  etcd2-data:
  etcd3-data:
