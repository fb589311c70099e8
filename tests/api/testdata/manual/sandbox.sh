#!/bin/bash
# Creates the hosts admin and m1 to m4 and runs the steps of one manual page.
# TestManual starts it in new network, mount and PID namespaces. Each host has
# its own address, host name, /etc, /run, /var/lib and home directory. If
# MANUAL_ROOT is set, systemd.sh boots m1 to m4 instead of simulating them.
# shellcheck disable=SC2029 # ssh commands are meant to expand on the calling host
set -euo pipefail
[ $$ -eq 1 ] || { echo "sandbox.sh must be started by TestManual" >&2; exit 2; }

here=$(dirname "${BASH_SOURCE[0]}")
export PATH=$SANDBOX/bin:/usr/sbin:/usr/bin:/sbin:/bin
unset "${!ETCDCTL_@}" "${!AWS_@}" http_proxy https_proxy HTTP_PROXY HTTPS_PROXY all_proxy ALL_PROXY
position=setup

report() {
    local status=$? log
    ! declare -F shut_down_hosts >/dev/null || shut_down_hosts
    [ $status -ne 0 ] || return 0
    for log in "$SANDBOX"/*/{service,background}.log; do
        [ ! -e "$log" ] || { echo "--- $log"; tail -n 12 "$log" | cut -c1-400; }
    done
    echo "FAILED at $position"
}
trap report EXIT

# Bind mounts keep the programs reachable for the service user.
install_program() {
    touch "$SANDBOX/bin/$1"
    mount --bind "$2" "$SANDBOX/bin/$1"
}

# create_host NAME ADDRESS
create_host() {
    local dir=$SANDBOX/$1 pid
    mkdir -p "$dir"/{etc/default,etc/alternatives,lib,home,run/systemd/system}
    cp -P /etc/alternatives/awk "$dir/etc/alternatives"
    cp /etc/ld.so.cache "$dir/etc"
    cp "$SANDBOX"/{hosts,passwd,group} "$REPOSITORY/packaging/default/chorad" "$dir/etc"
    mv "$dir/etc/chorad" "$dir/etc/default"
    echo 'hosts: files' >"$dir/etc/nsswitch.conf"
    mkfifo "$dir/ready"
    unshare --net --mount --uts bash -c "
        hostname $1 && mount --bind '$dir/etc' /etc && mount --bind '$dir/lib' /var/lib &&
            mount --bind '$dir/run' /run
        echo \$? >'$dir/ready'
        exec sleep infinity" &
    pid=$!
    [ "$(cat "$dir/ready")" = 0 ]
    echo $pid >"$dir/pid"
    ip link add "to-$1" master lan up type veth peer name eth0 netns $pid
    ssh "$1" "ip address add $2/24 dev eth0 && ip link set eth0 up && ip link set lo up"
}

# ---- Steps. TestManual turns each code block into one of these calls. ----

at() {
    position=$1
    echo "== $1"
}

# shell HOST FILE: runs the file in the host's shell. Variables carry over from
# one call to the next, as they do in a terminal.
shell() {
    ssh "$1" "exec bash '$here/shell.sh' '$SANDBOX/$1/variables' '$2'" </dev/null 2>&1
}

# in_turn FILE HOST...
in_turn() {
    local host
    for host in "${@:2}"; do shell "$host" "$1"; done | tee "$SANDBOX/output"
}

together() {
    local host pid pids=()
    for host in "${@:2}"; do
        shell "$host" "$1" &
        pids+=($!)
    done
    for pid in "${pids[@]}"; do wait "$pid"; done
}

retry() {
    eventually in_turn "$@"
}

background() {
    shell "$2" "$1" >>"$SANDBOX/$2/background.log" &
}

# ---- Helpers for a page's "test:" comments. ----

eventually() {
    local deadline=$((SECONDS + 120))
    until "$@" >"$SANDBOX/attempt" 2>&1; do
        [ $SECONDS -lt $deadline ] || { cat "$SANDBOX/attempt"; return 1; }
        sleep 1
    done
    cat "$SANDBOX/attempt"
}

# on HOST COMMAND: runs a command as if it were a block of the page.
on() {
    echo "$2" >"$SANDBOX/command.sh"
    in_turn "$SANDBOX/command.sh" "$1"
}

# printed PATTERN: checks the output of the last block or command.
printed() {
    grep -Eq -- "$1" "$SANDBOX/output" || { echo "no line matches $1"; return 1; }
}

chmod 755 "$SANDBOX"
mkdir "$SANDBOX/bin"
install_program chorad "$CHORAD"
install_program etcdctl "$MANUAL_ETCDCTL"
install_program etcd-3.5 "$OLD_ETCD"
install_program etcd-3.7 "$NEW_ETCD"
for name in ssh scp systemctl journalctl kubelet apt apt-get; do
    install -m 755 "$here/stand-in.sh" "$SANDBOX/bin/$name"
done
printf '%s\n' '127.0.0.1 localhost' '10.0.0.1 m1' '10.0.0.2 m2' '10.0.0.3 m3' '10.0.0.4 m4' \
    >"$SANDBOX/hosts"
printf '%s\n' 'root:x:0:0::/:' "chorad:x:$SERVICE_UID:$SERVICE_UID::/:" >"$SANDBOX/passwd"
printf '%s\n' 'root:x:0:' "chorad:x:$SERVICE_UID:" >"$SANDBOX/group"
ip link add lan up type bridge
create_host admin 10.0.0.9
for i in 1 2 3 4; do create_host m$i 10.0.0.$i; done

# shellcheck source=/dev/null
. "$here/fixtures.sh"
# shellcheck source=/dev/null
. "$here/managed.sh"
# shellcheck source=/dev/null
[ -z "${MANUAL_ROOT-}" ] || { . "$here/systemd.sh"; prepare_hosts; }
# shellcheck source=/dev/null
. "$1"
