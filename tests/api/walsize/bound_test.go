// Package walsize tests that large requests cannot make the WAL grow beyond its bound.
package walsize

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"chorad.tests/api/harness"
)

// Only the WAL's size causes a snapshot record or a flush. The first segment has 4 MB, and the others 64 MB.
var sizeOnly = []string{"--max-wals=1", "--snapshot-count=100000", "--backend-batch-interval=1h"}

var megabyte = strings.Repeat("x", 1e6)

// A request adds 1 MB to the WAL.
type request func(ctx context.Context, client *clientv3.Client) error

func failedSwap(ctx context.Context, client *clientv3.Client) error {
	_, err := client.Txn(ctx).If(clientv3.Compare(clientv3.Version("missing"), ">", 0)).
		Then(clientv3.OpPut("missing", megabyte)).Commit()
	return err
}

func refusedPut(ctx context.Context, client *clientv3.Client) error {
	_, err := client.Put(ctx, "missing", megabyte, clientv3.WithLease(1))
	if errors.Is(err, rpctypes.ErrLeaseNotFound) {
		return nil
	}
	return err
}

func largePut(ctx context.Context, client *clientv3.Client) error {
	_, err := client.Put(ctx, "large", megabyte)
	return err
}

func send(t *testing.T, s *harness.Server, count int, r request) {
	t.Helper()
	client := harness.NewClient(t, s)
	for range count {
		harness.Await(t, "a large request", func() bool {
			ctx, cancel := context.WithTimeout(t.Context(), 15*time.Second)
			defer cancel()
			return r(ctx, client) == nil
		})
	}
}

// awaitPurge waits until the oldest segment has at least this sequence number.
func awaitPurge(t *testing.T, s *harness.Server, sequence int) {
	t.Helper()
	harness.Await(t, fmt.Sprintf("the removal of %d segments of %s", sequence, s.Name), func() bool {
		names := harness.Succeeds(filepath.Glob(filepath.Join(s.DataDir, "member/wal/*.wal")))
		return len(names) > 0 && filepath.Base(names[0]) >= fmt.Sprintf("%016x", sequence)
	})
}

// No single run of the member writes a whole segment.
func TestBoundHoldsAcrossRestarts(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Options{Args: sizeOnly})
	harness.PutOnce(t, s, "before")
	for _, r := range []request{largePut, failedSwap, refusedPut, failedSwap, refusedPut} {
		s.Kill()
		s.Restart(t)
		send(t, s, 30, r)
	}
	awaitPurge(t, s, 3)
	s.Kill()
	s.Restart(t)
	harness.RequireKey(t, s, "before")
	harness.RequireKey(t, s, "large")
}

func TestLargeWALShrinksAfterStartup(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Options{Args: []string{"--max-wals=0"}})
	send(t, s, 80, failedSwap)
	s.Shutdown(t)
	if strings.Contains(s.Log(), "saved snapshot record") {
		t.Error("the member has saved a record, although it keeps all segments")
	}
	s.SetArgs(sizeOnly...)
	s.Restart(t)
	awaitPurge(t, s, 2)
}

// The others release their second segment while the follower is down, and then restart.
func TestFollowerNeedsNoSnapshot(t *testing.T) {
	t.Parallel()
	cluster := harness.StartCluster(t, harness.Options{Args: sizeOnly}, harness.ThreeMembers...)
	late := harness.Follower(t, cluster)
	others := cluster.Others(late)
	send(t, late, 115, failedSwap)
	harness.PutDurably(t, late, "before")
	late.Shutdown(t)
	send(t, others[0], 30, failedSwap)
	harness.PutOnce(t, others[0], "after")
	for _, s := range others {
		awaitPurge(t, s, 2)
	}
	cluster.Kill()
	harness.Must(t, cluster.Run())
	harness.RequireKey(t, late, "after")
	awaitPurge(t, late, 2)
	if strings.Contains(late.Log(), "applying snapshot") {
		t.Errorf("the follower has needed a snapshot:\n%s", late.LogTail(20))
	}
}

func TestBackupGetsNoGap(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(harness.TempDir(t), "backup")
	harness.Must(t, os.Mkdir(dir, 0o700))
	s := harness.Start(t, harness.Options{Args: append([]string{"--backup-url=file://" + dir,
		"--backup-segment-interval=100ms"}, sizeOnly...)})
	harness.PutOnce(t, s, "before")
	harness.AwaitUpload(t, s, harness.UploadCaughtUp)
	harness.Must(t, os.Rename(dir, dir+".away"))
	harness.WriteFile(t, dir, "not a directory", 0o600)
	send(t, s, 80, failedSwap)
	harness.Await(t, "two records", func() bool { return strings.Count(s.Log(), "saved snapshot record") >= 2 })
	harness.Must(t, os.Remove(dir))
	harness.Must(t, os.Rename(dir+".away", dir))
	if status := harness.AwaitUpload(t, s, harness.UploadCaughtUp); status.Gaps != 0 {
		t.Errorf("the backup has %d gaps", status.Gaps)
	}
	harness.RequireUploaded(t, harness.Archive(dir), s)
}

// startTrial returns a member that has imported the directory of etcd 3.7.
func startTrial(t *testing.T) *harness.Server {
	t.Helper()
	s := harness.Start(t, harness.Options{Binary: harness.Tool(t, "etcd")})
	s.AwaitStorageVersion(t)
	s.Shutdown(t)
	s.SetBinary(harness.Chorad(t))
	s.SetArgs(sizeOnly...)
	s.Restart(t)
	return s
}

// etcd 3.7 cannot return after a snapshot record.
func TestTrialStillReturns(t *testing.T) {
	t.Parallel()
	s := startTrial(t)
	send(t, s, 75, failedSwap)
	harness.PutOnce(t, s, "trial")
	s.Shutdown(t)
	database := filepath.Join(s.DataDir, "member/snap/db")
	if err := os.Rename(database+".frozen", database); !errors.Is(err, os.ErrNotExist) {
		harness.Must(t, err)
	}
	if _, err := os.Stat(database); err != nil {
		t.Fatalf("the member has given up etcd's database:\n%s", s.LogTail(20))
	}
	s.SetBinary(harness.Tool(t, "etcd"))
	s.SetArgs()
	s.Restart(t)
	harness.RequireKey(t, s, "trial")
}

func TestTrialEndsBeforeTheDiskIsFull(t *testing.T) {
	harness.ReleaseOnly(t)
	t.Parallel()
	s := startTrial(t)
	send(t, s, 850, failedSwap)
	awaitPurge(t, s, 10)
	s.AwaitLog(t, "renamed etcd's database, which is out of date")
}

// The leader has not failed to upload anything, so the limit for outages does not apply.
func TestBurstLeavesNoGap(t *testing.T) {
	t.Parallel()
	dir := harness.TempDir(t)
	s := harness.Start(t, harness.Options{Args: []string{"--backup-url=file://" + dir, "--backup-segment-interval=1h",
		"--backup-max-wal-bytes=1000000", "--max-wals=1", "--snapshot-count=2"}})
	harness.AwaitUpload(t, s, harness.UploadCaughtUp)
	send(t, s, 6, failedSwap)
	records := strings.Count(s.Log(), "saved snapshot record")
	harness.Await(t, "two more records", func() bool {
		harness.PutOnce(t, s, "after")
		return strings.Count(s.Log(), "saved snapshot record") >= records+2
	})
	harness.Run(t, harness.Chorad(t), "backup", "now", "--endpoints", s.ClientURL, "--dial-timeout", harness.Patience().String(),
		"--command-timeout", harness.Patience().String()).Expect(t, 0, "")
	if status := harness.AwaitUpload(t, s, func(harness.UploadStatus) bool { return true }); status.Gaps != 0 {
		t.Errorf("the backup has %d gaps", status.Gaps)
	}
}
