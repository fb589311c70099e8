# shellcheck shell=bash
# shellcheck disable=SC2029 # ssh commands are meant to expand on the calling host
# Plants problems in the manual's example cluster, runs the commands that the doctor prints
# for them, and checks that the findings go away. TestDoctorRemedies calls the scenarios.

diagnose() {
    on "${operator-}" 'chorad doctor >report || true; cat report'
}

# finds PATTERN: waits for a finding, and stores its lines in the file "finding".
finds() {
    at "doctor.sh: $1"
    eventually has_finding "$1"
}

has_finding() {
    diagnose
    awk -v RS= -v pattern="^(WARNING|CRITICAL) $1" '$0 ~ pattern { print; exit }' \
        "$SANDBOX/output" >"$SANDBOX/finding"
    [ -s "$SANDBOX/finding" ]
}

has_command() {
    has_finding "$1" && sed -n 's/^  \$ //p' "$SANDBOX/finding" | grep . >"$SANDBOX/remedy.sh"
}

lacks_finding() {
    ! has_finding "$1" && printed '^(No problems found|[0-9]+ problems? found)\.$'
}

# cures PATTERN: pastes the finding's command. A membership change may have to be repeated.
cures() {
    at "doctor.sh: $1"
    eventually has_command "$1"
    retry "$SANDBOX/remedy.sh" "$operator"
    eventually lacks_finding "$1"
}

# configure HOST SETTING...: the last line has no line feed, as some editors save it.
configure() {
    ssh "$1" "printf '\n%s' ${*:2} >>/etc/default/chorad && systemctl restart chorad"
}

id_of() {
    on admin "etcdctl member list | awk -F ', ' '\$3 == \"$1\" { print \$1 }'"
}

scenario_quorum() {
    local id
    id=$(id_of m3)
    configure m1 ETCD_MAX_TXN_OPS=5
    ssh m3 systemctl stop chorad
    finds 'settings on m1: .*First solve the problem of m3'
    [ "$(grep -c restart.chorad "$SANDBOX/output")" = 0 ]
    cures 'quorum on m3'
    cures 'settings on m1'

    ssh m2 systemctl stop chorad
    ssh m3 systemctl stop chorad
    finds 'quorum: No member'
    [ "$(grep -c 'member remove' "$SANDBOX/output")" = 0 ]
    cures 'quorum: No member'

    eventually on admin "etcdctl member update $id --peer-urls https://m3:2390"
    cures 'peers on m3: .*https://m3:2390'
    eventually on admin 'etcdctl member add m4 --learner --peer-urls https://m4:2380'
    cures 'quorum on [0-9a-f]+: .*never started'
}

# With a higher --max-learners, m3 accepts a second learner of etcd's that the others refuse.
scenario_members() {
    local spare
    configure m3 ETCD_MAX_LEARNERS=2
    eventually on admin 'etcdctl member add a --learner --peer-urls https://m4:2380'
    spare=$(on admin "etcdctl member list | awk -F ', ' '/m4:2380/ { print \$1 }'")
    # shellcheck disable=SC2154 # sandbox.sh sets $here
    eventually on m2 "$here/../propose-learner.py https://m1:2380 https://m4:2390 /etc/chorad/{ca.pem,peer.pem,peer.key}
        journalctl -u chorad | grep 'too many learner'"
    eventually on admin "etcdctl member remove $spare"
    eventually on admin "etcdctl move-leader $(id_of m3)"
    finds 'members on m3: .*m4:2390.*systemctl stop chorad'
    cures 'members on m3'
    on admin 'ETCDCTL_ENDPOINTS=https://m1:2379 etcdctl put /after cure'
}

scenario_settings() {
    local host
    configure m2 ETCD_UNSAFE_NO_FSYNC=true ETCD_ELECTION_TIMEOUT=900 ETCD_HEARTBEAT_INTERVAL=50
    cures 'unsafe on m2'
    ssh m3 '(echo; echo ETCD_MAX_TXN_OPS=many) >>/etc/default/chorad'
    finds 'restart on m3: .*ETCD_MAX_TXN_OPS'
    ssh m3 sed -i /=many/d /etc/default/chorad
    eventually lacks_finding restart
    cures 'settings on m2: .*--election-timeout=900'

    ssh m1 'mkdir -p /etc/systemd/system/chorad.service.d
        echo LimitNOFILE=1024 >/etc/systemd/system/chorad.service.d/override.conf'
    for host in m1 m2; do configure $host ETCD_AUTO_REJOIN=true; done
    configure m3 ETCD_AUTO_REJOIN=true ETCD_INITIAL_CLUSTER=m3=https://m3:2380
    cures 'descriptors on m1'
    cures 'rejoin on m3'
    ssh m3 'systemctl stop chorad; rm -r /var/lib/chorad/member; systemctl start chorad'
    voters 3
    finds 'repair on m3: .*has rejoined'
}

# The settings of small_quota must be in place.
scenario_space() {
    exceed_quota
    cures 'alarms: The NOSPACE.*Compact'
    eventually lacks_finding quota
    on admin "for i in {1..7}; do head -c 490000 /dev/zero | etcdctl put /live\$i; done
        etcdctl compaction --physical \$(etcdctl put /small 1 -w fields | awk '/Revision/ { print \$3 }')"
    cures 'quota on m1[^:]*: .*--quota-backend-bytes'

    ssh m3 'systemctl stop chorad
        mv /var/lib/chorad /var/lib/moved
        mkdir /var/lib/chorad
        mount -t tmpfs -o size=500m,nr_inodes=1000 tmpfs /var/lib/chorad
        cp -a /var/lib/moved/. /var/lib/chorad
        systemctl start chorad'
    eventually lacks_finding disk
    ssh m3 "fallocate -l \$((\$(df -B1 --output=avail /var/lib/chorad | tail -n 1) - 5000000)) /var/lib/chorad/filler"
    finds 'disk on m3: .*data directory has [0-9.]+ MB of 524 MB free'
    printed '^CRITICAL disk'
    ssh m3 'rm /var/lib/chorad/filler; touch /var/lib/chorad/{1..900}'
    finds 'disk on m3: .* free inodes'
    finds 'file-system on [^:]*m3: .*tmpfs'
    ssh m3 rm -r /var/lib/chorad/member
    finds 'disk on m3: .*is gone'
}

# make_old NAME: signs certs/NAME.pem again, as a one-year certificate with five days left.
make_old() {
    on admin "printf '%s\n' '[own]' database=index serial=serial default_md=sha256 policy=any \\
            copy_extensions=copy '[any]' commonName=optional >ca.cnf
        : >index
        openssl x509 -x509toreq -copy_extensions copy -in certs/$1.pem -key certs/$1.key -out request
        openssl ca -batch -notext -config ca.cnf -name own -rand_serial -outdir . -in request \\
            -cert certs/ca.pem -keyfile certs/ca.key -out certs/$1.pem \\
            -startdate $(date -u -d '360 days ago' +%Y%m%d%H%M%SZ) -days 5"
}

scenario_certificates() {
    make_old client
    make_old m2/server
    on admin 'scp certs/m2/*.pem root@m2:/etc/chorad/'
    ssh m2 systemctl kill --signal HUP chorad
    cures 'client-certificate: .*expires in 5.0 days'
    cures 'certificates on m2: .*expires in 5.0 days'
}

# The doctor runs on m1 of a managed cluster.
scenario_managed() {
    local host
    managed_cluster
    for host in m2 m3; do on admin "ssh m1 chorad cluster invite $host | ssh $host chorad cluster join --host $host"; done
    on m2 'chorad cluster set max-txn-ops=16'
    finds 'settings on m2: .*chorad cluster set max-txn-ops=128'
    cures 'settings on m2'
    on m2 'chorad cluster set max-txn-ops=128'
    printed 'No other host differs'

    on m1 'systemctl stop chorad; mv /etc/default/chorad saved'
    finds 'quorum on m1: .*lacks ETCD_CLUSTER_DIR'
    on m1 'mv saved /etc/default/chorad; echo ETCD_MAX_TXN_OPS=many >>/etc/default/chorad'
    finds 'quorum on m1: .*ETCD_MAX_TXN_OPS.*chorad cluster set'
    on m1 'chorad cluster set max-txn-ops='
    eventually lacks_finding quorum
}
