package api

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
	cluster := clusterWithHistory(t, true, autoRejoin)
	s := follower(t, cluster)
	emptyVolume(t, s)
	// A learner that has acknowledged no entry cannot be promoted.
	crashAtCall(t, s, "fsync", firstSegmentOf(s), "FAULTIO_ARM="+filepath.Join(walDirOf(s), "identity"))
	s.AddArgs(autoRejoin + "=false")
	launchMembers(t, s)
	awaitLogs(t, "ready to serve client requests", s)
	learner, err := memberStatus(s)
	if err != nil || !learner.IsLearner {
		t.Fatalf("want a learner: %v, %v", learner, err)
	}

	emptyMembers(t, s)
	s.AddArgs(autoRejoin)
	launchMembers(t, s)
	requireVoters(t, cluster, "before")
	requireMember(t, s, learner.Header.MemberId, true)
}

// Only the joiner's empty WAL survives. Its IDs differ from those that the settings give.
func TestStartupReplacesEmptyWALOfRejoin(t *testing.T) {
	t.Parallel()
	cluster := clusterWithHistory(t, true, autoRejoin)
	s := follower(t, cluster)
	id := memberID(t, s)
	emptyVolume(t, s)
	crashAtRename(t, s, "member/rejoin")
	emptyMembers(t, s)
	// A reachable peer would offer another rejoin, which removes the WAL.
	cluster.Kill()

	s.AddArgs(autoRejoin + "=false")
	launchMembers(t, s)
	requireStartupFailure(t, s, separateWALOf(s)+" holds an interrupted first startup")

	s.AddArgs(autoRejoin)
	launchMembers(t, s)
	awaitLogs(t, "starting local member", s)
	launchMembers(t, cluster.Others(s)...)
	requireNewID(t, cluster, s, id, "before")
}

// The joiner had received a snapshot, which is all that is left beside its empty store and WAL.
func TestStartupRejoinDiscardsReceivedSnapshot(t *testing.T) {
	t.Parallel()
	cluster := clusterWithHistory(t, true, autoRejoin)
	s := follower(t, cluster)
	id := memberID(t, s)
	emptyVolume(t, s)
	crashAtRename(t, s, "member/rejoin")
	snapshot := filepath.Join(s.DataDir, "member/snap/0000000000000064.snap.db")
	harness.Must(t, os.MkdirAll(filepath.Dir(snapshot), 0o700))
	harness.Must(t, os.WriteFile(snapshot, []byte("never read"), 0o600))

	launchMembers(t, s)
	requireNewID(t, cluster, s, id, "before")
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
	cluster := harness.NewCluster(t, harness.Options{Args: []string{autoRejoin}}, three...)
	s := cluster.Members[2]
	others := &harness.Cluster{Members: cluster.Others(s)}
	for _, other := range others.Members {
		harness.Must(t, other.Launch())
	}
	putOnce(t, others.Members[0], "before")
	awaitHistory(t, others)

	// With another token, the member cannot take the founder's ID, so it rejoins.
	s.AddArgs("--initial-cluster-token=other")
	harness.Must(t, os.WriteFile(s.LogPath, nil, 0o600))
	crashAtRename(t, s, "member/wal/identity")
	zeroBytes(t, storeFileOf(s), 0, 8192)
	launchMembers(t, s)
	requireVoters(t, cluster, "before")
	awaitLogs(t, rejoinedLog, s)
	requireDataInLost(t, s)
}

// Alone, an emptied member founds the cluster again. The scrub then finds damage in its new WAL.
func TestStartupRejoinsWithDamagedUnusedWAL(t *testing.T) {
	t.Parallel()
	cluster := clusterWithHistory(t, false, autoRejoin)
	s := cluster.Members[0]
	id := memberID(t, s)
	cluster.Kill()
	emptyVolume(t, s)
	// With another token, as after a restore, no peer reports that the member's ID was replaced.
	s.AddArgs("--initial-cluster-token=other", fastScrubFlag)
	launchMembers(t, s)
	// The member's first writes can rewrite the damaged block, so the flip is repeated.
	awaitCondition(t, s, "the scrub finds the damage", func() bool {
		if wal, _ := os.ReadFile(firstSegmentOf(s)); bytes.Contains(wal, []byte(s.PeerURL)) {
			flipText(t, firstSegmentOf(s), s.PeerURL)
		}
		return strings.Contains(s.Log(), "the scrub found damage in the WAL")
	})

	launchMembers(t, cluster.Others(s)...)
	requireNewID(t, cluster, s, id, "before")
}

// The leader is not on the list of members with which the rejoin began.
func TestStartupRejoinFindsLaterLeader(t *testing.T) {
	t.Parallel()
	cluster := clusterWithHistory(t, false, autoRejoin, "--strict-reconfig-check=false", "--max-learners=2")
	s := follower(t, cluster)
	id, other := memberID(t, s), cluster.Others(s)[0]
	emptyVolume(t, s)
	launchMembers(t, s)
	awaitLogs(t, "rejoining the cluster under a new member id", s)
	harness.Must(t, s.Signal(syscall.SIGSTOP))
	later := addedMember(t, cluster, other, "")
	lead(t, &harness.Cluster{Members: cluster.Others(s)}, later)

	harness.Must(t, s.Signal(syscall.SIGCONT))
	requireNewID(t, cluster, s, id, "before")
}

func TestStartupRejoinFindsMovedLeader(t *testing.T) {
	t.Parallel()
	cluster := clusterWithHistory(t, false, autoRejoin)
	leads := leader(t, cluster)
	s, client := cluster.Others(leads)[0], httpClient(t, leads)
	id, leaderID := memberID(t, s), memberID(t, leads)
	// The leader keeps its port, but the joiner learns a URL that it cannot use.
	mustCall(t)(client.MemberUpdate(timeout(t), leaderID, []string{strings.Replace(leads.PeerURL, "http", "https", 1)}))
	putOnce(t, cluster.Others(leads)[1], "updated")
	emptyVolume(t, s)
	launchMembers(t, s)
	awaitLogs(t, "rejoining the cluster under a new member id", s)

	mustCall(t)(client.MemberUpdate(timeout(t), leaderID, []string{leads.PeerURL}))
	requireNewID(t, cluster, s, id, "before")
}
