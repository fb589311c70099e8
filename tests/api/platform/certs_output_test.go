package platform

import (
	"path/filepath"
	"strings"
	"testing"

	"chorad.tests/api/harness"
)

// TestCertsOutputIsShell pastes the printed settings into a shell.
func TestCertsOutputIsShell(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(harness.TempDir(t), "Ann's $HOME certs")
	r := harness.RunServer(t, nil, "certs", "--out", dir, "--members", "m1")
	settings, _, found := strings.Cut(r.Stdout, "\netcdctl ")
	if r.Code != 0 || !found {
		t.Fatalf("exit code %d:\n%s%s", r.Code, r.Stdout, r.Stderr)
	}
	sh := harness.Command(t, harness.Patience(), "", nil, "bash", "-ec",
		settings+"\ntest -f \"$ETCD_PEER_CERT_FILE\"")
	if sh.Code != 0 {
		t.Errorf("the settings name no file:\n%s\n%s", settings, sh.Stderr)
	}
}
