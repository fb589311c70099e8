#!/bin/bash
# Runs commands without flags on a managed host with the system's paths. It needs private mount,
# network and PID namespaces. Arguments: chorad, an empty directory, etcdctl.
set -eu
etcdctl=$3
# shellcheck source=/dev/null
. "$(dirname "$0")/empty-host.sh"
./chorad cluster init --name m1 --host 127.0.0.1 --port 3379 --backup-url "file://$PWD/backups" >/dev/null

(
    set -a
    # shellcheck disable=SC1091 # "cluster init" has written it
    . /etc/default/chorad
    exec ./chorad 2>log
) &
until ./chorad app list -w json 2>/dev/null | grep -q '"auth_enabled":true'; do
    kill -0 $!
    sleep 0.2
done
./chorad app add agent --prefix /a/
(
    # shellcheck disable=SC1091 # "app add" has written it
    . agent/etcdctl.env
    "$etcdctl" put /a/key kept
    "$etcdctl" del /a/key
)
undo=$(./chorad history /a/key | grep -o 'chorad undo .*')
eval "./$undo --yes"
./chorad backup now
./chorad backup prune
# Settings without a backup location leave the host's location in force.
ETCD_NAME=m1 ETCD_DATA_DIR=/var/lib/chorad ./chorad backup list
kill $!
wait $! || true
./chorad check
