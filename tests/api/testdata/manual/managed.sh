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

# Writes through m1 until writes_continued.
start_writes() {
    ssh m1 '. /etc/chorad/etcdctl.env
        while [ ! -e stop ]; do
            etcdctl put /written 1 >>written 2>>failed || echo failed >>failed
            sleep 0.1
        done' &
    writer=$!
}

writes_continued() {
    ssh m1 touch stop
    wait "$writer"
    ssh m1 'cat failed; [ -s written ] && ! grep -qx failed failed'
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

# Saves a snapshot of etcd 3.5, without authentication, as etcd.db on m1.
etcd_snapshot() {
    on admin 'etcd-3.5 --data-dir etcd >etcd.log 2>&1 &
        until etcdctl put /state saved; do sleep 0.1; done
        etcdctl snapshot save etcd.db
        kill $!
        wait $! || true
        scp etcd.db root@m1:'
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
