package salvage

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"chorad.tests/api/harness"
)

func TestEtcdDatabaseIsMissing(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Options{})
	s.Shutdown(t)
	snap := filepath.Join(s.DataDir, "member/snap")
	if text := string(read(t, snap+"/README")); !strings.Contains(text, command) {
		t.Fatalf("the README does not name the command: %s", text)
	}
	restore(t, snap+"/db", harness.New(t, harness.Options{})).Expect(t, 1, command)
	chorad(t, "snapshot", "status", snap+"/db").Expect(t, 1, command)
	chorad(t, "hashkv", snap+"/db").Expect(t, 1, command)

	t.Log("the only member starts without the directory, and if it cannot write the README")
	harness.Must(t, os.RemoveAll(snap))
	s.Restart(t)
	s.AwaitLog(t, "member/snap has been removed")
	s.Shutdown(t)
	harness.Must(t, os.Remove(snap+"/README"))
	harness.WriteFile(t, snap+"/README.tmp/file", "", 0o600)
	s.Restart(t)
	s.AwaitLog(t, "failed to write member/snap/README")
}

func TestSnapDirRemoved(t *testing.T) {
	t.Parallel()
	s := harness.StartCluster(t, harness.Options{}, "", "", "").Members[0]
	fill(t, s, 0, 5, 100)
	s.Shutdown(t)
	snap := filepath.Join(s.DataDir, "member/snap")
	harness.Must(t, os.RemoveAll(snap))
	for range 2 {
		requireNoStart(t, s, "etcdctl member remove")
	}
	harness.Must(t, os.Mkdir(snap, 0o700))
	s.Restart(t)
	s.Shutdown(t)

	t.Log("a copy of an earlier release's directory may lack the empty member/snap")
	harness.Must(t, os.RemoveAll(snap))
	harness.Must(t, os.Remove(filepath.Join(s.DataDir, "member/kv/has-snap")))
	s.Restart(t)
	requireKeys(t, s, 5, 6)
}

func TestNewerDatabaseInSnapDir(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Options{})
	fill(t, s, 0, 5, 100)
	s.Shutdown(t)
	old := harness.TempDir(t)
	harness.WriteFile(t, filepath.Join(old, database), string(read(t, filepath.Join(s.DataDir, database))), 0o600)
	s.Restart(t)
	fill(t, s, 5, 20, 100)
	image := filepath.Join(harness.TempDir(t), "image")
	s.Etcdctl("snapshot", "save", image).Expect(t, 0, "")

	for name, remedy := range map[string]string{"0000000000000019.snap.db": "finish the installation", "db": "catch up"} {
		path := harness.WriteFile(t, filepath.Join(old, "member/snap", name), string(read(t, image)), 0o600)
		advice := "Start the member to " + remedy + ".*" + command + " " + path
		to := harness.New(t, harness.Options{})
		restore(t, old, to).Expect(t, 1, advice)
		chorad(t, "hashkv", old).Expect(t, 0, advice)
		chorad(t, "hashkv", old+"/member").Expect(t, 0, advice)
		if out := chorad(t, "check", "--data-dir", old).Expect(t, 3, advice); strings.Contains(out, "is intact") {
			t.Fatalf("check recommends the older database: %s", out)
		}
		restore(t, filepath.Join(old, database), to).Expect(t, 0, advice)
		restore(t, path, harness.New(t, harness.Options{})).Expect(t, 0, "")
		harness.Must(t, os.Remove(path))
	}
}
