package standing

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"chorad.tests/api/harness"
)

// Two emptied members record each other's new directory IDs, but elect no leader. One gets its
// data back. The IDs of the other stand for no data, so they must not count as another history.
func TestSecondFoundingWithDamagedWALRejoins(t *testing.T) {
	t.Parallel()
	cluster := harness.StartCluster(t, harness.Options{Args: []string{"--auto-rejoin"}}, "", "", "")
	s, other := cluster.Members[0], cluster.Members[1]
	for _, m := range cluster.Members {
		put(t, m, "before")
	}
	cluster.Kill()
	harness.Must(t, os.RemoveAll(s.DataDir))
	aside := filepath.Join(harness.TempDir(t), "data")
	harness.Must(t, os.Rename(other.DataDir, aside))
	for _, m := range cluster.Members[:2] {
		m.AddArgs("--election-timeout=50000", "--initial-election-tick-advance=false")
		harness.Must(t, m.Launch())
		m.SetArgs("--auto-rejoin")
	}
	twoEntries := regexp.MustCompile(`( [0-9a-f]+=[0-9a-f]+){2}`)
	harness.Await(t, "the other directory ID", func() bool {
		text, err := os.ReadFile(filepath.Join(defaultWAL(s), "identity"))
		return err == nil && twoEntries.Match(text)
	})
	cluster.Kill()
	harness.Must(t, os.RemoveAll(other.DataDir))
	harness.Must(t, os.Rename(aside, other.DataDir))

	segments, err := filepath.Glob(filepath.Join(defaultWAL(s), "*.wal"))
	harness.Must(t, err)
	segment, err := os.OpenFile(segments[0], os.O_WRONLY, 0)
	harness.Must(t, err)
	_, err = segment.WriteAt([]byte("damage"), 32)
	harness.Must(t, err)
	harness.Must(t, segment.Close())

	harness.Must(t, cluster.Run())
	requireKey(t, s, "before")
}
