package standing

import (
	"os"
	"path/filepath"
	"testing"

	"chorad.tests/api/harness"
)

func defaultWAL(s *harness.Server) string { return filepath.Join(s.DataDir, "member/wal") }

// transferSegments runs mv or cp on the *.wal files, which are all that etcd needs. It returns
// their new directory.
func transferSegments(t *testing.T, command, from string) string {
	t.Helper()
	to := harness.TempDir(t)
	segments, err := filepath.Glob(filepath.Join(from, "*.wal"))
	harness.Must(t, err)
	harness.Run(t, command, append(segments, to)...).Expect(t, 0, "")
	return to
}

// In a cluster of two, each write shows that the moved member takes part.
func TestMovedWALSegmentsKeepTheMember(t *testing.T) {
	t.Parallel()
	cluster := harness.StartCluster(t, harness.Options{}, "", "")
	s := cluster.Members[0]
	put(t, s, "before")
	wal := defaultWAL(s)
	for _, move := range []string{"first move", "second move"} {
		s.Shutdown(t)
		old := wal
		wal = transferSegments(t, "mv", old)
		harness.Must(t, os.RemoveAll(old))
		s.SetArgs("--wal-dir", wal)
		harness.Must(t, s.Run())
		put(t, s, move)
		requireKey(t, s, "before")
	}
}

func TestMovedWALSegmentsWithLostStore(t *testing.T) {
	t.Parallel()
	cluster := harness.StartCluster(t, harness.Options{}, "", "", "")
	s := cluster.Members[0]
	put(t, s, "before")
	s.Shutdown(t)
	s.SetArgs("--wal-dir", transferSegments(t, "mv", defaultWAL(s)))
	harness.Must(t, os.RemoveAll(filepath.Join(s.DataDir, "member/kv")))
	harness.Must(t, s.Run())
	requireKey(t, s, "before")
}

func TestOutdatedWALSegmentsGetNoIdentity(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Options{})
	s.Shutdown(t)
	outdated := transferSegments(t, "cp", defaultWAL(s))
	harness.Must(t, s.Run())
	put(t, s, "later")
	s.Shutdown(t)

	harness.Run(t, s.Binary, append(s.Flags(), "--wal-dir", outdated)...).Expect(t, 1, "has lost entries")
	if _, err := os.Stat(filepath.Join(outdated, "identity")); !os.IsNotExist(err) {
		t.Fatalf("the outdated WAL has an identity file: %v", err)
	}
	harness.Must(t, s.Run())
	requireKey(t, s, "later")
}
