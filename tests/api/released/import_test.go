package released

// Checks that this build continues in a data directory that a release has imported from etcd.

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"chorad.tests/api/harness"
)

// writeStoredImport divides the workload of fixture_test.go between etcd and the release,
// so a second import would lose writes. "fresh" still has etcd's database under its own name,
// and in "aged" the release has renamed it.
func writeStoredImport(t *testing.T, fixture, old string) {
	dir := harness.TempDir(t)
	aged := filepath.Join(dir, "aged")
	s := harness.Start(t, harness.Options{Binary: harness.Tool(t, "etcd"), DataDir: aged, Args: []string{"--bcrypt-cost", "4"}})
	writeFixtureStart(t, harness.NewClient(t, s))
	s.Shutdown(t)
	s.Binary = old
	s.Restart(t)
	writeFixtureEnd(t, harness.NewClient(t, s))
	s.Shutdown(t)
	harness.MustRun(t, "cp", "-a", aged, filepath.Join(dir, "fresh"))
	requireDataFile(t, s, "member/snap/db", "")

	s.Restart(t)
	if !harness.Eventually(3*harness.Patience(), func() bool { return !harness.PathExists(aged + "/member/snap/db") }) {
		t.Fatal("the release has not renamed etcd's database")
	}
	s.Shutdown(t)
	for _, path := range harness.Succeeds(filepath.Glob(dir + "/*/README.chorad")) {
		harness.WriteFile(t, path, strings.ReplaceAll(string(harness.Succeeds(os.ReadFile(path))), aged, "/var/lib/etcd"), 0o600)
	}
	packFixture(t, fixture, dir)
}

func TestReleasedImport(t *testing.T) {
	forEachRelease(t, func(r release) bool { return r.markers }, func(t *testing.T, commit string) {
		fixture := commit + "/imported"
		if *writeReleaseFlag != "" {
			writeStoredImport(t, fixture, harness.Released(t, commit))
			return
		}
		dir := harness.TempDir(t)
		unpackFixture(t, commit, dir)
		unpackFixture(t, fixture, dir)
		expected := strings.Split(string(harness.Succeeds(os.ReadFile(filepath.Join(dir, "expected.txt")))), "\n")
		for _, state := range []string{"fresh", "aged"} {
			t.Run(state, func(t *testing.T) {
				s := harness.Start(t, harness.Options{DataDir: filepath.Join(dir, state)})
				if strings.Contains(s.Log(), "imported the etcd database") {
					t.Error("the member has imported etcd's database again")
				}
				checkReleasedMember(t, s, expected)
			})
		}
	})
}
