package waits

import (
	"os"
	"path/filepath"
	"testing"

	"chorad.tests/api/harness"
)

func TestRecoveryOfCopyExitsBesideOriginal(t *testing.T) {
	t.Parallel()
	cluster := startThree(t)
	original := cluster.Members[0]
	put(t, original, "production")
	stop(t, original)
	copied := harness.New(t, harness.Options{Args: fast})
	harness.Must(t, os.CopyFS(filepath.Join(copied.DataDir, "member"), os.DirFS(filepath.Join(original.DataDir, "member"))))
	launch(t, original)
	requireKey(t, original, "production")

	recoverDirectory(t, copied)
	for range 2 {
		launch(t, copied)
		awaitExit(t, copied, "a quorum of the old members is serving")
	}
	put(t, original, "continued")

	// The plan is still pending.
	cluster.Kill()
	launch(t, copied)
	requireKey(t, copied, "production")
}

// takeOverStale lets the first member continue alone, without the key "missed". It returns
// the two others, which have learned of their removal and have exited. All are stopped.
func takeOverStale(t *testing.T, instruct func(*harness.Server)) []*harness.Server {
	t.Helper()
	cluster := startThree(t)
	stale, others := cluster.Members[0], cluster.Members[1:]
	for _, s := range cluster.Members {
		harness.Await(t, "the history is saved", func() bool {
			return harness.Run(t, "grep", "-q", "history=[1-9a-f]", filepath.Join(s.DataDir, "member/wal/identity")).Code == 0
		})
	}
	stop(t, stale)
	put(t, others[0], "missed")
	cluster.Kill()
	instruct(stale)
	launch(t, stale)
	put(t, stale, "alone")
	for _, s := range others {
		launch(t, s)
		awaitExit(t, s, "removed from the cluster")
	}
	stale.Kill()
	return others
}

func TestMajorityOutlivesMistakenForce(t *testing.T) {
	t.Parallel()
	others := takeOverStale(t, func(s *harness.Server) { s.AddArgs("--force-new-cluster") })
	launch(t, others...)
	requireKey(t, others[0], "missed")
}

func TestRecoveryFencesOldMajority(t *testing.T) {
	t.Parallel()
	others := takeOverStale(t, func(s *harness.Server) { recoverDirectory(t, s) })
	launch(t, others...)
	for _, s := range others {
		awaitExit(t, s, "removed from the cluster")
	}
}

func TestNewTokenReplacesClusterInPlace(t *testing.T) {
	t.Parallel()
	cluster := startThree(t)
	put(t, cluster.Members[0], "old")
	for _, s := range cluster.Members {
		empty(t, s)
		s.AddArgs("--initial-cluster-token=new")
		launch(t, s)
		if s != cluster.Members[2] {
			awaitLog(t, s, "another cluster lists this member's peer URL")
		}
	}
	for _, s := range cluster.Members {
		if has(t, s, "old") {
			t.Errorf("%s has a key of the old cluster", s.Name)
		}
	}
}
