package waits

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"chorad.tests/api/harness"
)

// copyStopped stops the member, and returns a server with a copy of its data and other ports.
func copyStopped(t *testing.T, original *harness.Server, options harness.Options) *harness.Server {
	t.Helper()
	original.Shutdown(t)
	copied := harness.New(t, options)
	harness.Must(t, os.CopyFS(filepath.Join(copied.DataDir, "member"), os.DirFS(filepath.Join(original.DataDir, "member"))))
	return copied
}

func TestForcedCopyLeavesOriginalClusterAlone(t *testing.T) {
	t.Parallel()
	cluster := startThree(t)
	original, other := cluster.Members[0], cluster.Members[1]
	put(t, original, "production")
	sameURL := copyStopped(t, original, harness.Options{Args: slices.Concat(fast,
		[]string{"--force-new-cluster", "--initial-advertise-peer-urls", original.PeerURL})})
	put(t, other, "the others have a quorum")
	for attempt := range 3 {
		if attempt == 2 {
			sameURL.AddArgs("--force-new-cluster=false")
		}
		logged := strings.Count(sameURL.Log(), "treated as a copy")
		launch(t, sameURL)
		harness.Await(t, "the copy is refused", func() bool { return strings.Count(sameURL.Log(), "treated as a copy") > logged })
		sameURL.Kill()
	}

	launch(t, original)
	requireKey(t, original, "production")
	ownURL := copyStopped(t, original, underClusterStart("--force-new-cluster"))
	launch(t, ownURL)
	put(t, ownURL, "rehearsal")
	if has(t, other, "rehearsal") {
		t.Fatal("a write to the copy has reached the original cluster")
	}

	// The copy's registered peer URL is still the original's.
	launch(t, original)
	requireKey(t, original, "production")
	addLearner(t, ownURL, harness.New(t, harness.Options{}))
	ownURL.Kill()
	launch(t, ownURL)
	put(t, ownURL, "with a learner")
}

func identityHas(t *testing.T, s *harness.Server, pattern string) bool {
	t.Helper()
	return harness.Run(t, "grep", "-q", pattern, filepath.Join(s.DataDir, "member/wal/identity")).Code == 0
}

// restartWithForce leaves a spent --force-new-cluster in the member's settings.
func restartWithForce(t *testing.T, s *harness.Server) {
	t.Helper()
	s.Shutdown(t)
	s.AddArgs("--force-new-cluster")
	launch(t, s)
	put(t, s, "restarted")
	harness.Await(t, "the member is confirmed", func() bool { return !identityHas(t, s, "maybe-copy") })
}

func TestCopyWithSpentForceIsRefused(t *testing.T) {
	t.Parallel()
	cluster := startThree(t)
	original := cluster.Members[0]
	put(t, original, "production")
	restartWithForce(t, original)
	for _, args := range [][]string{nil, {"--initial-advertise-peer-urls", original.PeerURL}} {
		copied := copyStopped(t, original, harness.Options{Args: slices.Concat(fast, args, []string{"--force-new-cluster"})})
		launch(t, copied)
		copied.AwaitLog(t, "treated as a copy")
		copied.Kill()
		launch(t, original)
		requireKey(t, original, "production")
	}
}

func TestSoleMemberWithSpentForceMayMove(t *testing.T) {
	t.Parallel()
	original := harness.New(t, harness.Options{Args: slices.Concat(fast, []string{"--force-new-cluster"})})
	launch(t, original)
	put(t, original, "founded")
	restartWithForce(t, original)
	moved := copyStopped(t, original, harness.Options{Args: slices.Concat(fast, []string{"--force-new-cluster"})})
	launch(t, moved)
	addLearner(t, moved, harness.New(t, harness.Options{}))
	moved.Kill()
	launch(t, moved)
	put(t, moved, "with a learner")
}

func TestRecoveryOfCopyExitsBesideOriginal(t *testing.T) {
	t.Parallel()
	cluster := startThree(t)
	original := cluster.Members[0]
	put(t, original, "production")
	copied := copyStopped(t, original, harness.Options{Args: fast})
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
		harness.Await(t, "the history is saved", func() bool { return identityHas(t, s, "history=[1-9a-f]") })
	}
	stale.Shutdown(t)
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
			s.AwaitLog(t, "another cluster lists this member's peer URL")
		}
	}
	for _, s := range cluster.Members {
		if has(t, s, "old") {
			t.Errorf("%s has a key of the old cluster", s.Name)
		}
	}
}
