package startup

// An outdated, missing or damaged volume meets a crash or a second such volume.

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"chorad.tests/api/harness"
)

func putSeries(t *testing.T, s *harness.Server, prefix string, count, size int) {
	t.Helper()
	client := harness.NewClient(t, s)
	for i := range count {
		harness.AwaitCondition(t, s, "it accepts a write", func() bool {
			_, err := client.Put(harness.Context(t), fmt.Sprint(prefix, i), strings.Repeat("x", size))
			return err == nil
		})
	}
}

func clusterWithHistory(t *testing.T, separateWAL bool, args ...string) *harness.Cluster {
	t.Helper()
	return harness.AwaitHistory(t, clusterWithKey(t, separateWAL, args...))
}

// The rolled-back member restarts within an election timeout of the heartbeat that shows its
// loss, and the leader has crashed by then.
func TestStartupRemembersClaimOfLostEntries(t *testing.T) {
	t.Parallel()
	const slowElections = "--election-timeout=30000"
	cluster := harness.NewCluster(t, harness.Options{Args: []string{harness.AutoRejoinFlag}}, harness.ThreeMembers...)
	leads, s, stale := cluster.Members[0], cluster.Members[1], cluster.Members[2]
	// The leader must not step down while it has no quorum.
	leads.AddArgs(slowElections, "--initial-election-tick-advance=false")
	harness.AwaitHistory(t, harness.RunWithKey(t, cluster, false))
	harness.LeadAt(t, cluster, leads)
	copied := copyVolume(t, s)
	s.Restart(t)
	stale.Kill()
	harness.PutOnce(t, leads, "after")

	replaceVolume(t, s, copied)
	s.AddArgs(slowElections)
	harness.LaunchMembers(t, s)
	harness.AwaitLogs(t, "commit-beyond-log", s)
	// The limit is below the election timeout, after which the member acts on the loss anyway.
	if !harness.Eventually(25*time.Second, func() bool { return strings.Contains(harness.IdentityTextOf(s), "lost=1") }) {
		t.Fatalf("the member has not saved the claim\n%s", s.LogTail(10))
	}
	cluster.Kill()

	for _, member := range cluster.Members {
		member.SetArgs(append([]string{harness.AutoRejoinFlag}, fastElections...)...)
	}
	harness.LaunchMembers(t, s, stale)
	harness.AwaitStatusResponse(t, stale)
	if harness.Eventually(observationTime, func() bool {
		status, err := harness.MemberStatus(stale)
		return err == nil && status.Leader != 0
	}) {
		t.Fatal("two members that lack an acknowledged write have elected a leader")
	}
	harness.LaunchMembers(t, leads)
	harness.RequireVoters(t, cluster, "after")
}

// A rolled-back member and a stale one overwrite entries that the old leader has committed.
func TestStartupDivergedMemberExits(t *testing.T) {
	t.Parallel()
	cluster := clusterWithHistory(t, false, harness.AutoRejoinFlag)
	s := harness.Follower(t, cluster)
	copied := copyVolume(t, s)
	s.Restart(t)
	leads := harness.Leader(t, cluster)
	if leads == s {
		leads = harness.Follower(t, cluster)
		harness.LeadAt(t, cluster, leads)
	}
	others := &harness.Cluster{Members: cluster.Others(leads)}
	others.Others(s)[0].Kill()
	putSeries(t, leads, "overwritten/", 20, 10)
	harness.StoreKey(t, harness.NewClient(t, leads), "overwritten", leads)
	cluster.Kill()
	replaceVolume(t, s, copied)
	launchAndPut(t, "after", others.Members...)
	putSeries(t, s, "after/", 60, 10)

	harness.LaunchMembers(t, leads)
	requireExitStatus1(t, leads)
	harness.AwaitLogs(t, "the cluster has lost writes that this member has", leads)
	requireStoreInPlace(t, leads, "overwritten")
	harness.PutOnce(t, s, "later")
}

// requireStoreInPlace checks that the store file has a key that harness.StoreKey has written.
func requireStoreInPlace(t *testing.T, s *harness.Server, key string) {
	t.Helper()
	data, err := os.ReadFile(harness.StoreFileOf(s))
	if !strings.Contains(string(data), harness.RepairValue(key)) {
		t.Fatalf("the store of %s lacks %q (read error: %v)", s.Name, key, err)
	}
}

// Only one store is mounted, and no WAL. The other members found an empty cluster.
func TestStartupKeepsLastStoreBesideEmptyCluster(t *testing.T) {
	t.Parallel()
	cluster := clusterWithHistory(t, true, harness.AutoRejoinFlag)
	s, others := cluster.Members[0], cluster.Members[1:]
	harness.StoreKey(t, harness.NewClient(t, s), "key", s)
	cluster.Kill()
	harness.Must(t, os.RemoveAll(harness.SeparateWALOf(s)))
	for _, other := range others {
		harness.EmptyVolume(t, other)
	}

	harness.LaunchMembers(t, s)
	harness.AwaitLogs(t, rejoinWaitLog, s)
	launchAndPut(t, "in the empty cluster", others...)
	harness.AwaitCondition(t, s, "it exits", func() bool {
		if harness.PathExists(filepath.Join(s.DataDir, "lost")) {
			t.Fatalf("the last store was moved aside\n%s", s.LogTail(20))
		}
		return !s.Alive()
	})
	requireStoreInPlace(t, s, "key")
	requireExitStatus1(t, s)
}

// Both clusters have the same settings, and therefore the same cluster and member IDs.
func TestStartupReplacesStoreOfEarlierCluster(t *testing.T) {
	t.Parallel()
	cluster := clusterWithHistory(t, true, harness.AutoRejoinFlag)
	s := cluster.Members[2]
	harness.StoreKey(t, harness.NewClient(t, s), "earlier", s)
	cluster.Kill()
	earlier := s.DataDir + ".earlier"
	harness.Must(t, os.Rename(s.DataDir, earlier))
	for _, member := range cluster.Members {
		harness.EmptyVolume(t, member)
	}
	harness.AwaitHistory(t, harness.RunWithKey(t, cluster, false))
	// The WAL has to reach past the applied index of the earlier store.
	putSeries(t, s, "later/", 30, 10)

	harness.EmptyMembers(t, s)
	harness.Must(t, os.Rename(earlier, s.DataDir))
	harness.LaunchMembers(t, s)
	harness.RequireVoters(t, cluster, "later/29")
	requireKeyAbsent(t, s, "earlier")
	harness.SameHashes(t, cluster)
}

// Two members start before their WAL volumes are mounted. Replacing a link stands for the mount.
func TestStartupNoticesLateWALMount(t *testing.T) {
	t.Parallel()
	cluster := clusterWithHistory(t, true, harness.AutoRejoinFlag)
	late := cluster.Members[1:]
	harness.StoreKey(t, harness.NewClient(t, late[0]), "key", late...)
	cluster.Kill()
	for _, s := range late {
		wal := harness.SeparateWALOf(s)
		harness.Must(t, errors.Join(os.Rename(wal, wal+".volume"), os.Mkdir(wal+".empty", 0o700),
			os.Symlink(wal+".empty", wal)))
	}
	harness.LaunchMembers(t, cluster.Members...)
	harness.AwaitLogs(t, rejoinWaitLog, late...)

	for _, s := range late {
		wal := harness.SeparateWALOf(s)
		harness.Must(t, errors.Join(os.Symlink(wal+".volume", wal+".link"), os.Rename(wal+".link", wal)))
	}
	for _, s := range late {
		harness.AwaitCondition(t, s, "it is ready", func() bool {
			// A supervisor restarts a member that exits.
			if !s.Alive() {
				harness.LaunchMembers(t, s)
			}
			return harness.PassesProbe(s, "/readyz")
		})
	}
	harness.PutOnce(t, cluster.Members[0], "after")
	harness.RequireVoters(t, cluster, "key")
}

// Two members keep running with damaged WAL segments, until snapshots release those segments.
func TestStartupForgetsDamageInReleasedSegments(t *testing.T) {
	t.Parallel()
	cluster := clusterWithHistory(t, false, harness.AutoRejoinFlag, "--scrub-interval=500ms",
		"--snapshot-count=20", "--snapshot-catchup-entries=5", "--max-wals=1")
	sound := harness.Follower(t, cluster)
	damaged := cluster.Others(sound)
	harness.StoreKey(t, harness.NewClient(t, sound), "key", damaged...)
	// Without the third member, neither can rejoin before the other has found its damage.
	sound.Kill()
	for _, s := range damaged {
		harness.FlipText(t, harness.FirstSegmentOf(s), harness.RepairValue("key"))
	}
	for _, s := range damaged {
		harness.AwaitMetric(t, s, `chorad_scrub_findings_total{part="wal"}`, 1)
	}

	// A segment holds 64 MB.
	putSeries(t, damaged[0], "large/", 66, 1<<20)
	for _, s := range damaged {
		harness.AwaitCondition(t, s, "it deletes the damaged segment", func() bool {
			putSeries(t, s, "small/", 5, 10)
			return !harness.PathExists(harness.FirstSegmentOf(s))
		})
	}
	cluster.Kill()
	harness.LaunchMembers(t, cluster.Members...)
	harness.RequireVoters(t, cluster, "key")
}
