#!/bin/bash
# Stands in for the programs that cannot run on a simulated host: ssh, scp,
# systemctl, journalctl, kubelet and apt. They start real servers and copy real
# files. tests/package runs the packaged unit itself.
# shellcheck disable=SC2029 # ssh commands are meant to expand on the calling host
set -euo pipefail
state=$SANDBOX/$(</proc/sys/kernel/hostname)

fail() {
    echo "${0##*/}: $*" >&2
    exit 1
}

run_ssh() {
    local host=${1#root@}
    [ ! -e "$SANDBOX/$host/init.pid" ] ||
        exec nsenter --target "$(<"$SANDBOX/$host/init.pid")" --all env -i HOME=/root \
            PATH=/usr/sbin:/usr/bin SANDBOX="$SANDBOX" bash -c "cd && ${*:2}"
    HOME=$SANDBOX/$host/home exec nsenter --target "$(<"$SANDBOX/$host/pid")" \
        --net --mount --uts bash -c "cd && ${*:2}"
}

# Copies local files to root@HOST:DIRECTORY.
run_scp() {
    local target=${*: -1} file directory
    directory=${target#*:}
    for file in "${@:1:$#-1}"; do
        ssh "${target%%:*}" "install -m $(stat -c %a "$file") '$(realpath "$file")' '${directory:-.}'"
    done
}

running() {
    [ -e "$state/service.pid" ] && kill -0 "$(<"$state/service.pid")" 2>/dev/null
}

# unit_values KEY: the values in the packaged unit and its drop-in files.
unit_values() {
    shopt -s nullglob
    sed -n "s/^$1=//p" "$REPOSITORY/packaging/systemd/chorad.service.in" \
        /etc/systemd/system/chorad.service.d/*.conf
}

# Returns when the member is ready, as Type=notify does.
start_service() {
    local user settings lines files drop=()
    ! running || return 0
    user=$(unit_values User | tail -n 1)
    install -d -o "$user" -m 700 /var/lib/chorad
    mapfile -t settings < <(unit_values Environment; sed -En "s/=(['\"])(.*)\1\$/=\2/; /^[A-Z]/p" /etc/default/chorad)
    [ "$(id -u "$user")" = 0 ] || drop=(setpriv --reuid "$user" --regid "$user" --clear-groups)
    touch "$state/service.log"
    lines=$(wc -l <"$state/service.log")
    files=$(unit_values LimitNOFILE | tail -n 1)
    [ "$files" -le "$(ulimit -Hn)" ] || files=$(ulimit -Hn)
    prlimit --nofile="$files" "${drop[@]}" env -C / STATE_DIRECTORY=/var/lib/chorad "${settings[@]}" \
        chorad >>"$state/service.log" 2>&1 </dev/null &
    echo $! >"$state/service.pid"
    [ "${1-}" != --no-block ] || return 0
    until grep -q 'ready to serve client requests' <(tail -n +$((lines + 1)) "$state/service.log"); do
        running || fail "chorad exited: $(tail -n 1 "$state/service.log")"
        sleep 0.1
    done
}

stop_service() {
    # A removed member exits by itself, possibly between the check and the signal.
    ! running || kill "$(<"$state/service.pid")" 2>/dev/null || ! running
    while running; do sleep 0.1; done
}

run_systemctl() {
    local link=/etc/systemd/system/multi-user.target.wants/chorad.service
    case $* in
    enable*chorad) mkdir -p ${link%/*}; ln -sf /lib/systemd/system/chorad.service $link ;;
    disable*chorad) rm -f $link ;;
    esac
    case $* in
    'start chorad' | 'enable --now chorad') start_service ;;
    'start --no-block chorad') start_service --no-block ;;
    'stop chorad' | 'disable --now chorad' | 'disable --now etcd') stop_service ;;
    'enable --now etcd' | 'enable --now --no-block etcd')
        sh /etc/etcd.service >>"$state/service.log" 2>&1 </dev/null &
        echo $! >"$state/service.pid"
        ;;
    'restart prometheus')
        prometheus --config.file /etc/prometheus/prometheus.yml --storage.tsdb.path /var/lib/prometheus \
            >>"$state/service.log" 2>&1 </dev/null &
        ;;
    'restart chorad') stop_service; start_service ;;
    'reload chorad' | 'kill --signal HUP chorad') kill -HUP "$(<"$state/service.pid")" ;;
    daemon-reload | 'reset-failed chorad' | 'enable chorad' | 'disable chorad') ;;
    *) fail "the stand-in does not support: $*" ;;
    esac
}

# Runs etcd's static pod for as long as its manifest exists.
run_kubelet() {
    local manifest=/etc/kubernetes/manifests/etcd.yaml flags version
    while sleep 0.1; do
        [ -e $manifest ] || continue
        mapfile -t flags < <(sed -n 's/^ *- \(--.*\)/\1/p' $manifest)
        version=$(sed -n 's/.*image: .*etcd:\(3\.[0-9]*\).*/\1/p' $manifest)
        "etcd-$version" "${flags[@]}" >>"$state/service.log" 2>&1 &
        while [ -e $manifest ]; do sleep 0.1; done
        kill $! || true
        wait $! || true
    done
}

case ${0##*/} in
journalctl) cat "$state/service.log" ;;
apt | apt-get) fail 'cannot run in this test: mark the block with skip="REASON"' ;;
*) "run_${0##*/}" "$@" ;;
esac
