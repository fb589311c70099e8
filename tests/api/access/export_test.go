package access

import (
	"syscall"
	"testing"

	"chorad.tests/api/harness"
)

func TestExportNamesWhatEtcdIgnores(t *testing.T) {
	t.Parallel()
	p := startPlain(t)
	p.chorad("app", "revoke", "app").Expect(t, 0, "")
	p.chorad("space", "limit", "/app/", "1MiB").Expect(t, 0, "")
	_, err := p.Stop(syscall.SIGTERM, harness.Patience())
	harness.Must(t, err)
	harness.RunChorad(t, "export", "--data-dir", p.DataDir, "--to", harness.TempDir(t)).Expect(t, 0,
		`(?s)revoked certificates of these users: app\..*does not enforce the limits`)
}
