# Adds TLS for clients and peers to the cluster in docker-compose.yml, also if it has data.
# See "Turn on TLS" in docs/compose.md.
#
# The service certs creates the missing certificates in a volume, and then exits.

x-tls: &tls
  ETCD_INITIAL_CLUSTER: etcd1=https://etcd1:2380,etcd2=https://etcd2:2380,etcd3=https://etcd3:2380
  ETCD_LISTEN_CLIENT_URLS: https://0.0.0.0:2379
  ETCD_LISTEN_PEER_URLS: https://0.0.0.0:2380
  ETCD_LISTEN_CONSOLE_URLS: https://0.0.0.0:8080
  ETCD_TRUSTED_CA_FILE: /certs/ca.pem
  ETCD_CLIENT_CERT_AUTH: "true"
  ETCD_PEER_TRUSTED_CA_FILE: /certs/ca.pem
  ETCD_PEER_CLIENT_CERT_AUTH: "true"
  # Settings for etcdctl inside the containers. It acts as the user root.
  ETCDCTL_ENDPOINTS: https://localhost:2379
  ETCDCTL_CACERT: /certs/ca.pem
  ETCDCTL_CERT: /certs/root.pem
  ETCDCTL_KEY: /certs/root.key

# Compose 2.40 would fail to merge this with the x-member of docker-compose.yml.
x-tls-member: &member
  depends_on:
    certs:
      condition: service_completed_successfully

services:
  certs:
    image: chorad
    pull_policy: never
    depends_on: [build]
    user: root
    restart: "no"
    healthcheck: {disable: true}
    command:
      - sh
      - -euc
      - |
        [ -e /certs/ca.pem ] || chorad certs --out /certs \
            --members etcd1,etcd2,etcd3 --host localhost,127.0.0.1
        [ -e /certs/root.pem ] || chorad certs client root --out /certs
        mkdir -p /certs/client
        cp /certs/ca.pem /certs/client.pem /certs/client.key /certs/client/
        chown -R chorad:chorad /certs
    volumes: ["etcd-certs:/certs"]
    # Each of its containers would otherwise leave an empty volume behind.
    tmpfs: [/etcd-data]

  etcd1:
    <<: *member
    environment:
      <<: *tls
      ETCD_ADVERTISE_CLIENT_URLS: https://etcd1:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: https://etcd1:2380
      ETCD_CERT_FILE: /certs/etcd1/server.pem
      ETCD_KEY_FILE: /certs/etcd1/server.key
      ETCD_PEER_CERT_FILE: /certs/etcd1/peer.pem
      ETCD_PEER_KEY_FILE: /certs/etcd1/peer.key
    volumes: ["etcd-certs:/certs:ro"]

  etcd2:
    <<: *member
    environment:
      <<: *tls
      ETCD_ADVERTISE_CLIENT_URLS: https://etcd2:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: https://etcd2:2380
      ETCD_CERT_FILE: /certs/etcd2/server.pem
      ETCD_KEY_FILE: /certs/etcd2/server.key
      ETCD_PEER_CERT_FILE: /certs/etcd2/peer.pem
      ETCD_PEER_KEY_FILE: /certs/etcd2/peer.key
    volumes: ["etcd-certs:/certs:ro"]

  etcd3:
    <<: *member
    environment:
      <<: *tls
      ETCD_ADVERTISE_CLIENT_URLS: https://etcd3:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: https://etcd3:2380
      ETCD_CERT_FILE: /certs/etcd3/server.pem
      ETCD_KEY_FILE: /certs/etcd3/server.key
      ETCD_PEER_CERT_FILE: /certs/etcd3/peer.pem
      ETCD_PEER_KEY_FILE: /certs/etcd3/peer.key
    volumes: ["etcd-certs:/certs:ro"]

volumes:
  etcd-certs:
