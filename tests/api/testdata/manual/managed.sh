# shellcheck shell=bash
# shellcheck disable=SC2029 # ssh commands are meant to expand on the calling host
# Creates and checks the manual's managed cluster. Pages call these functions in "test:" comments.

use_managed() {
    # shellcheck disable=SC2034 # fixtures.sh reads it
    operator=m1
    on m1 '. /etc/chorad/etcdctl.env'
}

add_host() {
    on admin "ssh m1 chorad cluster invite $1 | ssh $1 chorad cluster join"
}

# managed_cluster [HOST...]: m1 and the hosts that join it, without a backup.
managed_cluster() {
    local host
    on m1 'chorad cluster init'
    for host in "$@"; do add_host "$host"; done
    use_managed
}

# start_writes [VARIABLE=VALUE]: writes through m1 until writes_continued.
start_writes() {
    ssh m1 '. /etc/chorad/etcdctl.env; '"${1-}"'
        while [ ! -e stop ]; do
            etcdctl put /written 1 >>written 2>>failed || echo failed >>failed
            sleep 0.1
        done' &
    writer=$!
}

# The same through whichever of m1, m2 and m3 runs.
start_writes_to_all() {
    start_writes ETCDCTL_ENDPOINTS=https://m1:2379,https://m2:2379,https://m3:2379
}

writes_continued() {
    ssh m1 touch stop
    wait "$writer"
    ssh m1 'cat failed; [ -s written ] && ! grep -qx failed failed && rm stop written failed'
}

# has_quota BYTES HOST...
has_quota() {
    local host
    for host in "${@:2}"; do
        on "$host" 'chorad space -w json'
        printed "\"quota_bytes\": *$1[,}]"
    done
}

# "chorad cluster set" repeats no restart, finishes an interrupted change, returns to the old
# settings, keeps the quorum, and corrects the settings of a stopped member.
set_is_guarded() {
    on m2 'chorad cluster set quota-backend-bytes=8GiB'
    printed 'm2 already runs with these settings'
    on m2 'sed -i s/=8589934592/=4294967296/ /etc/default/chorad; chorad cluster set quota-backend-bytes=4GiB'
    has_quota 4294967296 m2
    on m2 'cp /etc/default/chorad before
        ! chorad cluster set listen-metrics-urls=http://127.0.0.1:2380 quota-backend-bytes=1GiB'
    printed 'm2 is healthy again with the old settings'
    has_quota 4294967296 m2
    on m2 '! chorad cluster set quota-backend-bytes=1kB'
    printed 'would soon stop all writes'
    on m2 'echo ETCD_MAX_WALS=9 >>/etc/default/chorad'
    eventually on m2 'grep ETCD_MAX_WALS <(chorad doctor)'
    on m2 '! chorad cluster set max-txn-ops=300'
    printed 'ETCD_MAX_WALS was edited'
    on m2 'cp before /etc/default/chorad'
    eventually on m2 '! grep ETCD_MAX_WALS <(chorad doctor)'
    on m3 'systemctl stop chorad; echo ETCD_MAX_TXN_OPS=many >>/etc/default/chorad'
    on m2 '! chorad cluster set quota-backend-bytes=8GiB'
    printed 'would leave 1 of 3 voters'
    on m2 'cmp before /etc/default/chorad'
    on m3 'chorad cluster set max-txn-ops='
    on m2 'chorad cluster set quota-backend-bytes=8GiB'
    managed_voters 3
}

# After a rotation, m1 has the application's folders from before and after it.
only_new_folder_works() {
    on m1 '(. shop/etcdctl.env; etcdctl put /shop/key 1)
        cp shop/ca.pem old-shop
        (. old-shop/etcdctl.env; ! etcdctl put /shop/key 2 --dial-timeout 1s --command-timeout 1s)'
}

# expire_cas HOST...: signs the CAs again with a past end date, and restarts the members.
expire_cas() {
    local host ca
    for host in "$@"; do on "$host" 'systemctl stop chorad'; done
    for ca in /etc/chorad/cluster/ca /etc/chorad/cluster/peer-ca; do
        ssh "$1" "openssl x509 -in $ca.pem -signkey $ca.key -days -1" >"$SANDBOX/expired.pem"
        for host in "$@"; do ssh "$host" "cat >$ca.pem" <"$SANDBOX/expired.pem"; done
    done
    for host in "$@"; do on "$host" 'systemctl start --no-block chorad'; done
    eventually on "$1" '(chorad doctor 2>&1 || true) | grep "a CA in .* has expired.*cannot examine"'
    on "$1" 'chorad cluster rotate-ca start 2>&1 || true' && printed 'nothing was changed.*Expired CAs'
}

# managed_voters N: checks the membership without waiting, because the commands wait.
managed_voters() {
    on m1 ". /etc/chorad/etcdctl.env
        [ \$(etcdctl member list | grep -c ', started, .*, false\$') = $1 ]
        etcdctl endpoint health --cluster
        etcdctl get key --user unknown:password --dial-timeout 1m 2>&1 || true" &&
        printed 'authentication failed'
}

# Moves the leadership to each voter in turn, and takes a base there.
backs_up_under_every_leader() {
    local id
    # shellcheck disable=SC2016 # m1 expands it
    local move='urls=$(etcdctl member list | cut -d " " -f 5 | tr -d "\n")
        env -i PATH=$PATH etcdctl --endpoints ${urls%,} --cacert $ETCDCTL_CACERT \
            --cert $ETCDCTL_CERT --key $ETCDCTL_KEY move-leader'
    on m1 'etcdctl member list | cut -d , -f 1'
    for id in $(<"$SANDBOX/output"); do
        eventually on m1 "$move $id"
        on m1 "etcdctl put /leader $id; chorad backup now --timeout 1m"
    done
}

# Checks a restore to m1, m2 and m3: the data, the revision, and that each host is an administrator.
restored() {
    local host
    use_managed
    managed_voters 3
    for host in m1 m2 m3; do
        on $host '. /etc/chorad/etcdctl.env; etcdctl user list; etcdctl get /state -w fields'
        printed '^"Value" : "saved"'
        printed '^"Revision" : [0-9]{10}'
    done
}

rejoins() {
    on "$1" 'systemctl stop chorad; rm -r /var/lib/chorad/member; systemctl start chorad'
    eventually managed_voters 3
    holds /state saved "$1"
}

# renumber HOST ADDRESS: replaces the host's address.
renumber() {
    nsenter --target "$(cat "$SANDBOX/$1/pid")" --net \
        sh -c "ip -4 address flush dev eth0 && ip address add $2/24 dev eth0"
}

# serves_at HOST ADDRESS
serves_at() {
    on "$1" '. /etc/chorad/etcdctl.env; etcdctl put /moved 1; etcdctl member list'
    printed ", $1, https://$2:2380, https://$2:2379,"
}

# Starts etcd 3.5 on admin, with one key and without authentication.
single_etcd() {
    ssh admin exec etcd-3.5 --data-dir etcd >>"$SANDBOX/admin/background.log" 2>&1 &
    etcd_pid=$!
    eventually on admin 'etcdctl put /state saved'
}

stop_single_etcd() {
    kill "$etcd_pid"
    wait "$etcd_pid" || true
}

# A command without flags reaches the server at the default endpoint, not m1's stopped member.
prefers_default_endpoint() {
    # shellcheck disable=SC2016 # m1 expands it
    ssh m1 'systemctl stop chorad
        chorad --data-dir plain 2>plain.log & trap "kill $!" EXIT
        chorad backup now --command-timeout 1m 2>&1 | grep "no --backup-url"'
}

# gateway_login USER: logs in with the certificate and the password in the user's folder.
gateway_login() {
    on m1 "curl -fsS --cacert $1/ca.pem --cert $1/client.pem --key $1/client.key \
        https://m1:2379/v3/auth/authenticate -d '{\"name\": \"$1\", \"password\": \"'\$(cat $1/password)'\"}'"
    printed '"token"'
}

# Replaces m1's cluster by a member without TLS, whose root password nobody knows.
lose_root_password() {
    new_hosts m1
    # shellcheck disable=SC2016 # m1 expands it
    on m1 'unset "${!ETCDCTL_@}"
        systemctl start chorad
        openssl rand -hex 16 | etcdctl user add root --interactive=false
        etcdctl auth enable'
}
