#!/bin/bash
# Runs commands on a managed host with the system's paths, whose member is frozen and then stopped.
# It needs private mount, network and PID namespaces. Arguments: chorad, an empty directory.
# shellcheck disable=SC1090,SC1091 # "cluster init" and "join" write the sourced files
set -eu
exec 2>&1
# shellcheck source=/dev/null
. "$(dirname "$0")/empty-host.sh"
export ETCDCTL_COMMAND_TIMEOUT=30s

start() {
    (set -a && . "$2" && exec ./chorad 2>"$1.log") &
    until grep -qs "finished the member.s setup" "$1.log"; do
        kill -0 $!
        sleep 0.2
    done
}
try() {
    echo "== $1"
    "${@:2}" && echo "status 0" || echo "status $?"
}
with_variables() { (. /etc/chorad/etcdctl.env && env "$@"); }

./chorad cluster init --name m1 --host 127.0.0.1 --bcrypt-cost 4 >/dev/null
start m1 /etc/default/chorad
m1=$!
others=()
for n in 2 3; do
    ./chorad cluster invite m$n 2>/dev/null | ./chorad cluster join --dir m$n --host 127.0.0.$n --port ${n}479 >/dev/null
    start m$n m$n/chorad.env
    others+=($!)
done
try running ./chorad app add shop --prefix /shop/
kill -STOP $m1
until ./chorad app list --dir m2 >/dev/null 2>&1; do sleep 0.2; done
try frozen ./chorad space limit /shop/ 1MiB
kill -KILL $m1
wait $m1 || true
try stopped ./chorad app revoke shop
try dir ./chorad app renew shop --dir /etc/chorad
try certs ./chorad certs client shop --out certs
try enable-auth ./chorad cluster enable-auth --user root:wrong
try "other error" ./chorad backup now
try variables with_variables ./chorad app list
try "other endpoint" with_variables ETCDCTL_ENDPOINTS=https://127.0.0.1:9479 ./chorad app list --command-timeout 1s
echo ETCD_SNAPSHOT_COUNT=many >>/etc/default/chorad
try "invalid settings" ./chorad app list

./chorad --data-dir other 2>other.log &
until grep -qs "ready to serve client requests" other.log; do sleep 0.2; done
try "other server" ./chorad app list
kill $!
wait $! || true

try remove ./chorad cluster remove m1
try removed ./chorad app list
kill -KILL "${others[@]}"
wait
try "no other member" ./chorad app list --dir m3 --command-timeout 1s
