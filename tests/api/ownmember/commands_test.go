package ownmember

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"chorad.tests/api/harness"
)

func TestCommandsActForTheMember(t *testing.T) {
	t.Parallel()
	c := newContainer(t)
	endpoint := c.url("http", "127.0.0.1")
	wal := harness.TempDir(t)
	c.set("ETCD_BACKUP_URL=file://"+c.path("backups"), "ETCD_WAL_DIR="+wal)
	c.start()
	c.onHost("export ETCDCTL_ENDPOINTS="+endpoint+"; etcdctl put /a/key 1; etcdctl del /a/key").Expect(t, 0, "")
	for command, taken := range map[string]string{
		"backup now": endpoint, "history /a/key": endpoint, "space": endpoint, "app list": endpoint,
		"undo --prefix /a/ --to-revision 2": endpoint + ", the backup location",
	} {
		if out := c.acts("chorad "+command+" -w json", 0, taken); !json.Valid([]byte(out)) {
			t.Errorf("%s printed %q", command, out)
		}
	}
	for _, command := range []string{"list", "verify", "prune --dry-run"} {
		c.acts("chorad backup "+command, 0, "the backup location")
	}
	c.ignores("chorad space --endpoints "+endpoint, 0, "/a/")
	c.ignores("chorad backup list --backup-url file://$PWD/apps", 1, "no backups in")

	_, err := c.Stop(syscall.SIGTERM, harness.Patience())
	harness.Must(t, err)
	for _, command := range []string{"check", "defrag", "export --to exported", "recover inspect", "recover apply"} {
		c.acts("chorad "+command, 0, "the data directory "+c.DataDir+", the WAL directory "+wal)
	}
	c.ignores("chorad check --data-dir $ETCD_DATA_DIR --wal-dir $ETCD_WAL_DIR", 0, "")
	c.ignores("chorad check --data-dir apps", 1, "no member data in apps")
}

// The image's etcdctl passes its offline commands to etcdutl, which keeps etcd's defaults.
func TestEtcdutlIgnoresTheMember(t *testing.T) {
	t.Parallel()
	c := newContainer(t)
	c.start()
	wrapper := filepath.Join(harness.Root(), "docker/etcdctl")
	harness.Must(t, os.Symlink(c.Binary, c.path("etcdutl")))
	c.onHost("etcdctl --endpoints "+c.url("http", "127.0.0.1")+" snapshot save s.db").Expect(t, 0, "")
	c.ignores("./etcdutl defrag", 1, "--data-dir is required")
	c.ignores(fmt.Sprintf("PATH=$PWD:$PATH; %[1]s snapshot restore s.db; %[1]s defrag --data-dir default.etcd", wrapper), 0, "")
}

// The chart's member has flags instead of variables, and is the first process of its container.
func TestCommandsInPod(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	r := harness.Command(t, 5*harness.Patience(), "", nil, "unshare", "--mount", "--net", "--pid", "--fork",
		"--mount-proc", "--kill-child", "bash", "testdata/pod.sh", harness.Chorad(t), harness.TempDir(t))
	const acting = "Acting for the member pod-0 with the settings from the server's command line: "
	r.Expect(t, 0, `(?s)== backup now\n`+acting+`the endpoint https://localhost:3379, the certificate certs/pod-0/server.pem.\n.*status 0`+
		`\n== backup list\n`+acting+`the backup location.\n.*status 0`+
		`\n== check\n`+acting+`the data directory data.\n.*in use`+
		`.*== compose advice: 0`)
}

// A managed host needs no flag, even if its member has another port than 2379.
func TestCommandsOnManagedHost(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	r := harness.Command(t, 5*harness.Patience(), "", nil, "unshare", "--mount", "--net", "--pid", "--fork",
		"--mount-proc", "--kill-child", "bash", "testdata/host.sh", harness.Chorad(t), harness.TempDir(t), harness.Tool(t, "etcdctl"))
	const acting = "Acting for the member m1 with the settings from /etc/default/chorad: "
	r.Expect(t, 0, `(?s)`+acting+`the endpoint https://127.0.0.1:3379, the certificate /etc/chorad/cluster/admin.pem, `+
		`the CA in /etc/chorad/cluster.\n.*`+acting+`the backup location.\n.*`+acting+`the data directory /var/lib/chorad.\n`)
}
