package localfaults

// With no live key, a compaction and a scan compute different hashes of the same data.

import (
	"io"
	"regexp"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"chorad.tests/api/harness"
)

// deleteLastKey leaves a store whose only key was live at the latest compaction.
func deleteLastKey(t *testing.T, m member) {
	t.Helper()
	harness.Must(t, m.put(nil))
	m.compact()
	must(m, m.kv.DeleteRange, &pb.DeleteRangeRequest{Key: []byte("key")})
}

func awaitNextHash(t *testing.T, m member) {
	t.Helper()
	pattern := regexp.MustCompile(`hash_rev_duration_seconds_count \d+`)
	seen := map[string]bool{}
	harness.Await(t, "the backup's periodic hash", func() bool {
		response, err := m.HTTP(harness.Patience()).Get(m.ClientURL + "/metrics")
		harness.Must(t, err)
		defer response.Body.Close()
		page, err := io.ReadAll(response.Body)
		harness.Must(t, err)
		seen[string(pattern.Find(page))] = true
		return len(seen) > 1
	})
}

func TestBackupWithoutLiveKeyRestores(t *testing.T) {
	t.Parallel()
	dir := harness.TempDir(t)
	url := "--backup-url=file://" + dir + "/backup"
	m := connect(t, harness.Start(t, harness.Options{Args: []string{url, "--backup-base-interval=30s"}}))
	harness.Await(t, "the first base", func() bool {
		return harness.Run(t, m.Binary, "backup", "verify", url).Code == 0
	})
	deleteLastKey(t, m)
	awaitNextHash(t, m)
	m.compact()
	harness.Must(t, m.put(nil))
	harness.Await(t, "a restore of the last put", func() bool {
		r := harness.Run(t, m.Binary, "backup", "restore", url, "--data-dir", harness.TempDir(t)+"/restored")
		return strings.Contains(r.Expect(t, 0, ""), "restored revision 4 ")
	})
	harness.Run(t, m.Binary, "backup", "verify", url).Expect(t, 0, "")
}

// The restarted member scans its store, and the others return their compaction's hash.
func TestInitialCheckWithoutLiveKey(t *testing.T) {
	t.Parallel()
	cluster := harness.NewCluster(t, harness.Options{}, "", harness.Tool(t, "etcd"), "")
	a, etcd, restarted := start(t, cluster)
	deleteLastKey(t, restarted)
	restarted.Shutdown(t)
	a.compact()
	for _, m := range []member{a, etcd} {
		harness.Await(t, "both compactions", func() bool { return strings.Count(m.Log(), "storing new hash") == 2 })
	}
	restarted.AddArgs("--feature-gates=InitialCorruptCheck=true")
	restarted.Restart(t)
	if !restarted.WaitLog("initial corruption checking passed", harness.Patience()) {
		t.Fatal(restarted.LogTail(20))
	}
}

func TestHashCheckLogsThatNoPeerWasCompared(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Options{Args: []string{
		"--feature-gates=CompactHashCheck=true", "--compact-hash-check-time=200ms"}})
	connect(t, s).compact()
	if !s.WaitLog(`finished compaction hash check","number-of-peers-checked":0`, harness.Patience()) {
		t.Fatal(s.LogTail(20))
	}
}
