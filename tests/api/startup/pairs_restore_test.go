package startup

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
	harness.EmptyMembers(t, members...)
	for _, s := range members {
		harness.MustRunChorad(t, append(harness.SnapshotRestoreArgs(s, file), args...)...)
	}
}

// launchAndPut starts a quorum of the members and writes the key.
func launchAndPut(t *testing.T, key string, members ...*harness.Server) {
	t.Helper()
	harness.LaunchMembers(t, members...)
	harness.Must(t, (&harness.Cluster{Members: members}).WaitReady())
	harness.PutOnce(t, members[0], key)
}

func TestStartupIgnoresForceFlagAfterRestore(t *testing.T) {
	t.Parallel()
	cluster := harness.NewCluster(t, harness.Options{}, harness.ThreeMembers...)
	s := cluster.Members[0]
	s.AddArgs(forceClusterFlag)
	harness.AwaitHistory(t, harness.RunWithKey(t, cluster, false))

	// The restore discards the record that the flag is spent.
	restoreMembers(t, saveSnapshotOf(t, s), cluster.Members, newTokenFlag)
	launchAndPut(t, "after", cluster.Others(s)...)
	harness.LaunchMembers(t, s)
	harness.RequireVoters(t, cluster, "after")
}

// The restore writes to a new WAL directory, but the settings still name the old one.
func TestStartupRefusesOldWALDirSetting(t *testing.T) {
	t.Parallel()
	for _, token := range []string{"restored", "etcd-cluster"} {
		harness.RunParallel(t, token, func(t *testing.T) {
			cluster := clusterWithHistory(t, true)
			s := cluster.Members[0]
			file := saveSnapshotOf(t, s)
			harness.PutOnce(t, s, "only in the old WAL")
			cluster.Kill()
			restoreMembers(t, file, cluster.Members[:1], "--initial-cluster-token", token,
				"--wal-dir", filepath.Join(harness.VolumeOf(s), "new-wal"))

			harness.LaunchMembers(t, s)
			requireExitStatus1(t, s)
			harness.AwaitLogs(t, "does not hold the WAL of that restore", s)
		})
	}
}

// The restore's WAL stays in the data directory after the operator has copied it to --wal-dir.
func TestStartupRepairsWithWALCopiedAfterRestore(t *testing.T) {
	t.Parallel()
	cluster := clusterWithHistory(t, false, harness.AutoRejoinFlag)
	s := cluster.Members[2]
	restoreMembers(t, saveSnapshotOf(t, s), cluster.Members)
	for _, member := range cluster.Members {
		harness.MustRun(t, "cp", "-a", "--sparse=always", harness.WALDirOf(member), harness.SeparateWALOf(member))
		member.AddArgs(harness.WALDirFlag(member)...)
	}
	harness.AwaitHistory(t, harness.RunWithKey(t, cluster, false))
	harness.StoreKey(t, harness.NewClient(t, s), "after", s)

	s.Kill()
	zeroBytes(t, harness.StoreFileOf(s), 0, 8192)
	harness.LaunchMembers(t, s)
	harness.RequireVoters(t, cluster, "after")
}

func TestStartupRejoinFollowsRestoredCluster(t *testing.T) {
	t.Parallel()
	cluster := clusterWithHistory(t, false, harness.AutoRejoinFlag, requireAllFlag)
	s, others := cluster.Members[2], cluster.Members[:2]
	file := saveSnapshotOf(t, s)
	harness.EmptyVolume(t, s)
	harness.LeaveOneWithoutLeader(t, others)
	harness.LaunchMembers(t, s)
	harness.AwaitCondition(t, s, "it begins to rejoin", func() bool {
		return harness.PathExists(filepath.Join(s.DataDir, "member/rejoin"))
	})

	restoreMembers(t, file, others, newTokenFlag)
	launchAndPut(t, "after", others...)
	harness.RequireVoters(t, cluster, "after")
}

// With the same token, the empty member derives the IDs of the restored cluster.
func TestStartupRejoinsAfterPartialRestore(t *testing.T) {
	t.Parallel()
	cluster := clusterWithHistory(t, false, harness.AutoRejoinFlag)
	s, others := cluster.Members[2], cluster.Members[:2]
	file := saveSnapshotOf(t, s)
	harness.EmptyVolume(t, s)
	restoreMembers(t, file, others)
	launchAndPut(t, "after", others...)

	harness.LaunchMembers(t, s)
	harness.RequireVoters(t, cluster, "before")
	harness.SameHashes(t, cluster)
}

func TestStartupRejoinsAfterInterruptedRecovery(t *testing.T) {
	t.Parallel()
	cluster := clusterWithHistory(t, false, harness.AutoRejoinFlag)
	s := cluster.Members[0]
	id := harness.MemberID(t, s)
	cluster.Kill()
	harness.ConfirmRecovery(t, s)
	harness.CrashAtRename(t, s, "member/recovery.")
	if !harness.PathExists(filepath.Join(s.DataDir, "member/recovery.pending")) {
		t.Fatal("the crash came after the plan was renamed")
	}

	launchAndPut(t, "after", cluster.Others(s)...)
	withdrawRecovery(t, s)
	harness.LaunchMembers(t, s)
	harness.RequireStartupFailure(t, s, "interrupted recovery")
	harness.EmptyVolume(t, s)
	harness.LaunchMembers(t, s)
	harness.RequireNewID(t, cluster, s, id, "after")
}

// The copy listens on other ports, but advertises the peer URL of the running original.
func TestStartupForcesCopyBesideOriginal(t *testing.T) {
	t.Parallel()
	cluster := clusterWithHistory(t, false)
	original := harness.Follower(t, cluster)
	id := harness.MemberID(t, original)
	// The clone has no peer to catch up from, so the copy itself must have the key.
	harness.PutDurably(t, original, "before")
	copied := copyVolume(t, original)
	launchAndPut(t, "only in the original", original)

	clone := harness.New(t, harness.Options{Name: original.Name, DataDir: filepath.Join(copied, "data")})
	clone.Cluster = original.Cluster
	clone.AddArgs(forceClusterFlag, "--initial-advertise-peer-urls", original.PeerURL)
	clone.Restart(t)
	harness.PutOnce(t, clone, "only in the copy")
	harness.RequireVoters(t, &harness.Cluster{Members: []*harness.Server{clone}}, "before")
	requireKeyAbsent(t, clone, "only in the original")

	requireWritesContinue(t, original)
	harness.RequireVoters(t, cluster, "continued")
	for _, s := range cluster.Members {
		harness.RequireMember(t, s, id, true)
		requireKeyAbsent(t, s, "only in the copy")
	}
	requireKeyAbsent(t, clone, "continued")
}
