#!/bin/bash
# Becomes a member with TLS and a backup, as the chart starts it, and runs commands without flags
# beside it. It must be process 1 of private PID and network namespaces. Arguments: chorad, an empty directory.
set -eu
chorad=$1
cd "$2"
ip link set lo up
mkdir backups
"$chorad" certs --members pod-0 --host localhost >/dev/null
export KUBERNETES_SERVICE_HOST=127.0.0.1 CHORAD_IMAGE=true CHORAD_KEEP_ROOT=true

commands() {
    set +e
    until grep -qs 'ready to serve client requests' log; do
        sleep 0.1
    done
    for command in 'backup now' 'backup list' check; do
        echo "== $command"
        # shellcheck disable=SC2086 # A command can have two words.
        "$chorad" $command 2>&1
        echo "status $?"
    done
    echo "== compose advice: $("$chorad" doctor 2>&1 | grep -c compose)"
    kill 1
}

commands &
exec "$chorad" cluster start -- --name=pod-0 --data-dir=data --auto-rejoin --bootstrap-require-all \
    --listen-client-urls=https://0.0.0.0:3379 --advertise-client-urls=https://localhost:3379 \
    --listen-peer-urls=http://0.0.0.0:2380 --initial-advertise-peer-urls=http://localhost:2380 \
    --initial-cluster=pod-0=http://localhost:2380 --cert-file=certs/pod-0/server.pem --key-file=certs/pod-0/server.key \
    --trusted-ca-file=certs/ca.pem --client-cert-auth --backup-url="file://$PWD/backups" 2>log
