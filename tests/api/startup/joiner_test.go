package startup

// A member loses data or is damaged in the middle of its rejoin.

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"chorad.tests/api/harness"
)

// The rejoin file is lost with the data directory, and the learner's WAL survives.
func TestStartupPromotesLearnerWithoutRejoinFile(t *testing.T) {
	t.Parallel()
	cluster := clusterWithHistory(t, true, harness.AutoRejoinFlag)
	s := harness.Follower(t, cluster)
	harness.EmptyVolume(t, s)
	// A learner that has acknowledged no entry cannot be promoted.
	harness.CrashAtCall(t, s, "fsync", harness.FirstSegmentOf(s), "FAULTIO_ARM="+filepath.Join(harness.WALDirOf(s), "identity"))
	s.AddArgs(harness.AutoRejoinFlag + "=false")
	harness.LaunchMembers(t, s)
	harness.AwaitLogs(t, "ready to serve client requests", s)
	learner, err := harness.MemberStatus(s)
	if err != nil || !learner.IsLearner {
		t.Fatalf("want a learner: %v, %v", learner, err)
	}

	harness.EmptyMembers(t, s)
	s.AddArgs(harness.AutoRejoinFlag)
	harness.LaunchMembers(t, s)
	harness.RequireVoters(t, cluster, "before")
	harness.RequireMember(t, s, learner.Header.MemberId, true)
}

// Only the joiner's empty WAL survives. Its IDs differ from those that the settings give.
func TestStartupReplacesEmptyWALOfRejoin(t *testing.T) {
	t.Parallel()
	cluster := clusterWithHistory(t, true, harness.AutoRejoinFlag)
	s := harness.Follower(t, cluster)
	id := harness.MemberID(t, s)
	harness.EmptyVolume(t, s)
	harness.CrashAtRename(t, s, "member/rejoin")
	harness.EmptyMembers(t, s)
	// A reachable peer would offer another rejoin, which removes the WAL.
	cluster.Kill()

	s.AddArgs(harness.AutoRejoinFlag + "=false")
	harness.LaunchMembers(t, s)
	harness.RequireStartupFailure(t, s, harness.SeparateWALOf(s)+" holds an interrupted first startup")

	s.AddArgs(harness.AutoRejoinFlag)
	harness.LaunchMembers(t, s)
	harness.AwaitLogs(t, "starting local member", s)
	harness.LaunchMembers(t, cluster.Others(s)...)
	harness.RequireNewID(t, cluster, s, id, "before")
}

// The joiner had received a snapshot, which is all that is left beside its empty store and WAL.
func TestStartupRejoinDiscardsReceivedSnapshot(t *testing.T) {
	t.Parallel()
	cluster := clusterWithHistory(t, true, harness.AutoRejoinFlag)
	s := harness.Follower(t, cluster)
	id := harness.MemberID(t, s)
	harness.EmptyVolume(t, s)
	harness.CrashAtRename(t, s, "member/rejoin")
	snapshot := filepath.Join(s.DataDir, "member/snap/0000000000000064.snap.db")
	harness.Must(t, os.MkdirAll(filepath.Dir(snapshot), 0o700))
	harness.Must(t, os.WriteFile(snapshot, []byte("never read"), 0o600))

	harness.LaunchMembers(t, s)
	harness.RequireNewID(t, cluster, s, id, "before")
	if _, err := os.Stat(snapshot); !os.IsNotExist(err) {
		t.Fatalf("want the snapshot removed, got %v", err)
	}
	if _, err := os.Stat(filepath.Join(s.DataDir, "lost")); !os.IsNotExist(err) {
		t.Fatalf("want nothing in lost/, got %v", err)
	}
}

// The joiner has no history ID yet, and the founder that it replaces has never run.
func TestStartupDamagedJoinerRejoinsAgain(t *testing.T) {
	t.Parallel()
	cluster := harness.NewCluster(t, harness.Options{Args: []string{harness.AutoRejoinFlag}}, harness.ThreeMembers...)
	s := cluster.Members[2]
	others := &harness.Cluster{Members: cluster.Others(s)}
	for _, other := range others.Members {
		harness.Must(t, other.Launch())
	}
	harness.PutOnce(t, others.Members[0], "before")
	harness.AwaitHistory(t, others)

	// With another token, the member cannot take the founder's ID, so it rejoins.
	s.AddArgs("--initial-cluster-token=other")
	harness.Must(t, os.WriteFile(s.LogPath, nil, 0o600))
	harness.CrashAtRename(t, s, "member/wal/identity")
	zeroBytes(t, harness.StoreFileOf(s), 0, 8192)
	harness.LaunchMembers(t, s)
	harness.RequireVoters(t, cluster, "before")
	harness.AwaitLogs(t, harness.RejoinedLog, s)
	harness.RequireDataInLost(t, s)
}

// Alone, an emptied member founds the cluster again. The scrub then finds damage in its new WAL.
func TestStartupRejoinsWithDamagedUnusedWAL(t *testing.T) {
	t.Parallel()
	cluster := clusterWithHistory(t, false, harness.AutoRejoinFlag)
	s := cluster.Members[0]
	id := harness.MemberID(t, s)
	cluster.Kill()
	harness.EmptyVolume(t, s)
	// With another token, as after a restore, no peer reports that the member's ID was replaced.
	s.AddArgs("--initial-cluster-token=other", fastScrubFlag)
	harness.LaunchMembers(t, s)
	// The member's first writes can rewrite the damaged block, so the flip is repeated.
	harness.AwaitCondition(t, s, "the scrub finds the damage", func() bool {
		if wal, _ := os.ReadFile(harness.FirstSegmentOf(s)); bytes.Contains(wal, []byte(s.PeerURL)) {
			harness.FlipText(t, harness.FirstSegmentOf(s), s.PeerURL)
		}
		return strings.Contains(s.Log(), "the scrub found damage in the WAL")
	})

	harness.LaunchMembers(t, cluster.Others(s)...)
	harness.RequireNewID(t, cluster, s, id, "before")
}

// The leader is not on the list of members with which the rejoin began.
func TestStartupRejoinFindsLaterLeader(t *testing.T) {
	t.Parallel()
	cluster := clusterWithHistory(t, false, harness.AutoRejoinFlag, "--strict-reconfig-check=false", "--max-learners=2")
	s := harness.Follower(t, cluster)
	id, other := harness.MemberID(t, s), cluster.Others(s)[0]
	harness.EmptyVolume(t, s)
	harness.LaunchMembers(t, s)
	harness.AwaitLogs(t, "rejoining the cluster under a new member id", s)
	harness.Must(t, s.Signal(syscall.SIGSTOP))
	later := addedMember(t, cluster, other, "")
	harness.MakeLeader(t, &harness.Cluster{Members: cluster.Others(s)}, later)

	harness.Must(t, s.Signal(syscall.SIGCONT))
	harness.RequireNewID(t, cluster, s, id, "before")
}

func TestStartupRejoinFindsMovedLeader(t *testing.T) {
	t.Parallel()
	cluster := clusterWithHistory(t, false, harness.AutoRejoinFlag)
	leads := harness.Leader(t, cluster)
	s, client := cluster.Others(leads)[0], harness.NewClient(t, leads)
	id, leaderID := harness.MemberID(t, s), harness.MemberID(t, leads)
	// The leader keeps its port, but the joiner learns a URL that it cannot use.
	harness.MustCall(t)(client.MemberUpdate(harness.Context(t), leaderID, []string{strings.Replace(leads.PeerURL, "http", "https", 1)}))
	harness.PutOnce(t, cluster.Others(leads)[1], "updated")
	harness.EmptyVolume(t, s)
	harness.LaunchMembers(t, s)
	harness.AwaitLogs(t, "rejoining the cluster under a new member id", s)

	harness.MustCall(t)(client.MemberUpdate(harness.Context(t), leaderID, []string{leads.PeerURL}))
	harness.RequireNewID(t, cluster, s, id, "before")
}
