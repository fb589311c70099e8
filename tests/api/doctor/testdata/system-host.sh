#!/bin/bash
# Runs the doctor without flags on a host with the system's paths, whose member runs as another user
# and is stopped. It needs private mount, network and PID namespaces. Arguments: chorad, an empty directory.
set -eu
mount -t tmpfs tmpfs "$2"
cd "$2"
mkdir upper work
cp "$1" chorad
mount -t overlay -o lowerdir=/etc,upperdir=upper,workdir=work overlay /etc
mount -t tmpfs tmpfs /var/lib
mount -t tmpfs tmpfs /run
ip link set lo up
rm -rf /etc/chorad /etc/default/chorad
./chorad cluster init --name m1 --host 127.0.0.1 >/dev/null
mkdir -p /var/lib/chorad /run/systemd/system
chown -R 1234:1234 /etc/chorad/cluster /var/lib/chorad
printf '#!/bin/sh\ncat %q/log\n' "$PWD" >journalctl
chmod +x journalctl

member() {
    set -a
    # shellcheck disable=SC1091 # "cluster init" has written it
    . /etc/default/chorad
    exec setpriv --reuid 1234 --regid 1234 --clear-groups ./chorad >>log 2>&1
}

doctor() {
    echo "== $1"
    PATH=$PWD:$PATH ./chorad doctor || true
}

member &
until grep -qs 'ready to serve client requests' log; do
    kill -0 $!
    sleep 0.1
done
kill $!
wait $! || true

chown 0:0 /var/lib/chorad/member/kv/data.mdb
doctor owner
chown -R 1234:1234 /var/lib/chorad
chown 0:0 /etc/chorad/cluster/server.key
doctor key
chown -R 1234:1234 /etc/chorad/cluster
doctor stopped
echo damaged >/var/lib/chorad/member/wal/identity
member &
wait $! || true
doctor damaged
