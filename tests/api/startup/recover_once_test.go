package startup

// Recoveries, --force-new-cluster and restores act once, and only where they were meant to.

import (
	"context"
	"fmt"
	"hash/crc32"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"chorad.tests/api/harness"
)

// requireInstructionSpent restarts the member while the others are down, which is when a
// recovery or --force-new-cluster would act.
func requireInstructionSpent(t *testing.T, cluster *harness.Cluster, s *harness.Server) {
	t.Helper()
	s.Kill()
	harness.PutOnce(t, cluster.Others(s)[0], "only at the others")
	cluster.Kill()
	harness.LaunchMembers(t, s)
	harness.AwaitStatusResponse(t, s)
	harness.LaunchMembers(t, cluster.Others(s)...)
	harness.RequireVoters(t, cluster, "only at the others")
}

func TestStartupRejoinSpendsForceFlag(t *testing.T) {
	t.Parallel()
	withEachWALDir(t, []string{harness.AutoRejoinFlag, requireAllFlag}, func(t *testing.T, cluster *harness.Cluster) {
		s := harness.Follower(t, cluster)
		id := harness.MemberID(t, s)
		harness.EmptyVolume(t, s)
		s.AddArgs("--force-new-cluster")
		harness.LaunchMembers(t, s)
		harness.RequireNewID(t, cluster, s, id, "before")
		requireInstructionSpent(t, cluster, s)
	})
}

func TestStartupIgnoresForceFlagBesideQuorum(t *testing.T) {
	t.Parallel()
	withEachWALDir(t, []string{harness.AutoRejoinFlag}, func(t *testing.T, cluster *harness.Cluster) {
		s := harness.Follower(t, cluster)
		s.Kill()
		s.AddArgs("--force-new-cluster")
		harness.PutOnce(t, cluster.Others(s)[0], "after")
		harness.LaunchMembers(t, s)
		harness.RequireVoters(t, cluster, "after")
		requireInstructionSpent(t, cluster, s)
	})
}

// withdrawRecovery checks that the member exits with its plan in place, and deletes the plan.
func withdrawRecovery(t *testing.T, s *harness.Server) {
	t.Helper()
	harness.LaunchMembers(t, s)
	harness.RequireStartupFailure(t, s, "a quorum of the old members is serving", "recovery.pending")
	harness.Must(t, os.Remove(filepath.Join(s.DataDir, "member/recovery.pending")))
}

func TestStartupRefusesRecoveryBesideQuorum(t *testing.T) {
	t.Parallel()
	withEachWALDir(t, nil, func(t *testing.T, cluster *harness.Cluster) {
		s := harness.Follower(t, cluster)
		harness.ConfirmRecovery(t, s)
		harness.PutOnce(t, cluster.Others(s)[0], "after")
		withdrawRecovery(t, s)
		harness.LaunchMembers(t, s)
		harness.RequireVoters(t, cluster, "after")
		requireInstructionSpent(t, cluster, s)
	})
}

// recoverFirstMember returns the other members, which are stopped and have their old data.
func recoverFirstMember(t *testing.T, cluster *harness.Cluster) []*harness.Server {
	t.Helper()
	cluster.Kill()
	survivor := cluster.Members[0]
	harness.ConfirmRecovery(t, survivor)
	survivor.Restart(t)
	harness.PutOnce(t, survivor, "recovered")
	return cluster.Others(survivor)
}

// The two removed members are a majority of the old cluster.
func TestStartupRemovedMembersServeNothing(t *testing.T) {
	t.Parallel()
	removed := recoverFirstMember(t, clusterWithKey(t, false, fastElections...))
	// The first member learns of its removal before the second can vote for it.
	harness.LaunchMembers(t, removed[0])
	harness.AwaitCondition(t, removed[0], "it learns of its removal", func() bool {
		return !removed[0].Alive() || strings.Contains(removed[0].Log(), "removed from")
	})
	harness.LaunchMembers(t, removed[1])

	ctx, cancel := context.WithCancel(context.Background())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer cancel()
	for _, s := range removed {
		clients.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
				// A new connection has no reconnect backoff.
				kv := pb.NewKVClient(harness.DialPlain(t, s))
				call, done := context.WithTimeout(ctx, 200*time.Millisecond)
				_, putErr := kv.Put(call, &pb.PutRequest{Key: []byte("lost")})
				_, getErr := kv.Range(call, &pb.RangeRequest{Key: []byte("recovered")})
				done()
				if putErr == nil || getErr == nil {
					t.Errorf("%s serves after its removal: put: %v, get: %v", s.Name, putErr, getErr)
					return
				}
			}
		})
	}
	for _, s := range removed {
		harness.AwaitExitStatus(t, s)
	}
}

func TestStartupRemovedByRecoveryKeepsData(t *testing.T) {
	t.Parallel()
	withEachWALDir(t, []string{harness.AutoRejoinFlag}, func(t *testing.T, cluster *harness.Cluster) {
		s := recoverFirstMember(t, cluster)[0]
		requireKept := harness.KeepsFiles(t, harness.FirstSegmentOf(s), harness.StoreFileOf(s))
		harness.LaunchMembers(t, s)
		requireExitStatus1(t, s)
		requireKept()
		for _, dir := range []string{s.DataDir, harness.WALDirOf(s)} {
			if harness.PathExists(filepath.Join(dir, "lost")) {
				t.Errorf("data was moved aside in %s", dir)
			}
		}
	})
}

func saveSnapshotOf(t *testing.T, s *harness.Server) string {
	t.Helper()
	file := filepath.Join(harness.TempDir(t), "snapshot.db")
	harness.MustRun(t, harness.Tool(t, "etcdctl"), "--endpoints", s.Endpoint, "snapshot", "save", file)
	return file
}

// restoreWithNewToken restores all members, whose settings keep the old token. It returns
// a follower and its ID.
func restoreWithNewToken(t *testing.T, cluster *harness.Cluster) (*harness.Server, uint64) {
	t.Helper()
	file := saveSnapshotOf(t, cluster.Members[0])
	for _, s := range cluster.Members {
		harness.EmptyVolume(t, s)
		harness.MustRunChorad(t, slices.Concat(harness.SnapshotRestoreArgs(s, file), harness.WALDirFlag(s),
			[]string{"--initial-cluster-token", "restored"})...)
	}
	harness.RunWithKey(t, cluster, false)
	s := harness.Follower(t, cluster)
	return s, harness.MemberID(t, s)
}

func TestStartupEmptiedAfterRestore(t *testing.T) {
	t.Parallel()
	harness.RunParallel(t, "rejoins", func(t *testing.T) {
		withEachWALDir(t, []string{harness.AutoRejoinFlag}, func(t *testing.T, cluster *harness.Cluster) {
			s, id := restoreWithNewToken(t, cluster)
			harness.EmptyVolume(t, s)
			harness.LaunchMembers(t, s)
			harness.RequireNewID(t, cluster, s, id, "before")
		})
	})
	harness.RunParallel(t, "rejoins after starting first", func(t *testing.T) {
		withEachWALDir(t, []string{harness.AutoRejoinFlag, requireAllFlag}, func(t *testing.T, cluster *harness.Cluster) {
			s, id := restoreWithNewToken(t, cluster)
			cluster.Kill()
			harness.EmptyVolume(t, s)
			harness.LaunchMembers(t, s)
			harness.AwaitCondition(t, s, "it is live", func() bool { return harness.PassesProbe(s, "/livez") })
			harness.LaunchMembers(t, cluster.Others(s)...)
			harness.RequireNewID(t, cluster, s, id, "before")
		})
	})
	// Its settings describe another cluster, as after a change of the token.
	harness.RunParallel(t, "stays out without the flag", func(t *testing.T) {
		cluster := clusterWithKey(t, false)
		s, id := restoreWithNewToken(t, cluster)
		harness.EmptyVolume(t, s)
		harness.LaunchMembers(t, s)
		harness.AwaitLogs(t, "another cluster lists this member's peer URL", s)
		harness.PutOnce(t, cluster.Others(s)[0], "after")
		if harness.PassesProbe(s, "/readyz") {
			t.Error("the emptied member is ready")
		}
		harness.RequireMember(t, cluster.Others(s)[0], id, true)
	})
}

// volumeChecksums leaves out LMDB's lock file, which holds no data.
func volumeChecksums(t *testing.T, s *harness.Server) map[string]uint32 {
	t.Helper()
	sums := map[string]uint32{}
	volume := os.DirFS(harness.VolumeOf(s))
	harness.Must(t, fs.WalkDir(volume, ".", func(path string, entry fs.DirEntry, err error) error {
		// Opening the store rewrites its files.
		if err != nil || entry.IsDir() || strings.Contains(path, "/kv/") {
			return err
		}
		data, err := fs.ReadFile(volume, path)
		sums[path] = crc32.ChecksumIEEE(data)
		return err
	}))
	return sums
}

func TestStartupRefusesOldWALAfterRestore(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		token   string // with the default token, the restore derives the old IDs again
		rejoins bool
	}{{"restored", false}, {"restored", true}, {"etcd-cluster", false}, {"etcd-cluster", true}} {
		flag := fmt.Sprint(harness.AutoRejoinFlag, "=", c.rejoins)
		harness.RunParallel(t, c.token+" "+flag, func(t *testing.T) {
			cluster := clusterWithKey(t, true, flag)
			s := harness.Follower(t, cluster)
			file := saveSnapshotOf(t, s)
			harness.PutOnce(t, s, "only in the old WAL")
			harness.EmptyMembers(t, s)
			harness.MustRunChorad(t, append(harness.SnapshotRestoreArgs(s, file), "--initial-cluster-token", c.token)...)
			before := volumeChecksums(t, s)

			harness.LaunchMembers(t, s)
			requireExitStatus1(t, s)
			if line := lastLogLine(s); !strings.Contains(line, "--wal-dir") {
				t.Errorf("the last log line does not name --wal-dir: %s", line)
			}
			if after := volumeChecksums(t, s); !maps.Equal(before, after) {
				t.Errorf("the files have changed\nbefore: %v\nafter:  %v", before, after)
			}
		})
	}
}
