package hostsetup

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"chorad.tests/api/harness"
)

func TestAuditLogIsOnByDefault(t *testing.T) {
	t.Parallel()
	m1 := harness.StartManaged(t, 1, "--audit-log-size=2MB")[0]
	m2 := harness.NewManagedHost(t, "m2")
	data := harness.Memory(t)
	if out := m2.Run("join", m1.Invite("m2"), "--data-dir", data); strings.Contains(out, "Not copied") {
		t.Errorf("join reports a default as a setting of the other host:\n%s", out)
	}
	requireVariables(m1, map[string]string{"ETCD_AUDIT_LOG": filepath.Join(m1.Dir, "data", "audit")})
	requireVariables(m2, map[string]string{"ETCD_AUDIT_LOG": data + "/audit", "ETCD_AUDIT_LOG_SIZE": "2000000"})
	m2.FinishSetup()
	m2.Etcdctl("put", "key", "value").Expect(t, 0, "OK")
	harness.Run(t, m1.Binary, "history", "--dir", m1.Dir, "key").Expect(t, 0, `member:m2\S* +127\.\S+ +put +key`)
}

func TestAuditLogFlag(t *testing.T) {
	t.Parallel()
	m1 := harness.NewManagedHost(t, "m1")
	m1.Fails("--audit-log needs an absolute path", "init", "--name", "m1", "--audit-log=audit")
	for _, flags := range [][]string{{"--audit-log="}, {"--audit-log="}, {}} {
		m1.Run(append([]string{"init", "--name", "m1"}, flags...)...)
		requireVariables(m1, map[string]string{"ETCD_AUDIT_LOG": ""})
		harness.WriteFile(t, m1.File("init-unfinished"), "", 0o600)
	}
	harness.Must(t, os.Remove(m1.File("init-unfinished")))
	m1.FinishSetup()

	// The command creates the directory, and the member knows it among its data.
	m2 := harness.NewManagedHost(t, "m2")
	data := harness.Memory(t)
	m2.Run("join", m1.Invite("m2"), "--data-dir", data, "--audit-log", data+"/changes")
	requireVariables(m2, map[string]string{"ETCD_AUDIT_LOG": data + "/changes"})
	_, err := os.Stat(data + "/changes")
	harness.Must(t, err)
	m2.FinishSetup()
	if strings.Contains(m2.Member.Output(), "found invalid file") {
		t.Error("the member warns about its audit log")
	}
	if _, err := os.Stat(filepath.Join(m1.Dir, "data", "audit")); err == nil {
		t.Error("--audit-log= has not turned the audit log off")
	}
}
