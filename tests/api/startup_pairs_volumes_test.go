package api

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
	client := httpClient(t, s)
	for i := range count {
		awaitCondition(t, s, "it accepts a write", func() bool {
			_, err := client.Put(timeout(t), fmt.Sprint(prefix, i), strings.Repeat("x", size))
			return err == nil
		})
	}
}

func identityTextOf(s *harness.Server) string {
	text, _ := os.ReadFile(filepath.Join(walDirOf(s), "identity"))
	return string(text)
}

func awaitHistoryID(t *testing.T, s *harness.Server) {
	t.Helper()
	awaitCondition(t, s, "it saves its history ID", func() bool {
		text := identityTextOf(s)
		return strings.Contains(text, " history=") && !strings.Contains(text, " history=0 ")
	})
}

// awaitHistory waits until each member has saved the history ID that the first leader chooses.
func awaitHistory(t *testing.T, cluster *harness.Cluster) *harness.Cluster {
	t.Helper()
	for _, s := range cluster.Members {
		awaitHistoryID(t, s)
	}
	return cluster
}

func clusterWithHistory(t *testing.T, separateWAL bool, args ...string) *harness.Cluster {
	t.Helper()
	return awaitHistory(t, clusterWithKey(t, separateWAL, args...))
}

// The rolled-back member restarts within an election timeout of the heartbeat that shows its
// loss, and the leader has crashed by then.
func TestStartupRemembersClaimOfLostEntries(t *testing.T) {
	t.Parallel()
	const slowElections = "--election-timeout=30000"
	cluster := harness.NewCluster(t, harness.Options{Args: []string{autoRejoin}}, three...)
	leads, s, stale := cluster.Members[0], cluster.Members[1], cluster.Members[2]
	// The leader must not step down while it has no quorum.
	leads.AddArgs(slowElections, "--initial-election-tick-advance=false")
	awaitHistory(t, runWithKey(t, cluster, false))
	leadAt(t, cluster, leads)
	copied := copyVolume(t, s)
	s.Restart(t)
	stale.Kill()
	putOnce(t, leads, "after")

	replaceVolume(t, s, copied)
	s.AddArgs(slowElections)
	launchMembers(t, s)
	awaitLogs(t, "commit-beyond-log", s)
	// The limit is below the election timeout, after which the member acts on the loss anyway.
	if !harness.Eventually(25*time.Second, func() bool { return strings.Contains(identityTextOf(s), "lost=1") }) {
		t.Fatalf("the member has not saved the claim\n%s", s.LogTail(10))
	}
	cluster.Kill()

	for _, member := range cluster.Members {
		member.SetArgs(append([]string{autoRejoin}, fastElections...)...)
	}
	launchMembers(t, s, stale)
	awaitStatusResponse(t, stale)
	if harness.Eventually(observationTime, func() bool {
		status, err := memberStatus(stale)
		return err == nil && status.Leader != 0
	}) {
		t.Fatal("two members that lack an acknowledged write have elected a leader")
	}
	launchMembers(t, leads)
	requireVoters(t, cluster, "after")
}

// A rolled-back member and a stale one overwrite entries that the old leader has committed.
func TestStartupDivergedMemberExits(t *testing.T) {
	t.Parallel()
	cluster := clusterWithHistory(t, false, autoRejoin)
	s := follower(t, cluster)
	copied := copyVolume(t, s)
	s.Restart(t)
	leads := leader(t, cluster)
	if leads == s {
		leads = follower(t, cluster)
		leadAt(t, cluster, leads)
	}
	others := &harness.Cluster{Members: cluster.Others(leads)}
	others.Others(s)[0].Kill()
	putSeries(t, leads, "overwritten/", 20, 10)
	storeKey(t, httpClient(t, leads), "overwritten", leads)
	cluster.Kill()
	replaceVolume(t, s, copied)
	launchAndPut(t, "after", others.Members...)
	putSeries(t, s, "after/", 60, 10)

	launchMembers(t, leads)
	requireExitStatus1(t, leads)
	awaitLogs(t, "the cluster has lost writes that this member has", leads)
	requireStoreInPlace(t, leads, "overwritten")
	putOnce(t, s, "later")
}

// requireStoreInPlace checks that the store file has a key that storeKey has written.
func requireStoreInPlace(t *testing.T, s *harness.Server, key string) {
	t.Helper()
	data, err := os.ReadFile(storeFileOf(s))
	if !strings.Contains(string(data), repairValue(key)) {
		t.Fatalf("the store of %s lacks %q (read error: %v)", s.Name, key, err)
	}
}

// Only one store is mounted, and no WAL. The other members found an empty cluster.
func TestStartupKeepsLastStoreBesideEmptyCluster(t *testing.T) {
	t.Parallel()
	cluster := clusterWithHistory(t, true, autoRejoin)
	s, others := cluster.Members[0], cluster.Members[1:]
	storeKey(t, httpClient(t, s), "key", s)
	cluster.Kill()
	harness.Must(t, os.RemoveAll(separateWALOf(s)))
	for _, other := range others {
		emptyVolume(t, other)
	}

	launchMembers(t, s)
	awaitLogs(t, rejoinWaitLog, s)
	launchAndPut(t, "in the empty cluster", others...)
	awaitCondition(t, s, "it exits", func() bool {
		if pathExists(filepath.Join(s.DataDir, "lost")) {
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
	cluster := clusterWithHistory(t, true, autoRejoin)
	s := cluster.Members[2]
	storeKey(t, httpClient(t, s), "earlier", s)
	cluster.Kill()
	earlier := s.DataDir + ".earlier"
	harness.Must(t, os.Rename(s.DataDir, earlier))
	for _, member := range cluster.Members {
		emptyVolume(t, member)
	}
	awaitHistory(t, runWithKey(t, cluster, false))
	// The WAL has to reach past the applied index of the earlier store.
	putSeries(t, s, "later/", 30, 10)

	emptyMembers(t, s)
	harness.Must(t, os.Rename(earlier, s.DataDir))
	launchMembers(t, s)
	requireVoters(t, cluster, "later/29")
	requireKeyAbsent(t, s, "earlier")
	sameHashes(t, cluster)
}

// Two members start before their WAL volumes are mounted. Replacing a link stands for the mount.
func TestStartupNoticesLateWALMount(t *testing.T) {
	t.Parallel()
	cluster := clusterWithHistory(t, true, autoRejoin)
	late := cluster.Members[1:]
	storeKey(t, httpClient(t, late[0]), "key", late...)
	cluster.Kill()
	for _, s := range late {
		wal := separateWALOf(s)
		harness.Must(t, errors.Join(os.Rename(wal, wal+".volume"), os.Mkdir(wal+".empty", 0o700),
			os.Symlink(wal+".empty", wal)))
	}
	launchMembers(t, cluster.Members...)
	awaitLogs(t, rejoinWaitLog, late...)

	for _, s := range late {
		wal := separateWALOf(s)
		harness.Must(t, errors.Join(os.Symlink(wal+".volume", wal+".link"), os.Rename(wal+".link", wal)))
	}
	for _, s := range late {
		awaitCondition(t, s, "it is ready", func() bool {
			// A supervisor restarts a member that exits.
			if !s.Alive() {
				launchMembers(t, s)
			}
			return passesProbe(s, "/readyz")
		})
	}
	putOnce(t, cluster.Members[0], "after")
	requireVoters(t, cluster, "key")
}

// Two members keep running with damaged WAL segments, until snapshots release those segments.
func TestStartupForgetsDamageInReleasedSegments(t *testing.T) {
	t.Parallel()
	cluster := clusterWithHistory(t, false, autoRejoin, "--scrub-interval=500ms",
		"--snapshot-count=20", "--snapshot-catchup-entries=5", "--max-wals=1")
	sound := follower(t, cluster)
	damaged := cluster.Others(sound)
	storeKey(t, httpClient(t, sound), "key", damaged...)
	// Without the third member, neither can rejoin before the other has found its damage.
	sound.Kill()
	for _, s := range damaged {
		flipText(t, firstSegmentOf(s), repairValue("key"))
	}
	for _, s := range damaged {
		awaitRepairMetric(t, s, `chorad_scrub_findings_total{part="wal"}`, 1)
	}

	// A segment holds 64 MB.
	putSeries(t, damaged[0], "large/", 66, 1<<20)
	for _, s := range damaged {
		awaitCondition(t, s, "it deletes the damaged segment", func() bool {
			putSeries(t, s, "small/", 5, 10)
			return !pathExists(firstSegmentOf(s))
		})
	}
	cluster.Kill()
	launchMembers(t, cluster.Members...)
	requireVoters(t, cluster, "key")
}
