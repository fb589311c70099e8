// Package hostsetup tests the settings, checks and resumption of `cluster init` and `join`.
package hostsetup

import (
	"bytes"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"chorad.tests/api/harness"
)

func settingsFile(h *harness.ManagedHost) string { return filepath.Join(h.Dir, "chorad.env") }

// requireVariables reads the settings file with sh. An empty value means "not set".
func requireVariables(h *harness.ManagedHost, want map[string]string) {
	h.T.Helper()
	for name, value := range want {
		got := harness.Command(h.T, harness.Patience(), "", nil, "env", "-u", name, "sh", "-ec",
			`. "$0"; printf %s "$`+name+`"`, settingsFile(h))
		if got.Code != 0 || got.Stdout != value {
			h.T.Errorf("%s: %s is %q, want %q\n%s", h.Name, name, got.Stdout, value, got.Stderr)
		}
	}
}

func TestInitRefusesBadSettings(t *testing.T) {
	t.Parallel()
	h := harness.NewManagedHost(t, "m1")
	busy, err := net.Listen("tcp", "127.0.0.1:0")
	harness.Must(t, err)
	defer busy.Close()
	for flags, want := range map[string]string{
		"--quota-backend-bytes 8G":                             "Write 8GiB for powers of 1024",
		"--quota-backend-byte 1":                               "Did you mean --quota-backend-bytes",
		"--heartbeat-interval 500":                             "5 times",
		"--peer-cert-file /a":                                  "its own certificates",
		"--initial-cluster a=http://a:1":                       "not accepted",
		"--backup-url /mnt/a":                                  "file:///absolute/directory",
		"--backup-url file:///a\nETCD_NAME=b":                  "line break",
		"--config-file /a":                                     "not accepted",
		"--wal-dir wal":                                        "absolute path",
		"--auth-token jwt,priv-key=/missing":                   "needs the file /missing",
		"--client-crl-file /etc/passwd":                        "--client-crl-file: ",
		"--experimental-compact-hash-check-enabled":            "--feature-gates",
		"--auto-compaction-mode revision":                      "number of revisions",
		"--listen-console-urls http://" + busy.Addr().String(): "is in use",
	} {
		r := h.Try("", append([]string{"init", "--name", "m1"}, strings.Split(flags, " ")...)...)
		if r.Code == 0 || !strings.Contains(r.Stderr, want) {
			t.Errorf("%q: want %q, got exit code %d\n%s", flags, want, r.Code, r.Stderr)
		}
		if _, err := os.Stat(h.Dir); err == nil {
			t.Fatalf("%q created %s", flags, h.Dir)
		}
	}
}

// Each round leaves the files that an earlier interruption would have left.
func TestInitResumes(t *testing.T) {
	t.Parallel()
	h := harness.NewManagedHost(t, "m1")
	init := []string{"init", "--name", "m1", "--max-txn-ops", "200"}
	interrupt := func() { harness.WriteFile(t, h.File("init-unfinished"), "", 0o600) }
	h.Run(init...)
	var missing []string
	for _, names := range [][]string{
		{}, {"../chorad.env"}, {"../etcdctl.env", "pending", "peer.pem"},
		{"peer.key", "admin.pem", "admin.key", "server.pem", "server.key"},
		{"host.json", "peer-ca.pem"}, {"peer-ca.key", "ca.pem", "ca.key", "init-unfinished"},
	} {
		interrupt()
		missing = append(missing, names...)
		for _, name := range missing {
			harness.Must(t, os.Remove(h.File(name)))
		}
		h.Run(init...)
	}
	h.FinishSetup()
	interrupt()
	ca := h.Read("ca.pem")
	h.Fails("began with --name m1", "init", "--name", "m2")
	h.Fails("change ETCD_MAX_TXN_OPS in", "init", "--name", "m1", "--max-txn-ops", "300")
	h.Run(init...)
	if !bytes.Equal(ca, h.Read("ca.pem")) {
		t.Error("the CA was replaced")
	}
	harness.Must(t, harness.ManagedPut(h.Client(h), "key"))
	h.Fails("already exists", init...)
}

// The settings file must stay readable for a release that refuses units.
func TestSizesAreWrittenAsNumbers(t *testing.T) {
	t.Parallel()
	m1 := harness.NewManagedHost(t, "m1")
	m1.Run("init", "--name", "m1", "--quota-backend-bytes", "8GiB", "--bootstrap-defrag-threshold-megabytes=1GiB")
	requireVariables(m1, map[string]string{"ETCD_QUOTA_BACKEND_BYTES": "8589934592",
		"ETCD_BOOTSTRAP_DEFRAG_THRESHOLD_MEGABYTES": "1024"})

	// A resumed command compares the sizes, and not their spelling.
	text, err := os.ReadFile(settingsFile(m1))
	harness.Must(t, err)
	harness.WriteFile(t, settingsFile(m1), strings.Replace(string(text), "8589934592", "8192MiB", 1), 0o600)
	harness.WriteFile(t, m1.File("init-unfinished"), "", 0o600)
	m1.Fails("change ETCD_QUOTA_BACKEND_BYTES in", "init", "--name", "m1", "--quota-backend-bytes=8GB")
	m1.Run("init", "--name", "m1", "--quota-backend-bytes=8GiB")
	m1.FinishSetup()

	m2 := harness.NewManagedHost(t, "m2")
	m2.Run("join", m1.Invite("m2"), "--max-request-bytes=2MB")
	requireVariables(m2, map[string]string{"ETCD_QUOTA_BACKEND_BYTES": "8589934592", "ETCD_MAX_REQUEST_BYTES": "2000000"})
}

func TestInitRefusesLeftovers(t *testing.T) {
	t.Parallel()
	base := harness.Memory(t)
	url := "--backup-url=file://" + base + "/backup"
	backUpNow(harness.StartManaged(t, 1, url, "--wal-dir", base+"/wal")[0])
	h := harness.NewManagedHost(t, "m1")
	h.Fails("and "+base+"/wal", "init", "--name", "m1", "--wal-dir", base+"/wal")
	h.Try("", "init", "--name", "m1", url).Expect(t, 1, "--skip-backup-check.*another cluster.*--from")
	h.Run("init", "--name", "m1", url, "--skip-backup-check")
}

func TestConsoleAndDirectories(t *testing.T) {
	t.Parallel()
	base, console := harness.Memory(t), harness.FreeAddress(t)
	h := harness.NewManagedHost(t, "m1")
	out := h.Run("init", "--name", "m1", "--data-dir", base+"/a/data", "--wal-dir", base+"/wal",
		"--listen-console-urls", "http://"+console, "--console-read-only")
	if !strings.Contains(out, "etcdctl user passwd root") {
		t.Errorf("init does not explain the console's login:\n%s", out)
	}
	h.FinishSetup()
	h.AwaitLog(console)
	for _, path := range []string{"/a/data/member/kv", "/wal/identity"} {
		_, err := os.Stat(base + path)
		harness.Must(t, err)
	}
	m2 := harness.NewManagedHost(t, "m2")
	out = m2.Run("join", h.Invite("m2"))
	if !regexp.MustCompile(`(?s)Not copied:.*--wal-dir.*--listen-console-urls`).MatchString(out) {
		t.Errorf("join does not name the host's own settings:\n%s", out)
	}
	requireVariables(m2, map[string]string{"ETCD_WAL_DIR": "", "ETCD_CONSOLE_READ_ONLY": "true",
		"ETCD_DATA_DIR": m2.Dir + "/data"})
}
