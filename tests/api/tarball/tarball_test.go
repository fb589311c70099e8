// Package tarball runs the tarball that $TARBALL names in containers that have only BusyBox.
package tarball

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"chorad.tests/api/harness"
)

// newImage has BusyBox and the real etcdctl, which is static. Its name service asks for
// modules that the program must not load.
func newImage(t *testing.T) string {
	root := harness.TempDir(t)
	harness.WriteFile(t, root+"/etc/nsswitch.conf", "hosts: resolve [UNAVAIL=return] myhostname\npasswd: sss\n", 0o644)
	image := strings.TrimSpace(harness.Run(t, "sh", "-ec", `cd "$0"; mkdir bin tmp; cp "$1" "$2" bin
		for name in $(bin/busybox --list); do [ -e "bin/$name" ] || ln -s busybox "bin/$name"; done
		tar -c . | docker import -`, root, harness.Tool(t, "busybox"), harness.Tool(t, "etcdctl")).Expect(t, 0, ""))
	t.Cleanup(func() { harness.Docker(t, "rmi", image) })
	return image
}

// newHost verifies the tarball, moves its programs to /bin, and deletes the rest.
func newHost(t *testing.T, image, options string) *harness.Container {
	host := harness.StartContainer(t, options, "--stop-signal KILL", image, "sleep 1200")
	harness.Docker(t, "cp", os.Getenv("TARBALL"), host.ID+":/download.tar.gz")
	host.Shell(`tar -xzf download.tar.gz; cd chorad-*; sha256sum -cs SHA256SUMS
		for name in glibc openssl grpc curl lmdb wslay; do grep "^$name " licenses/SOURCES; [ -s licenses/$name ]; done
		grep -q 'Lesser General Public License' README; [ -s licenses/common-licenses/LGPL-2.1 ]
		[ -s docs/upgrade.md ]; mv chorad etcd* /bin; rm -r /chorad-*; [ ! -e /lib ]; etcd --version`).Expect(t, 0, "chorad Version")
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(host.Shell("tail -n 8 /log").Stdout)
		}
	})
	return host
}

func TestChecksum(t *testing.T) {
	dir, name := filepath.Split(os.Getenv("TARBALL"))
	harness.Run(t, "env", "-C", dir, "LC_ALL=C", "sha256sum", "-c", "SHA256SUMS").Expect(t, 0, name+": OK")
}

// The service's user makes `cluster init` look up users and groups. The modules are FIFOs,
// so the program would hang if it opened one.
func TestLoadsNoModule(t *testing.T) {
	t.Parallel()
	host := newHost(t, newImage(t), "--network none")
	host.Shell(`mkdir -p /run/systemd/system /lib /var/lib; mkfifo /lib/libnss_systemd.so.2
		echo chorad:x:990:990::/var/lib/chorad:/bin/false >>/etc/passwd; echo chorad:x:990: >>/etc/group
		for name in passwd group initgroups shadow hosts services protocols networks; do
			echo "$name: systemd files"
		done >/etc/nsswitch.conf
		timeout -s KILL 50 chorad cluster init --name m1 --host localhost --dry-run`).Expect(t, 0, "starts the service")
}

// The hosts find each other through Docker's DNS server, and use TLS for everything.
func TestManagedCluster(t *testing.T) {
	t.Parallel()
	const (
		startMember = "; (set -a; . /etc/default/chorad && exec etcd) >/log 2>&1 &"
		admin       = ". /etc/chorad/etcdctl.env; "
		value       = "a-value-that-gets-damaged"
	)
	image := newImage(t)
	network := harness.Docker(t, "network", "create", "--internal", fmt.Sprint("chorad-tarball-", os.Getpid()))
	t.Cleanup(func() { harness.Docker(t, "network", "rm", network) })
	var hosts []*harness.Container
	for i, name := range []string{"m1", "m2", "m3"} {
		host := newHost(t, image, "--network "+network+" --network-alias "+name+".test")
		hosts = append(hosts, host)
		command := "init --name m1"
		if i > 0 {
			command = "join " + strings.TrimSpace(hosts[0].Shell("chorad cluster invite "+name).Expect(t, 0, ""))
		}
		host.Shell("chorad cluster "+command+" --host "+name+".test"+startMember).Expect(t, 0, "")
		host.Await("[ ! -e /etc/chorad/cluster/pending ]")
	}
	victim := hosts[2]
	victim.Await(admin+"etcdctl put key "+value+"; etcdctl auth status").Expect(t, 0, "Status: true")
	// doctor learns this from each member's /metrics, through libcurl.
	victim.Shell(admin+"chorad doctor --dial-timeout 1m --command-timeout 1m").Expect(t, 3, "backup is disabled on 3 of 3")

	// A member restarts in place to repair a damaged store.
	const store = "/var/lib/chorad/member/kv/data.mdb"
	pid := victim.Shell("pidof etcd").Expect(t, 0, "")
	data := victim.Await(admin + "etcdctl defrag >/dev/null; cat " + store).Stdout
	victim.Shell(fmt.Sprintf("printf X | dd of=%s bs=1 conv=notrunc seek=%d; %s etcdctl defrag || true",
		store, bytes.Index([]byte(data), []byte(value)), admin)).Expect(t, 0, "")
	victim.Await("grep 'restarting in place' /log")
	victim.Await(admin+"etcdctl get key; pidof etcd").Expect(t, 0, value+"\n"+pid)
}

// The S3 server's CA is where RHEL keeps the system's CAs.
func TestBackupToS3(t *testing.T) {
	t.Parallel()
	s3 := harness.StartS3(t)
	endpoint, ca := s3.ListenTLS()
	ports := harness.New(t, harness.Options{DataDir: "/data"})
	host := newHost(t, newImage(t), "--network host -v "+ca+":/ca.pem -e "+strings.Join(s3.Env(
		"AWS_ENDPOINT_URL_S3="+endpoint, "ETCD_BACKUP_URL="+s3.URL("tarball"), "ETCDCTL_ENDPOINTS="+ports.Endpoint), " -e "))
	host.Shell("chorad backup list").Expect(t, 1, "certificate")
	host.Shell("mkdir -p /etc/pki/tls/certs; cp /ca.pem /etc/pki/tls/certs/ca-bundle.crt; etcd "+
		strings.Join(ports.Flags(), " ")+" >/log 2>&1 &").Expect(t, 0, "")
	host.Await("etcdctl put key stored-in-s3")
	host.Shell(`chorad backup now --timeout 2m; chorad backup restore --data-dir /restored
		grep -q stored-in-s3 /restored/member/kv/data.mdb`).Expect(t, 0, "")
}
