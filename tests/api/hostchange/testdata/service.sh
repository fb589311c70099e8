#!/bin/bash
# Runs "chorad cluster set" on a host with the service, and prints each case's output and exit code.
# It needs its own mount, network and PID namespaces. As systemctl and journalctl, it stands in for those.
# Usage: service.sh CHORAD ETCDCTL
set -u
settings=/etc/default/chorad

case ${0##*/}:$1 in
journalctl:*) exec cat /run/log ;;
systemctl:enable | systemctl:restart)
    # Ctrl-C reaches the whole process group.
    if rm /run/interrupt 2>/dev/null; then kill -INT $PPID $$; fi
    if [ -e /run/pid ] && kill "$(</run/pid)" 2>/dev/null; then
        while kill -0 "$(</run/pid)" 2>/dev/null; do sleep 0.05; done
    fi
    # Like systemd, this drops lines with "export". /run/override is a second EnvironmentFile.
    mapfile -t variables < <(grep -h '^[A-Z]' $settings /run/override)
    setpriv --reuid chorad --regid chorad --clear-groups env "${variables[@]}" \
        /run/bin/chorad >>/run/log 2>&1 </dev/null &
    echo $! >/run/pid
    until status=$( (exec 3<>/dev/tcp/127.0.0.1/2381 && printf 'GET /readyz HTTP/1.0\r\n\r\n' >&3 && head -n 1 <&3) 2>/dev/null) &&
        [[ $status = *200* ]]; do
        kill -0 $! 2>/dev/null || exit 1
        sleep 0.05
    done
    exit
    ;;
systemctl:*) exit ;;
esac

set -e
ip link set lo up
mount -t tmpfs -o mode=755 none /run
mount -t tmpfs -o mode=755 none /var/lib
mkdir -p /run/bin /run/upper /run/work /run/systemd/system
mount -t overlay none -o lowerdir=/etc,upperdir=/run/upper,workdir=/run/work /etc
rm -rf /etc/chorad $settings
getent passwd chorad >/dev/null || {
    echo chorad:x:2379:2379::/:/bin/false >>/etc/passwd
    echo chorad:x:2379: >>/etc/group
}
install -d -o chorad -m 700 /var/lib/chorad
install "$1" /run/bin/chorad
install "$0" /run/bin/systemctl
install "$0" /run/bin/journalctl
touch /run/override
PATH=/run/bin:$PATH
set +e

try() {
    echo "== $1"
    chorad cluster "${@:2}" 2>&1
    echo "exit $?"
}

printf 'NOTE=caf\xe9\n' >$settings
try init-latin1 init --name m1 --host 127.0.0.1
rm $settings
try init init --name m1 --host 127.0.0.1 --heartbeat-interval 10 --election-timeout 100

try no-writes set --force max-request-bytes=32
try forced-invalid set --force auto-defrag=yes
try forced-harm set --force max-request-bytes=1000
try forced-undo set max-request-bytes=
try port set listen-metrics-urls=http://127.0.0.1:2380
try log-file set listen-metrics-urls=http://127.0.0.1:2380 log-outputs=/var/lib/chorad/log log-format=console
touch /run/interrupt
try interrupt set max-wals=7

echo ETCD_MAX_WALS=9 >/run/override
try override set max-wals=7
: >/run/override

cp $settings /run/saved
printf 'export AWS_ACCESS_KEY_ID=id\nexport AWS_SECRET_ACCESS_KEY=key\n' >>$settings
try export set backup-url=s3://bucket/prod backup-s3-endpoint=http://127.0.0.1:9
printf 'ETCD_BACKUP_URL=s3://bucket/prod\nETCD_BACKUP_S3_ENDPOINT=http://127.0.0.1:9\n' >>$settings
try export-other set max-wals=7 --force
printf 'NOTE=caf\xe9\n' >>$settings
try latin1 set max-wals=7
cp /run/saved $settings

echo ETCD_MAX_REQUEST_BYTES=0 >>$settings
systemctl restart
try undo set max-request-bytes=

echo ETCD_QUOTA_BACKEND_BYTES=1 >>$settings
systemctl restart
# shellcheck disable=SC1091 # cluster init has written it
(. /etc/chorad/etcdctl.env && "$2" --command-timeout 1m put /a b) >/dev/null 2>&1
echo "# A path ends in C:\\" >>$settings
try alarm set quota-backend-bytes=1GiB max-wals=7
tail -n 3 $settings
