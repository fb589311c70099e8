package platform

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"chorad.tests/api/harness"
)

// smallSnapshot saves a snapshot that holds the key "saved".
func smallSnapshot(t *testing.T) string {
	t.Helper()
	s := harness.Start(t, harness.Options{})
	defer s.Kill()
	harness.MustCall(t)(harness.NewClient(t, s).Put(harness.Context(t), "saved", "value"))
	return save(t, s)
}

func wantSavedKey(t *testing.T, s *harness.Server) {
	t.Helper()
	got, err := harness.NewClient(t, s).Get(harness.Context(t), "saved")
	if err != nil || len(got.Kvs) != 1 || string(got.Kvs[0].Value) != "value" {
		t.Errorf("the saved key: %v, %v", got, err)
	}
}

// TestAddressSpaceLimit runs everything that maps a store under `ulimit -v`.
func TestAddressSpaceLimit(t *testing.T) {
	if harness.Sanitized() {
		t.Skip("sanitizers need terabytes of address space")
	}
	t.Parallel()
	limit := []string{"sh", "-c", `ulimit -v 8388608 && exec "$@"`, "sh"}
	limited := func(t *testing.T, args ...string) {
		t.Helper()
		harness.MustRun(t, limit[0], append(append(limit[1:4:4], harness.Chorad(t)), args...)...)
	}
	file := smallSnapshot(t)

	for _, quota := range []string{"100000000", "0", "-1", "9223372036854775807"} {
		t.Run("import with quota "+quota, func(t *testing.T) {
			s := harness.New(t, harness.Options{Wrap: limit,
				Args: []string{"--quota-backend-bytes=" + quota}})
			harness.MustRun(t, harness.Tool(t, "etcdutl"), harness.SnapshotRestoreArgs(s, file)...)
			s.Restart(t)
			harness.MustCall(t)(harness.NewClient(t, s).Defragment(harness.Context(t), s.Endpoint))
			wantSavedKey(t, s)
		})
	}
	t.Run("offline tools", func(t *testing.T) {
		s := harness.New(t, harness.Options{Wrap: limit})
		limited(t, harness.SnapshotRestoreArgs(s, file)...)
		limited(t, "defrag", "--data-dir", s.DataDir)
		limited(t, "check", "--data-dir", s.DataDir)
		limited(t, "hashkv", file)
		s.Restart(t)
		wantSavedKey(t, s)
	})
	t.Run("snapshot larger than the member's quota", func(t *testing.T) {
		cluster := harness.StartCluster(t, harness.Options{Wrap: limit, Args: harness.ShortLog.Args},
			harness.ThreeMembers...)
		s := harness.Follower(t, cluster)
		s.Kill()
		harness.PutKeys(t, harness.NewClient(t, cluster.Others(s)[0]), "large", 400, 10000)
		s.SetArgs("--quota-backend-bytes", "500000")
		for range 2 {
			s.Restart(t)
			harness.SameHashes(t, cluster)
			s.Kill()
		}
		wantSnapshot(t, s)
	})
}

// fillDisk leaves `free` bytes on the file system and returns the filler's path.
func fillDisk(t *testing.T, disk string, free int) string {
	t.Helper()
	var fs syscall.Statfs_t
	harness.Must(t, syscall.Statfs(disk, &fs))
	filler := filepath.Join(disk, "filler")
	harness.Must(t, os.WriteFile(filler, make([]byte, int(fs.Bavail)*int(fs.Bsize)-free), 0o600))
	return filler
}

// TestFullDiskBeforeFirstWrite creates a store on a disk that has no space for LMDB's
// lock file, for its header, or for its first commit. Each attempt reports the cause,
// and succeeds once there is space.
func TestFullDiskBeforeFirstWrite(t *testing.T) {
	t.Parallel()
	file := smallSnapshot(t)
	for _, action := range []string{"first start", "import", "restore"} {
		t.Run(action, func(t *testing.T) {
			wal := []string{"--wal-dir", filepath.Join(harness.TempDir(t), "wal")}
			disk := harness.SmallDisk(t, 20)
			s := harness.New(t, harness.Options{DataDir: filepath.Join(disk, "data"), Args: wal})
			args := append(s.Flags(), wal...)
			switch action {
			case "import":
				harness.MustRun(t, harness.Tool(t, "etcdutl"), append(harness.SnapshotRestoreArgs(s, file), wal...)...)
			case "restore":
				args = append(harness.SnapshotRestoreArgs(s, file), wal...)
			}
			for _, freeKiB := range []int{0, 4, 40, 44} {
				filler := fillDisk(t, disk, freeKiB<<10)
				got := harness.RunChorad(t, args...)
				if got.Code != 1 || !strings.Contains(strings.ToLower(got.Stderr), "no space") {
					t.Errorf("%d KiB free: exit code %d: %s", freeKiB, got.Code,
						got.Stderr[max(0, len(got.Stderr)-400):])
				}
				harness.Must(t, os.Remove(filler))
				// The next attempt allocates the lock file again.
				_ = os.Remove(filepath.Join(s.DataDir, "member", "kv", "data.mdb-lock"))
			}
			if action == "restore" {
				harness.MustRunChorad(t, args...)
			}
			s.Restart(t)
			if action != "first start" {
				wantSavedKey(t, s)
			}
		})
	}
}

// TestDiskWithoutSizes uses a tmpfs without a limit, for which statfs reports zeros.
func TestDiskWithoutSizes(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Options{DataDir: filepath.Join(harness.SmallDisk(t, 0), "data")})
	client := harness.NewClient(t, s)
	harness.MustCall(t)(client.Put(harness.Context(t), "key", "value"))
	harness.MustCall(t)(client.Defragment(harness.Context(t), s.Endpoint))
	s.Shutdown(t)
	s.Restart(t)
	if !strings.Contains(s.Log(), `"checkpoint-revision"`) {
		t.Error("no index checkpoint was written")
	}
}

func storeFileMetric(t *testing.T, s *harness.Server) int64 {
	t.Helper()
	found := regexp.MustCompile(`(?m)^chorad_store_file_size_bytes (\S+)$`).
		FindStringSubmatch(harness.Fetch(t, "GET", s.ClientURL+"/metrics").Body)
	if found == nil {
		t.Fatal("chorad_store_file_size_bytes is missing")
	}
	bytes, err := strconv.ParseFloat(found[1], 64)
	harness.MustCall(t)(bytes, err)
	return int64(bytes)
}

// TestStalledSnapshotBoundsFile overwrites and compacts while a snapshot's client reads
// nothing. LMDB can reuse no page until the member ends that download.
func TestStalledSnapshotBoundsFile(t *testing.T) {
	t.Parallel()
	const quota, valueBytes = 64 << 20, 1 << 20
	must := harness.MustCall(t)
	s := harness.Start(t, harness.Options{Args: []string{"--unsafe-no-fsync",
		"--quota-backend-bytes", fmt.Sprint(quota)}})
	client := harness.NewClient(t, s)
	overwrite := func() {
		for i := range 10 {
			must(client.Put(harness.Context(t), fmt.Sprint(i), strings.Repeat("x", valueBytes)))
		}
		must(client.Compact(harness.Context(t), harness.HeadRevision(t, client),
			clientv3.WithCompactPhysical()))
	}
	overwrite()
	// With a fixed window the client library does not buffer the whole snapshot.
	conn, err := grpc.NewClient(s.Endpoint, grpc.WithInitialWindowSize(1<<16),
		grpc.WithTransportCredentials(insecure.NewCredentials()))
	must(conn, err)
	defer conn.Close()
	stream, err := pb.NewMaintenanceClient(conn).Snapshot(t.Context(), &pb.SnapshotRequest{})
	must(stream, err)
	must(stream.Recv())
	for range 13 {
		overwrite()
	}

	info, err := os.Stat(filepath.Join(s.DataDir, "member", "kv", "data.mdb"))
	must(info, err)
	if info.Size() > 2*quota {
		t.Errorf("the store file has grown to %d bytes", info.Size())
	}
	if reported := storeFileMetric(t, s); reported != info.Size() {
		t.Errorf("the metric is %d, the file has %d bytes", reported, info.Size())
	}
	if !s.WaitLog("too slow for the write load", harness.Patience()) {
		t.Error("the log does not explain why the download ended")
	}
	for err == nil {
		_, err = stream.Recv()
	}
	if !strings.Contains(err.Error(), "too slow for the write load") {
		t.Errorf("the client does not learn why the download ended: %v", err)
	}
	statusOf(t, save(t, s))
}

// TestThreadsFollowAffinity pins a member to one CPU.
func TestThreadsFollowAffinity(t *testing.T) {
	t.Parallel()
	status, err := os.ReadFile("/proc/self/status")
	harness.MustCall(t)(status, err)
	cpu := regexp.MustCompile(`Cpus_allowed_list:\s*(\d+)`).FindSubmatch(status)[1]
	s := harness.Start(t, harness.Options{Wrap: []string{"taskset", "-c", string(cpu)}})
	names, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/comm", s.Pid()))
	shards := 0
	for _, name := range names {
		if comm, _ := os.ReadFile(name); strings.HasPrefix(string(comm), "shard") {
			shards++
		}
	}
	if shards != 1 {
		t.Errorf("%d shard threads on one CPU", shards)
	}
}
