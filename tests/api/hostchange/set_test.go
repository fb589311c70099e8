// Package hostchange checks `chorad cluster set` and `rotate-ca` on hosts without systemd,
// and the restart of a sole member with a stand-in for it. The manual's pages restart three members.
package hostchange

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"chorad.tests/api/harness"
)

func settingsPath(h *harness.ManagedHost) string { return filepath.Join(h.Dir, "chorad.env") }

func settings(h *harness.ManagedHost) string {
	h.T.Helper()
	data, err := os.ReadFile(settingsPath(h))
	harness.Must(h.T, err)
	return string(data)
}

func TestSetRefusesBadSettings(t *testing.T) {
	t.Parallel()
	h := harness.NewManagedHost(t, "m1")
	h.Fails("would refuse ordinary writes", "init", "--name", "m1", "--max-request-bytes=32")
	h.Run("init", "--name", "m1")
	before := settings(h)
	for _, c := range []struct {
		arg  string
		code int
		want string
	}{
		{"--timeout=1m", 128, "requires a setting"},
		{"quota-backend-byte=1", 128, "Did you mean quota-backend-bytes"},
		{"quota-backend-bytes", 128, "needs a value"},
		{"data-dir=/srv/other", 128, "without its data"},
		{"--name=m2", 128, "does not change --name"},
		{"force-new-cluster=true", 128, "only for creating"},
		{"client-cert-auth=false", 128, "its own certificates"},
		{"log-level=info\nETCD_NAME=x", 128, "line break"},
		{"auto-compaction-mode=revision", 128, "number of revisions"},
		{"quota-backend-bytes=8G", 1, "nothing was changed.*8G"},
		{"auto-defrag=yes", 1, "nothing was changed.*yes.*auto-defrag"},
		{"backup-url=https://s3.example.com/bucket", 1, "must begin with file:// or s3://"},
		{"backup-retention=30", 1, "nothing was changed.*backup-retention"},
		{"max-txn-ops=0", 1, "would refuse ordinary transactions.*--force"},
		{"heartbeat-interval=900", 1, "election-timeout"},
		{"client-crl-file=/no/such/list", 1, "needs the file /no/such/list"},
		{"listen-metrics-urls=http://192.0.2.1:2381", 1, "does not have the address"},
		{"auth-token=jwk", 1, "unknown token type"},
		{"backup-url=file:///proc/backup", 1, "cannot use --backup-url"},
		{"backup-url=file://" + harness.TempDir(t) + "/unmounted", 1, "unmounted is gone: mount it"},
	} {
		h.Try("", "set", c.arg).Expect(t, c.code, c.want)
		if after := settings(h); after != before {
			t.Fatalf("%q has changed the settings:\n%s", c.arg, after)
		}
	}
}

func TestSetEditsOnlyItsLines(t *testing.T) {
	t.Parallel()
	h := harness.NewManagedHost(t, "m1")
	h.Run("init", "--name", "m1")
	base := settings(h)
	harness.WriteFile(t, settingsPath(h), base+"ETCD_MAX_TXN_OPS=many\n# ETCD_MAX_TXN_OPS=1\n"+
		"ETCD_LOG_LEVEL=warn\nexport ETCD_MAX_TXN_OPS=more\nAWS_REGION=x", 0o640)
	harness.Must(t, os.Chmod(settingsPath(h), 0o640))

	// A mistake elsewhere in the file would stop the member too, and the command can correct it.
	h.Fails("more", "set", "quota-backend-bytes=8GiB")
	h.Try("", "set", "ETCD_MAX_TXN_OPS=256", "log-level=", "--quota-backend-bytes", "8GiB").
		Expect(t, 0, `log-level from warn to the default, which is info`)
	want := base + "ETCD_MAX_TXN_OPS=256\n# ETCD_MAX_TXN_OPS=1\nAWS_REGION=x\nETCD_QUOTA_BACKEND_BYTES=8589934592\n"
	if got := settings(h); got != want {
		t.Fatalf("got:\n%s\nwant:\n%s", got, want)
	}
	if info, err := os.Stat(settingsPath(h)); err != nil || info.Mode().Perm() != 0o640 {
		t.Fatal("the mode has changed: ", info.Mode(), err)
	}

	harness.WriteFile(t, settingsPath(h), base+"NOTE='open\n", 0o640)
	h.Fails("open quote", "set", "max-txn-ops=256")
}

func TestSetNamesAnAlarm(t *testing.T) {
	t.Parallel()
	h := harness.StartManaged(t, 1)[0]
	h.Fails("would soon stop all writes", "set", "quota-backend-bytes=1")
	h.Run("set", "quota-backend-bytes=1", "--force")
	h.Try("", "set", "max-wals=7").Expect(t, 0, "Warning: --quota-backend-bytes=1 would")
	h.Restart()
	harness.Await(t, "the alarm", func() bool {
		h.Etcdctl("put", "/a", "")
		return strings.Contains(h.Etcdctl("alarm", "list").Stdout, "NOSPACE")
	})
	h.Try("", "set", "quota-backend-bytes=1GiB").Expect(t, 0, "An alarm is active")
}

func TestSetNamesTheHostsThatDiffer(t *testing.T) {
	t.Parallel()
	hosts := harness.StartManaged(t, 3)
	m1, m2, m3 := hosts[0], hosts[1], hosts[2]
	args := []string{"set", "quota-backend-bytes=8GiB", "max-wals=7"}

	// The second run finds the settings saved, but not in effect.
	for range 2 {
		m1.Try("", args...).Expect(t, 0, "(?s)Restart the member.*m2 still differs in quota-backend-bytes, max-wals.*m3 still")
	}
	m1.Restart()
	harness.Await(t, "m1 runs with the settings", func() bool {
		return strings.Contains(m1.Run(args...), "m1 already runs with these settings")
	})
	// Neither the spelling nor an explicit default is a difference.
	m1.Try("", "set", "max-txn-ops=128", "auto-compaction-retention=60m").Expect(t, 0, "No other host differs")
	m3.Member.Kill()
	harness.Await(t, "m2 compares the hosts", func() bool {
		r := m2.Try("", args...)
		return strings.Contains(r.Stdout, "m3 may differ") && !strings.Contains(r.Stdout, "m1 ") &&
			strings.Contains(r.Stderr, "would leave 1 of 3 voters, which is no quorum. Start m3 first")
	})

	// The host of a stopped member can change the cluster, but cannot admit a host.
	m3.Fails("on another member's host", "invite", "m4")
	m3.Try("", "remove", "m3").Expect(t, 0, "Removed m3")
}
