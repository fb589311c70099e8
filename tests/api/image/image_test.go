// Package image starts the container image with the command lines and volumes that were
// written for other images of etcd. `scripts/test containers` builds the image first.
package image

import (
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"chorad.tests/api/harness"
)

const (
	image = "chorad:test"
	urls  = "--listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://127.0.0.1:2379"
	// The certificates of a volume that newCertificates has filled.
	tlsClient = "--endpoints https://127.0.0.1:2479 --cacert /pki/ca.pem --cert /pki/client.pem --key /pki/client.key"
)

func start(t *testing.T, options, command string) *harness.Container {
	t.Helper()
	return harness.StartContainer(t, "--network none", options, image, command)
}

// run waits for the container to exit. A server that starts by mistake is stopped.
func run(t *testing.T, options string, command ...string) harness.Result {
	t.Helper()
	args := strings.Fields("run --rm --network none " + options + " " + image + " timeout 60")
	return harness.Run(t, "docker", append(args, command...)...)
}

var volumes atomic.Int32

// newVolume returns the option that mounts a new volume at this path.
func newVolume(t *testing.T, path string) string {
	name := harness.Docker(t, "volume", "create", fmt.Sprint("chorad-test-", os.Getpid(), "-", volumes.Add(1)))
	t.Cleanup(func() { harness.Docker(t, "volume", "rm", name) })
	return fmt.Sprintf(" -v %s:%s:nocopy ", name, path)
}

// etcdVolume is newVolume after the real etcd has stored the key "old" in dataDir, as that user.
func etcdVolume(t *testing.T, path, dataDir string, uid int) string {
	volume := newVolume(t, path)
	etcd := start(t, volume+"-v "+harness.Tool(t, "etcd")+":/real-etcd",
		"/real-etcd --heartbeat-interval 10 --election-timeout 100 --data-dir "+dataDir)
	etcd.Await(fmt.Sprintf("etcdctl put old from-etcd; chown -R %d %s", uid, path))
	etcd.Stop()
	return volume
}

func newCertificates(t *testing.T, owner string) string {
	volume := newVolume(t, "/pki")
	run(t, volume, "sh", "-ec", "chorad certs --out /pki --host 127.0.0.1; chown -R "+owner+" /pki").Expect(t, 0, "")
	return volume
}

// expectServing checks the image's health check, a write, and the user of the server.
func expectServing(t *testing.T, c *harness.Container, client string, uid int) {
	t.Helper()
	c.Await("healthcheck")
	pattern := fmt.Sprintf(`Uid:(\t%d){4}\n`, uid)
	if uid != 0 {
		pattern += `(?s).*CapPrm:\t0+\n`
	}
	c.Shell("etcdctl --command-timeout 60s "+client+" put new value; cat /proc/1/status").Expect(t, 0, pattern)
}

func TestVolumesOfEtcd(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, mount, dataDir string
		owner                int
		options, command     string
		uid                  int
	}{
		{"flag as in Milvus", "/etcd", "/etcd", 0, "-e ETCD_SNAPSHOT_COUNT=50000", "etcd " + urls + " -data-dir /etcd", 2379},
		{"Bitnami as in APISIX", "/bitnami/etcd", "/bitnami/etcd/data", 1001,
			"-e ALLOW_NONE_AUTHENTICATION=yes -e ETCD_ENABLE_V2=true -e ETCD_LISTEN_CLIENT_URLS=http://0.0.0.0:2379", "", 1001},
		{"default of etcd's image", "/var/lib/etcd", "/var/lib/etcd/default.etcd", 0, "", "/usr/local/bin/etcd", 2379},
		{"relative directory", "/var/lib/etcd", "/var/lib/etcd/etcd-data", 0, "", "etcd --data-dir etcd-data", 2379},
		{"volume at a relative directory", "/var/lib/etcd/data", "/var/lib/etcd/data", 0, "", "etcd --data-dir data", 2379},
		{"Bitnami's scripts", "/bitnami/etcd", "/bitnami/etcd/data", 1001, "--entrypoint /opt/bitnami/scripts/etcd/entrypoint.sh",
			"/opt/bitnami/scripts/etcd/run.sh", 1001},
		{"no capabilities", "/etcd-data", "/etcd-data", 0, "--cap-drop ALL --read-only", "--data-dir=/etcd-data", 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			member := start(t, etcdVolume(t, c.mount, c.dataDir, c.owner)+c.options, c.command)
			expectServing(t, member, "", c.uid)
			harness.Docker(t, "restart", member.ID)
			expectServing(t, member, "", c.uid)
			member.Shell("etcdctl get old").Expect(t, 0, "from-etcd")
		})
	}
}

// kubeadm replaces the entrypoint, and only root can read its keys.
func TestKubeadm(t *testing.T) {
	t.Parallel()
	member := start(t, etcdVolume(t, "/var/lib/etcd", "/var/lib/etcd", 0)+newCertificates(t, "0")+"--entrypoint etcd",
		`--data-dir=/var/lib/etcd --listen-client-urls=https://127.0.0.1:2479
		--advertise-client-urls=https://127.0.0.1:2479 --experimental-initial-corrupt-check=true
		--cert-file=/pki/default/server.pem --key-file=/pki/default/server.key
		--trusted-ca-file=/pki/ca.pem --client-cert-auth=true`)
	expectServing(t, member, tlsClient, 0)
	member.Shell("etcdctl "+tlsClient+" get old; find /pki /var/lib/etcd ! -user root").Expect(t, 0, "^old\nfrom-etcd\n$")
	harness.Result{Stdout: member.Log()}.Expect(t, 0, `running as root.*cannot read /pki/`)
}

// kubespray passes only variables, and its files belong to a user of the host.
func TestKubespray(t *testing.T) {
	t.Parallel()
	variables := harness.WriteFile(t, harness.TempDir(t)+"/etcd.env", `ETCD_DATA_DIR=/var/lib/etcd
ETCD_LISTEN_CLIENT_URLS=https://127.0.0.1:2479
ETCD_ADVERTISE_CLIENT_URLS=https://127.0.0.1:2479
ETCD_CERT_FILE=/pki/default/server.pem
ETCD_KEY_FILE=/pki/default/server.key
ETCD_TRUSTED_CA_FILE=/pki/ca.pem
ETCD_CLIENT_CERT_AUTH=true
ETCD_PROXY=off
`, 0o600)
	member := start(t, etcdVolume(t, "/var/lib/etcd", "/var/lib/etcd", 998)+newCertificates(t, "998")+
		"--env-file "+variables, "/usr/local/bin/etcd")
	expectServing(t, member, tlsClient, 998)
	member.Shell("etcdctl "+tlsClient+" get old").Expect(t, 0, "from-etcd")
}

func TestNewData(t *testing.T) {
	t.Parallel()
	config := func(text string) string {
		return "-v " + harness.WriteFile(t, harness.TempDir(t)+"/etcd.yml", text, 0o644) + ":/etcd.yml"
	}
	for _, c := range []struct {
		name, options, command, check string
		uid                           int
	}{
		{"default", "", "", "ls /etcd-data/member; [ $(stat -c %a /etcd-data) = 700 ]", 2379},
		{"arbitrary user", "--user 12345:0", "", "ls /etcd-data/member", 12345},
		{"no capabilities", "--cap-drop ALL", "", "ls /etcd-data/member", 0},
		{"file", config("data-dir: /a/b/data\nwal-dir: /c/wal\n"), "--config-file /etcd.yml", "ls /a/b/data/member /c/wal/*.wal", 2379},
		{"file without a directory", config("name: one\n"), "--config-file /etcd.yml", "ls /etcd-data/member", 2379},
		{"relative directory", newVolume(t, "/var/lib/etcd"), "etcd --data-dir etcd-data", "ls /var/lib/etcd/etcd-data/member", 2379},
		{"volume as working directory", newVolume(t, "/data") + "-w /data", "etcd", "ls /data/default.etcd/member", 2379},
		{"working directory of root", newVolume(t, "/certs") + "-w /certs --user 2379", "", "ls /etcd-data/member", 2379},
		{"named default volume", newVolume(t, "/etcd-data") + newVolume(t, "/data") + "-w /data", "", "ls /etcd-data/member", 2379},
		{"few capabilities", "--cap-drop ALL --cap-add CHOWN --cap-add SETUID --cap-add SETGID", "",
			"ETCDCTL_ENDPOINTS=127.0.0.1:1 /opt/bitnami/scripts/etcd/healthcheck.sh", 2379},
		{"mount below etcd's directory", newVolume(t, "/var/lib/etcd/ssl"), "--log-outputs /dev/stdout --listen-console-urls http://0.0.0.0:80", "ls /etcd-data/member", 2379},
		{"mount above Bitnami's directory", newVolume(t, "/bitnami") + "-e CHORAD_KEEP_ROOT=true", "", "ls /bitnami/etcd/data/member", 0},
		{"Bitnami's user", "-v /bitnami/etcd --user 1001", "", "ls /bitnami/etcd/data/member", 1001},
		{"log file of root", "", "--log-outputs /var/log/etcd.log", "grep 'running as root' /var/log/etcd.log", 0},
		{"shared directory", "", "--data-dir /var/lib", "[ $(stat -c %u /var/lib/dpkg) = 0 ]", 2379},
		{"Bitnami's defaults", newVolume(t, "/bitnami/etcd") + "-e ALLOW_NONE_AUTHENTICATION=yes", "",
			"ls /bitnami/etcd/data/member; etcdctl --endpoints 127.0.0.2:2379 get new", 2379},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			member := start(t, c.options, c.command)
			expectServing(t, member, "", c.uid)
			member.Shell(c.check).Expect(t, 0, "")
		})
	}
}

func TestRefusals(t *testing.T) {
	t.Parallel()
	c := start(t, newVolume(t, "/bitnami/etcd"), "sleep 600")
	// Each case keeps the files of the earlier ones.
	for _, refusal := range [][2]string{
		{"ETCD_ROOT_PASSWORD=hunter2 ALLOW_NONE_AUTHENTICATION=yes", "ETCD_ROOT_PASSWORD .*enable-auth"},
		{"ETCD_ROOT_PASSWORD_FILE=/run/secrets/root", "ETCD_ROOT_PASSWORD_FILE "},
		{"ALLOW_NONE_AUTHENTICATION=no", "ALLOW_NONE_AUTHENTICATION "},
		{"ETCD_START_FROM_SNAPSHOT=yes", "ETCD_START_FROM_SNAPSHOT .*snapshot restore"},
		{"ETCD_INITIAL_CLUSTER_FILE=/cluster", "ETCD_INITIAL_CLUSTER_FILE "},
		{"ALLOW_NONE_AUTHENTICATION=yes ETCD_CFG_CLIENT_CERT_AUTH=true", "(?s)ETCD_CFG_CLIENT_CERT_AUTH .*Remove CFG_"},
		{"ETCD_DATA_DIR=/opt/bitnami/etcd/data", "would be lost with the container"},
		{"ETCD_DATA_DIR=/etcd-data", "would be lost with the container"},
		{"mkdir -p /bitnami/etcd/data/member; ETCD_DATA_DIR=/other", "/other is empty, but /bitnami/etcd/data holds"},
		{"mkdir /etcd-data/member;", "both /bitnami/etcd/data and /etcd-data"},
		{"mkdir -p /var/lib/etcd/member;", "both /bitnami/etcd/data and /var/lib/etcd "},
		{"install -D /dev/null /opt/bitnami/etcd/conf/etcd.yaml;", "ETCD_CONFIG_FILE"},
	} {
		result := c.Shell(refusal[0] + " timeout 60 etcd")
		result.Expect(t, 1, refusal[1])
		if strings.Contains(result.Stderr, "hunter2") {
			t.Error("the log has the password")
		}
	}
}

func TestHealthCheck(t *testing.T) {
	t.Parallel()
	member := start(t, "--init", "")
	member.Await("healthcheck")
	member.Shell("chorad cluster enable-auth --command-timeout 1m --user root:secret; healthcheck").Expect(t, 0, "")
	// A second voter that never starts takes the quorum away.
	member.Shell("etcdctl --dial-timeout 1m --command-timeout 1m --user root:secret member add absent --peer-urls http://127.0.0.1:1").Expect(t, 0, "")
	member.Shell("healthcheck").Expect(t, 1, "linearizable_read failed")
}

func TestOfflineCommands(t *testing.T) {
	t.Parallel()
	member := start(t, "-w /tmp", "")
	member.Await("etcdctl --endpoints localhost:2379 put snapshot restore; etcdctl snapshot save 'a b.db'")
	for _, line := range []string{
		"etcdctl --data-dir restored snapshot restore 'a b.db'",
		"etcdctl --endpoints snapshot --cacert=ca.pem snapshot --debug restore --user root:x 'a b.db' --data-dir=restored",
		"etcdctl -w table snapshot restore --skip-hash-check 'a b.db' --dial-timeout 3s --data-dir restored",
		"etcdutl --data-dir restored snapshot restore 'a b.db'; etcdctl defrag --data-dir restored",
	} {
		member.Shell(line+"; ls restored/member/kv/data.mdb; rm -r restored").Expect(t, 0, "")
	}
	member.Shell("etcdctl --endpoints x:1 -w=json snapshot status 'a b.db'").Expect(t, 0, `"revision":`)
}

// A restore writes where the server will read, and for the owner of that directory.
func TestRestoreThenStart(t *testing.T) {
	t.Parallel()
	volume := newVolume(t, "/var/lib/etcd")
	source := start(t, volume, "--data-dir /etcd-data")
	source.Await("etcdctl put key restored; etcdctl snapshot save /s.db")
	source.Shell(`etcdutl snapshot restore /s.db; install -d -o 2379 /var/lib/etcd/data
		etcdutl snapshot restore /s.db --data-dir data; etcdutl defrag --data-dir data`).Expect(t, 0, "")
	start(t, volume, "").Await("etcdctl get key").Expect(t, 0, "restored")
	start(t, volume+"--user 2379", "--data-dir data").Await("etcdctl get key").Expect(t, 0, "restored")
}

// Earlier images always used /etcd-data, whatever else was mounted.
func TestOwnVolumeBesideEtcdData(t *testing.T) {
	t.Parallel()
	own := newVolume(t, "/etcd-data")
	first := start(t, own, "")
	first.Await("etcdctl put key own")
	first.Stop()
	start(t, own+etcdVolume(t, "/var/lib/etcd", "/var/lib/etcd", 0), "").Await("etcdctl get key").Expect(t, 0, "own")
}

func TestRestoreIntoNewDirectory(t *testing.T) {
	t.Parallel()
	volume := newVolume(t, "/data")
	source := start(t, volume, "")
	source.Await("etcdctl put key restored; etcdctl snapshot save /s.db")
	source.Shell("chown 1001 /data; etcdutl snapshot restore /s.db --data-dir /data/a/b").Expect(t, 0, "")
	start(t, volume+"--user 1001", "--data-dir /data/a/b").Await("etcdctl get key").Expect(t, 0, "restored")
}

// The server must not switch to a user who cannot continue root's backup.
func TestBackupOfRoot(t *testing.T) {
	t.Parallel()
	options := newVolume(t, "/etcd-data") + "-v " + harness.Disk(t) + ":/backups -e ETCD_BACKUP_URL=file:///backups "
	first := start(t, options+"-e CHORAD_KEEP_ROOT=true", "")
	first.Await("chorad backup now; find /backups -type d -exec chown 2379 {} +")
	first.Stop()
	second := start(t, options, "")
	expectServing(t, second, "", 0)
	second.Shell("chorad backup now --timeout 1m").Expect(t, 0, "")
}

// The audit log in the data directory changes its owner with the data. With one elsewhere that
// only root can write, the server stays root.
func TestAuditLogOfRoot(t *testing.T) {
	t.Parallel()
	for dir, uid := range map[string]int{"/etcd-data/audit": 2379, "/audit": 0} {
		options := newVolume(t, "/etcd-data") + newVolume(t, "/audit") + "-e ETCD_AUDIT_LOG=" + dir + " "
		first := start(t, options+"-e CHORAD_KEEP_ROOT=true", "")
		first.Await("etcdctl put old value; chmod 777 /audit")
		first.Stop()
		second := start(t, options, "")
		expectServing(t, second, "", uid)
		second.Await("grep new "+dir+"/puts.log").Expect(t, 0, `"method":"Put"`)
	}
}
