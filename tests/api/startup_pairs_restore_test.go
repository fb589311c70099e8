package api

// A restore, a recovery or --force-new-cluster meets a second fault or a left-over setting.

import (
	"path/filepath"
	"testing"

	"chorad.tests/api/harness"
)

const (
	forceClusterFlag = "--force-new-cluster"
	newTokenFlag     = "--initial-cluster-token=restored"
)

// restoreMembers replaces the data directories. The members stay stopped.
func restoreMembers(t *testing.T, file string, members []*harness.Server, args ...string) {
	t.Helper()
	emptyMembers(t, members...)
	for _, s := range members {
		mustTool(t, append(restoreArgs(s, file), args...)...)
	}
}

// launchAndPut starts a quorum of the members and writes the key.
func launchAndPut(t *testing.T, key string, members ...*harness.Server) {
	t.Helper()
	launchMembers(t, members...)
	harness.Must(t, (&harness.Cluster{Members: members}).WaitReady())
	putOnce(t, members[0], key)
}

func TestStartupIgnoresForceFlagAfterRestore(t *testing.T) {
	t.Parallel()
	cluster := harness.NewCluster(t, harness.Options{}, three...)
	s := cluster.Members[0]
	s.AddArgs(forceClusterFlag)
	awaitHistory(t, runWithKey(t, cluster, false))

	// The restore discards the record that the flag is spent.
	restoreMembers(t, saveSnapshotOf(t, s), cluster.Members, newTokenFlag)
	launchAndPut(t, "after", cluster.Others(s)...)
	launchMembers(t, s)
	requireVoters(t, cluster, "after")
}

// The restore writes to a new WAL directory, but the settings still name the old one.
func TestStartupRefusesOldWALDirSetting(t *testing.T) {
	t.Parallel()
	for _, token := range []string{"restored", "etcd-cluster"} {
		runParallel(t, token, func(t *testing.T) {
			cluster := clusterWithHistory(t, true)
			s := cluster.Members[0]
			file := saveSnapshotOf(t, s)
			putOnce(t, s, "only in the old WAL")
			cluster.Kill()
			restoreMembers(t, file, cluster.Members[:1], "--initial-cluster-token", token,
				"--wal-dir", filepath.Join(volumeOf(s), "new-wal"))

			launchMembers(t, s)
			requireExitStatus1(t, s)
			awaitLogs(t, "does not hold the WAL of that restore", s)
		})
	}
}

// The restore's WAL stays in the data directory after the operator has copied it to --wal-dir.
func TestStartupRepairsWithWALCopiedAfterRestore(t *testing.T) {
	t.Parallel()
	cluster := clusterWithHistory(t, false, autoRejoin)
	s := cluster.Members[2]
	restoreMembers(t, saveSnapshotOf(t, s), cluster.Members)
	for _, member := range cluster.Members {
		mustRun(t, "cp", "-a", "--sparse=always", walDirOf(member), separateWALOf(member))
		member.AddArgs(walDirFlag(member)...)
	}
	awaitHistory(t, runWithKey(t, cluster, false))
	storeKey(t, httpClient(t, s), "after", s)

	s.Kill()
	zeroBytes(t, storeFileOf(s), 0, 8192)
	launchMembers(t, s)
	requireVoters(t, cluster, "after")
}

func TestStartupRejoinFollowsRestoredCluster(t *testing.T) {
	t.Parallel()
	cluster := clusterWithHistory(t, false, autoRejoin, requireAllFlag)
	s, others := cluster.Members[2], cluster.Members[:2]
	file := saveSnapshotOf(t, s)
	emptyVolume(t, s)
	leaveOneWithoutLeader(t, others)
	launchMembers(t, s)
	awaitCondition(t, s, "it begins to rejoin", func() bool {
		return pathExists(filepath.Join(s.DataDir, "member/rejoin"))
	})

	restoreMembers(t, file, others, newTokenFlag)
	launchAndPut(t, "after", others...)
	requireVoters(t, cluster, "after")
}

// With the same token, the empty member derives the IDs of the restored cluster.
func TestStartupRejoinsAfterPartialRestore(t *testing.T) {
	t.Parallel()
	cluster := clusterWithHistory(t, false, autoRejoin)
	s, others := cluster.Members[2], cluster.Members[:2]
	file := saveSnapshotOf(t, s)
	emptyVolume(t, s)
	restoreMembers(t, file, others)
	launchAndPut(t, "after", others...)

	launchMembers(t, s)
	requireVoters(t, cluster, "before")
	sameHashes(t, cluster)
}

func TestStartupRejoinsAfterInterruptedRecovery(t *testing.T) {
	t.Parallel()
	cluster := clusterWithHistory(t, false, autoRejoin)
	s := cluster.Members[0]
	id := memberID(t, s)
	cluster.Kill()
	confirmRecovery(t, s)
	crashAtRename(t, s, "member/recovery.")
	if !pathExists(filepath.Join(s.DataDir, "member/recovery.pending")) {
		t.Fatal("the crash came after the plan was renamed")
	}

	launchAndPut(t, "after", cluster.Others(s)...)
	withdrawRecovery(t, s)
	launchMembers(t, s)
	requireStartupFailure(t, s, "interrupted recovery")
	emptyVolume(t, s)
	launchMembers(t, s)
	requireNewID(t, cluster, s, id, "after")
}

// The copy listens on other ports, but advertises the peer URL of the running original.
func TestStartupForcesCopyBesideOriginal(t *testing.T) {
	t.Parallel()
	cluster := clusterWithHistory(t, false)
	original := follower(t, cluster)
	id := memberID(t, original)
	// The clone has no peer to catch up from, so the copy itself must have the key.
	putDurably(t, original, "before")
	copied := copyVolume(t, original)
	launchAndPut(t, "only in the original", original)

	clone := harness.New(t, harness.Options{Name: original.Name, DataDir: filepath.Join(copied, "data")})
	clone.Cluster = original.Cluster
	clone.AddArgs(forceClusterFlag, "--initial-advertise-peer-urls", original.PeerURL)
	clone.Restart(t)
	putOnce(t, clone, "only in the copy")
	requireVoters(t, &harness.Cluster{Members: []*harness.Server{clone}}, "before")
	requireKeyAbsent(t, clone, "only in the original")

	requireWritesContinue(t, original)
	requireVoters(t, cluster, "continued")
	for _, s := range cluster.Members {
		requireMember(t, s, id, true)
		requireKeyAbsent(t, s, "only in the copy")
	}
	requireKeyAbsent(t, clone, "continued")
}
