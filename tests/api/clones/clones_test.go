// Package clones tests two processes that have the same member ID.
package clones

import (
	"fmt"
	"strings"
	"testing"

	"chorad.tests/api/harness"
)

func TestCloneOfLeaderWithSameSettings(t *testing.T) {
	t.Parallel()
	c := harness.StartCluster(t, harness.Options{Args: []string{"--auto-rejoin"}}, "", "", "")
	original := leaderOf(t, c)
	id := status(original).Header.ID
	clone := copyOf(t, original, "--auto-rejoin",
		"--initial-advertise-peer-urls", original.PeerURL, "--initial-cluster", c.Initial())
	harness.Must(t, clone.Launch())
	clone.AwaitLog(t, copyLog)
	requireShutOut(t, clone, original, "beside the original")

	original.Kill()
	requireShutOut(t, clone, c.Others(original)[0], "without the original")
	original.Restart(t)
	if got := status(original).Header.ID; got != id {
		t.Errorf("the original's ID has changed from %x to %x", id, got)
	}
}

// etcd accepts any process, so the clone has to find the original itself.
func TestCloneAmongEtcdMembers(t *testing.T) {
	t.Parallel()
	etcd := harness.Tool(t, "etcd")
	original := harness.StartCluster(t, harness.Options{}, "", etcd, etcd).Members[0]
	clone := copyOf(t, original)
	harness.Must(t, clone.Launch())
	clone.AwaitLog(t, copyLog)
	requireShutOut(t, clone, original, "beside the original")
}

// The clone cannot reach the original, so the peers have to refuse it.
func TestPeersRefuseClone(t *testing.T) {
	t.Parallel()
	c := harness.StartCluster(t, harness.Options{}, "", "", "")
	original := c.Others(leaderOf(t, c))[0]
	original.RestartWithoutHairpin(status(original).Header.ID)
	clone := copyOf(t, original)
	harness.Must(t, clone.Launch())
	clone.AwaitLog(t, copyLog)
	requireShutOut(t, clone, original, "beside the original")
}

// Each member suspects that it is a forced copy, and only a peer can release it.
func TestLeftoverForceOnAllMembersWithoutHairpin(t *testing.T) {
	t.Parallel()
	c := harness.StartCluster(t, harness.Options{}, "", "", "")
	for _, s := range c.Members {
		put(t, s, "before the flag")
		s.AddArgs("--force-new-cluster")
		s.RestartWithoutHairpin(status(s).Header.ID)
		put(t, s, "with the flag")
	}
	c.Kill()
	for _, s := range c.Members {
		harness.Must(t, s.Launch())
	}
	for _, s := range c.Members {
		put(t, s, "after the restart")
	}
}

// While the original is down, a clone looks like a member that has moved, and works as one.
func TestOriginalReturns(t *testing.T) {
	t.Parallel()
	for _, cloneRuns := range []bool{true, false} {
		t.Run(fmt.Sprintf("CloneRuns=%v", cloneRuns), func(t *testing.T) {
			t.Parallel()
			c := harness.StartCluster(t, harness.Options{}, "", "", "")
			original := c.Others(leaderOf(t, c))[0]
			original.Kill()
			clone := harness.New(t, harness.Options{Name: original.Name})
			harness.Run(t, "cp", "-a", original.DataDir, clone.DataDir).Expect(t, 0, "")
			clone.Restart(t)
			put(t, clone, "through the clone")
			if !cloneRuns {
				clone.Kill()
			}
			original.Restart(t)
			if cloneRuns {
				clone.AwaitLog(t, copyLog)
				requireShutOut(t, clone, original, "beside the original")
			}
			original.Kill()
			original.Restart(t)
			put(t, original, "after a restart")
		})
	}
}

// The leader forgets only what the clone has acknowledged.
func TestRollbackAfterCloneIsStopped(t *testing.T) {
	t.Parallel()
	c := harness.StartCluster(t, harness.Options{}, "", "", "")
	leader := leaderOf(t, c)
	original, other := c.Others(leader)[0], c.Others(leader)[1]
	old := copyOf(t, original)
	// Without the other follower, the write needs the original's acknowledgement.
	other.Kill()
	term := status(leader).RaftTerm
	put(t, original, "not in the old copy")
	other.Restart(t)
	original.Kill()
	clone := harness.New(t, harness.Options{Name: original.Name, DataDir: original.DataDir})
	clone.Restart(t)
	put(t, clone, "through the clone")
	clone.Kill()

	original.DataDir = old.DataDir
	harness.Must(t, original.Launch())
	// A leader of a later term has seen no acknowledgement, and cannot find the loss.
	harness.Await(t, "the rolled-back member to stop", func() bool {
		return strings.Contains(original.Log(), lostLog) || status(leader).RaftTerm > term
	})
}

// An operator tries chorad on a copy of a running etcd member's directory.
func TestCloneOfEtcdMember(t *testing.T) {
	t.Parallel()
	original := harness.StartCluster(t, harness.Options{}, harness.Tool(t, "etcd"), "", "").Members[0]
	clone := copyOf(t, original)
	harness.Must(t, clone.Launch())
	clone.AwaitLog(t, copyLog)
	requireShutOut(t, clone, original, "beside the original")
}
