package api

// A member whose directory is outdated, misplaced or half moved aside.

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"chorad.tests/api/harness"
)

// rollBackFollower restarts a follower from a copy that lacks the key "after", which the
// leader has seen it acknowledge.
func rollBackFollower(t *testing.T, cluster *harness.Cluster) (s *harness.Server, id uint64) {
	t.Helper()
	s = follower(t, cluster)
	id = memberID(t, s)
	copied := copyVolume(t, s)
	s.Restart(t)
	// The member acknowledges "after" once it has synced it. The second write gives that
	// acknowledgment time to reach the leader.
	for _, key := range []string{"after", "later"} {
		putDurably(t, s, key)
	}
	replaceVolume(t, s, copied)
	launchMembers(t, s)
	return s, id
}

func TestStartupRolledBackMemberRejoins(t *testing.T) {
	t.Parallel()
	withEachWALDir(t, []string{autoRejoin}, func(t *testing.T, cluster *harness.Cluster) {
		s, id := rollBackFollower(t, cluster)
		requireNewID(t, cluster, s, id, "after")
		requireDataInLost(t, s)
		cluster.Others(s)[0].Kill()
		putOnce(t, s, "with the rejoined member's vote")
	})
}

func TestStartupRolledBackMemberExits(t *testing.T) {
	t.Parallel()
	withEachWALDir(t, nil, func(t *testing.T, cluster *harness.Cluster) {
		s, _ := rollBackFollower(t, cluster)
		requireExitStatus1(t, s)
		awaitLogs(t, "etcdctl member remove", s)

		// A new leader does not know what the member has acknowledged.
		others := &harness.Cluster{Members: cluster.Others(s)}
		leadAt(t, others, follower(t, others))
		launchMembers(t, s)
		requireExitStatus1(t, s)
		awaitLogs(t, "etcdctl member remove", s)
	})
}

// The member rejoins on an empty mount point, and then gets its volume back.
func TestStartupReturnedVolumeRejoins(t *testing.T) {
	t.Parallel()
	withEachWALDir(t, []string{autoRejoin}, func(t *testing.T, cluster *harness.Cluster) {
		s := follower(t, cluster)
		id := memberID(t, s)
		volume := copyVolume(t, s)
		emptyVolume(t, s)
		launchMembers(t, s)
		requireNewID(t, cluster, s, id, "before")
		putOnce(t, s, "after")

		id = memberID(t, s)
		replaceVolume(t, s, volume)
		launchMembers(t, s)
		requireNewID(t, cluster, s, id, "after")
		requireDataInLost(t, s)
	})
}

// swapFollowerVolumes restarts each follower with the volume of the other.
func swapFollowerVolumes(t *testing.T, cluster *harness.Cluster) (leads, a, b *harness.Server) {
	t.Helper()
	leads = leader(t, cluster)
	a, b = cluster.Others(leads)[0], cluster.Others(leads)[1]
	ofA, ofB := copyVolume(t, a), copyVolume(t, b)
	replaceVolume(t, a, ofB)
	replaceVolume(t, b, ofA)
	launchMembers(t, a, b)
	awaitStatusResponse(t, a)
	awaitStatusResponse(t, b)
	// If one of the two has won an election meanwhile, the other cannot hear it.
	awaitCondition(t, leads, "it leads", func() bool {
		current := leaderAmong(t, cluster.Members)
		if current != leads {
			_, _ = httpClient(t, current).MoveLeader(timeout(t), memberID(t, leads))
		}
		return current == leads
	})
	leadAt(t, cluster, leads)
	return leads, a, b
}

func TestStartupReportsWrongPeerURL(t *testing.T) {
	t.Parallel()
	leads, a, b := swapFollowerVolumes(t, clusterWithKey(t, false))
	const warning = "peer URL differs from the registered one"
	awaitLogs(t, warning, a)
	awaitLogs(t, warning, b)
	if strings.Contains(leads.Log(), warning) {
		t.Error("a member at its registered peer URL logs the warning")
	}
}

// The emptied member's peer URL is registered for an ID that runs on another host.
func TestStartupRejoinSparesLiveMember(t *testing.T) {
	t.Parallel()
	leads, live, emptied := swapFollowerVolumes(t, clusterWithKey(t, false, autoRejoin))
	id := memberID(t, live)
	emptyVolume(t, emptied)
	launchMembers(t, emptied)
	exited := func() bool { return !live.Alive() }
	awaitCondition(t, emptied, "it logs that it waits", func() bool {
		return exited() || strings.Contains(emptied.Log(), rejoinWaitLog)
	})
	if harness.Eventually(observationTime, exited) {
		t.Fatalf("the live member has exited\n%s", live.LogTail(10))
	}
	putOnce(t, leads, "after")
	requireMember(t, leads, id, true)
}

func TestStartupKeepsWALThatWasNotMounted(t *testing.T) {
	t.Parallel()
	cluster := clusterWithKey(t, true, autoRejoin, requireAllFlag)
	s := follower(t, cluster)
	others := cluster.Others(s)
	s.Kill()
	requireKept := keepsFiles(t, firstSegmentOf(s), storeFileOf(s))

	// No WAL can be created behind a dangling link.
	wal := separateWALOf(s)
	harness.Must(t, errors.Join(os.Rename(wal, wal+".unmounted"), os.Symlink("missing/wal", wal)))
	launchMembers(t, s)
	awaitCondition(t, s, "it exits or waits", func() bool {
		return !s.Alive() || strings.Contains(s.Log(), rejoinWaitLog)
	})
	s.Kill()

	leaveOneWithoutLeader(t, others)
	harness.Must(t, errors.Join(os.Remove(wal), os.Rename(wal+".unmounted", wal)))
	launchMembers(t, s)
	awaitCondition(t, s, "it is live", func() bool { return passesProbe(s, "/livez") })
	launchMembers(t, others[1])
	requireVoters(t, cluster, "before")
	requireKept()
}

// moveBackFromLost interrupts a rejoin after the data was moved aside, and then undoes the
// move and the damage as an operator would. It leaves rejoin.pending in place.
func moveBackFromLost(t *testing.T, s *harness.Server) (requireKept func()) {
	t.Helper()
	s.Kill()
	identity := filepath.Join(walDirOf(s), "identity")
	flip(t, identity, 30)
	crashAtRename(t, s, "member/rejoin")
	requireDataInLost(t, s)

	member := filepath.Join(s.DataDir, "member")
	harness.Must(t, errors.Join(os.RemoveAll(member),
		os.Rename(filepath.Join(s.DataDir, "lost/member"), member)))
	if wal := separateWALOf(s); pathExists(wal) {
		harness.Must(t, errors.Join(os.Rename(filepath.Join(wal, "lost"), wal+".old"),
			os.RemoveAll(wal), os.Rename(wal+".old", wal)))
	}
	flip(t, identity, 30)
	return keepsFiles(t, firstSegmentOf(s), storeFileOf(s))
}

func TestStartupKeepsDataMovedBack(t *testing.T) {
	t.Parallel()
	withEachWALDir(t, []string{autoRejoin}, func(t *testing.T, cluster *harness.Cluster) {
		s := follower(t, cluster)
		requireKept := moveBackFromLost(t, s)
		launchMembers(t, s)
		requireVoters(t, cluster, "before")
		requireKept()
	})
}

func TestStartupRunsWithDataMovedBack(t *testing.T) {
	t.Parallel()
	args := slices.Concat(fastElections, []string{autoRejoin})
	withEachWALDir(t, args, func(t *testing.T, cluster *harness.Cluster) {
		s := follower(t, cluster)
		id := memberID(t, s)
		requireKept := moveBackFromLost(t, s)
		leaveOneWithoutLeader(t, cluster.Others(s))
		launchMembers(t, s)
		awaitCondition(t, s, "it is ready", func() bool {
			requireKept()
			return passesProbe(s, "/readyz")
		})
		putOnce(t, s, "after")
		requireKey(t, s, "before")
		if got := memberID(t, s); got != id {
			t.Errorf("the member ID changed from %x to %x", id, got)
		}
	})
}
