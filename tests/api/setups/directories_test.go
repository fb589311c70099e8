package setups

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"chorad.tests/api/harness"
)

// asOwner makes a command obey the permissions of its own files, also as root.
func asOwner(command ...string) []string {
	if os.Geteuid() != 0 {
		return slices.Concat([]string{"env"}, command)
	}
	return slices.Concat([]string{"setpriv", "--bounding-set=-dac_override,-dac_read_search"}, command)
}

func TestUnlistableParent(t *testing.T) {
	t.Parallel()
	parent := filepath.Join(harness.TempDir(t), "parent")
	harness.Must(t, os.Mkdir(parent, 0o311))
	t.Cleanup(func() { _ = os.Chmod(parent, 0o700) })
	in := func(name string) string { return filepath.Join(parent, name) }
	chorad := func(args ...string) {
		t.Helper()
		words := asOwner(append([]string{harness.Chorad(t)}, args...)...)
		harness.Run(t, words[0], words[1:]...).Expect(t, 0, "")
	}

	s := harness.Start(t, harness.Options{Wrap: asOwner(), DataDir: in("data"),
		Args: []string{"--wal-dir", in("wal"), "--backup-url", "file://" + in("backup")}})
	s.Etcdctl("put", "key", "kept").Expect(t, 0, "OK")
	s.Etcdctl("snapshot", "save", in("snapshot")).Expect(t, 0, "")
	chorad("backup", "now", "--endpoints", s.ClientURL)
	s.Shutdown(t)
	chorad("check", "--data-dir", in("data"), "--wal-dir", in("wal"))
	chorad("export", "--data-dir", in("data"), "--wal-dir", in("wal"), "--to", in("exported"))
	chorad("certs", "--out", in("certs"))
	chorad("backup", "restore", "--backup-url", "file://"+in("backup"), "--data-dir", in("from-backup"))
	chorad("snapshot", "restore", in("snapshot"), "--data-dir", in("restored"), "--wal-dir", in("restored-wal"))

	harness.Must(t, os.Chmod(parent, 0o111))
	restored := harness.Start(t, harness.Options{Wrap: asOwner(), DataDir: in("restored"),
		Args: []string{"--wal-dir", in("restored-wal")}})
	restored.Etcdctl("get", "key").Expect(t, 0, "kept")
}

// The new directory's name must still become durable.
func TestUnlistableParentIsSynced(t *testing.T) {
	t.Parallel()
	dir := harness.TempDir(t)
	parent := filepath.Join(dir, "parent")
	harness.Must(t, os.Mkdir(parent, 0o311))
	t.Cleanup(func() { _ = os.Chmod(parent, 0o700) })
	s := harness.New(t, harness.Options{DataDir: filepath.Join(parent, "data")})
	words := asOwner(append([]string{s.Binary}, s.Flags()...)...)
	harness.Command(t, harness.Patience(), "", nil, "strace", append([]string{"-f", "-o", filepath.Join(dir, "trace"),
		"-e", "trace=syncfs", "-e", "inject=syncfs:error=EIO"}, words...)...).Expect(t, 1, "syncfs .*Input/output error")
}
