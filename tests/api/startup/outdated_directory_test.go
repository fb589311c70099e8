package startup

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
	s = harness.Follower(t, cluster)
	id = harness.MemberID(t, s)
	copied := copyVolume(t, s)
	s.Restart(t)
	// The member acknowledges "after" once it has synced it. The second write gives that
	// acknowledgment time to reach the leader.
	for _, key := range []string{"after", "later"} {
		harness.PutDurably(t, s, key)
	}
	replaceVolume(t, s, copied)
	harness.LaunchMembers(t, s)
	return s, id
}

func TestStartupRolledBackMemberRejoins(t *testing.T) {
	t.Parallel()
	withEachWALDir(t, []string{harness.AutoRejoinFlag}, func(t *testing.T, cluster *harness.Cluster) {
		s, id := rollBackFollower(t, cluster)
		harness.RequireNewID(t, cluster, s, id, "after")
		harness.RequireDataInLost(t, s)
		cluster.Others(s)[0].Kill()
		harness.PutOnce(t, s, "with the rejoined member's vote")
	})
}

func TestStartupRolledBackMemberExits(t *testing.T) {
	t.Parallel()
	withEachWALDir(t, nil, func(t *testing.T, cluster *harness.Cluster) {
		s, _ := rollBackFollower(t, cluster)
		requireExitStatus1(t, s)
		harness.AwaitLogs(t, "etcdctl member remove", s)

		// A new leader does not know what the member has acknowledged.
		others := &harness.Cluster{Members: cluster.Others(s)}
		harness.LeadAt(t, others, harness.Follower(t, others))
		harness.LaunchMembers(t, s)
		requireExitStatus1(t, s)
		harness.AwaitLogs(t, "etcdctl member remove", s)
	})
}

// The member rejoins on an empty mount point, and then gets its volume back.
func TestStartupReturnedVolumeRejoins(t *testing.T) {
	t.Parallel()
	withEachWALDir(t, []string{harness.AutoRejoinFlag}, func(t *testing.T, cluster *harness.Cluster) {
		s := harness.Follower(t, cluster)
		id := harness.MemberID(t, s)
		volume := copyVolume(t, s)
		harness.EmptyVolume(t, s)
		harness.LaunchMembers(t, s)
		harness.RequireNewID(t, cluster, s, id, "before")
		harness.PutOnce(t, s, "after")

		id = harness.MemberID(t, s)
		replaceVolume(t, s, volume)
		harness.LaunchMembers(t, s)
		harness.RequireNewID(t, cluster, s, id, "after")
		harness.RequireDataInLost(t, s)
	})
}

// swapFollowerVolumes restarts each follower with the volume of the other.
func swapFollowerVolumes(t *testing.T, cluster *harness.Cluster) (leads, a, b *harness.Server) {
	t.Helper()
	leads = harness.Leader(t, cluster)
	a, b = cluster.Others(leads)[0], cluster.Others(leads)[1]
	ofA, ofB := copyVolume(t, a), copyVolume(t, b)
	replaceVolume(t, a, ofB)
	replaceVolume(t, b, ofA)
	harness.LaunchMembers(t, a, b)
	harness.AwaitStatusResponse(t, a)
	harness.AwaitStatusResponse(t, b)
	// If one of the two has won an election meanwhile, the other cannot hear it.
	harness.AwaitCondition(t, leads, "it leads", func() bool {
		current := harness.LeaderAmong(t, cluster.Members)
		if current != leads {
			_, _ = harness.NewClient(t, current).MoveLeader(harness.Context(t), harness.MemberID(t, leads))
		}
		return current == leads
	})
	harness.LeadAt(t, cluster, leads)
	return leads, a, b
}

func TestStartupReportsWrongPeerURL(t *testing.T) {
	t.Parallel()
	leads, a, b := swapFollowerVolumes(t, clusterWithKey(t, false))
	const warning = "peer URL differs from the registered one"
	harness.AwaitLogs(t, warning, a)
	harness.AwaitLogs(t, warning, b)
	if strings.Contains(leads.Log(), warning) {
		t.Error("a member at its registered peer URL logs the warning")
	}
}

// The emptied member's peer URL is registered for an ID that runs on another host.
func TestStartupRejoinSparesLiveMember(t *testing.T) {
	t.Parallel()
	leads, live, emptied := swapFollowerVolumes(t, clusterWithKey(t, false, harness.AutoRejoinFlag))
	id := harness.MemberID(t, live)
	harness.EmptyVolume(t, emptied)
	harness.LaunchMembers(t, emptied)
	exited := func() bool { return !live.Alive() }
	harness.AwaitCondition(t, emptied, "it logs that it waits", func() bool {
		return exited() || strings.Contains(emptied.Log(), rejoinWaitLog)
	})
	if harness.Eventually(observationTime, exited) {
		t.Fatalf("the live member has exited\n%s", live.LogTail(10))
	}
	harness.PutOnce(t, leads, "after")
	harness.RequireMember(t, leads, id, true)
}

func TestStartupKeepsWALThatWasNotMounted(t *testing.T) {
	t.Parallel()
	cluster := clusterWithKey(t, true, harness.AutoRejoinFlag, requireAllFlag)
	s := harness.Follower(t, cluster)
	others := cluster.Others(s)
	s.Kill()
	requireKept := harness.KeepsFiles(t, harness.FirstSegmentOf(s), harness.StoreFileOf(s))

	// No WAL can be created behind a dangling link.
	wal := harness.SeparateWALOf(s)
	harness.Must(t, errors.Join(os.Rename(wal, wal+".unmounted"), os.Symlink("missing/wal", wal)))
	harness.LaunchMembers(t, s)
	harness.AwaitCondition(t, s, "it exits or waits", func() bool {
		return !s.Alive() || strings.Contains(s.Log(), rejoinWaitLog)
	})
	s.Kill()

	harness.LeaveOneWithoutLeader(t, others)
	harness.Must(t, errors.Join(os.Remove(wal), os.Rename(wal+".unmounted", wal)))
	harness.LaunchMembers(t, s)
	harness.AwaitCondition(t, s, "it is live", func() bool { return harness.PassesProbe(s, "/livez") })
	harness.LaunchMembers(t, others[1])
	harness.RequireVoters(t, cluster, "before")
	requireKept()
}

// moveBackFromLost interrupts a rejoin after the data was moved aside, and then undoes the
// move and the damage as an operator would. It leaves rejoin.pending in place.
func moveBackFromLost(t *testing.T, s *harness.Server) (requireKept func()) {
	t.Helper()
	s.Kill()
	identity := filepath.Join(harness.WALDirOf(s), "identity")
	harness.FlipBit(t, identity, 30)
	harness.CrashAtRename(t, s, "member/rejoin")
	harness.RequireDataInLost(t, s)

	member := filepath.Join(s.DataDir, "member")
	harness.Must(t, errors.Join(os.RemoveAll(member),
		os.Rename(filepath.Join(s.DataDir, "lost/member"), member)))
	if wal := harness.SeparateWALOf(s); harness.PathExists(wal) {
		harness.Must(t, errors.Join(os.Rename(filepath.Join(wal, "lost"), wal+".old"),
			os.RemoveAll(wal), os.Rename(wal+".old", wal)))
	}
	harness.FlipBit(t, identity, 30)
	return harness.KeepsFiles(t, harness.FirstSegmentOf(s), harness.StoreFileOf(s))
}

func TestStartupKeepsDataMovedBack(t *testing.T) {
	t.Parallel()
	withEachWALDir(t, []string{harness.AutoRejoinFlag}, func(t *testing.T, cluster *harness.Cluster) {
		s := harness.Follower(t, cluster)
		requireKept := moveBackFromLost(t, s)
		harness.LaunchMembers(t, s)
		harness.RequireVoters(t, cluster, "before")
		requireKept()
	})
}

func TestStartupRunsWithDataMovedBack(t *testing.T) {
	t.Parallel()
	args := slices.Concat(fastElections, []string{harness.AutoRejoinFlag})
	withEachWALDir(t, args, func(t *testing.T, cluster *harness.Cluster) {
		s := harness.Follower(t, cluster)
		id := harness.MemberID(t, s)
		requireKept := moveBackFromLost(t, s)
		harness.LeaveOneWithoutLeader(t, cluster.Others(s))
		harness.LaunchMembers(t, s)
		harness.AwaitCondition(t, s, "it is ready", func() bool {
			requireKept()
			return harness.PassesProbe(s, "/readyz")
		})
		harness.PutOnce(t, s, "after")
		harness.RequireKey(t, s, "before")
		if got := harness.MemberID(t, s); got != id {
			t.Errorf("the member ID changed from %x to %x", id, got)
		}
	})
}
