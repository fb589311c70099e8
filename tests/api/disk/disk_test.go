// Package disk tests how members and commands write to the disk, and how often they wait for it.
package disk

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"chorad.tests/api/harness"
)

// slowWriteback returns a command prefix that delays and records each sync_file_range call.
func slowWriteback(trace string) []string {
	return []string{"strace", "-D", "-f", "-y", "-qq", "--seccomp-bpf", "-A", "-o", trace, "-e", "signal=none",
		"-e", "trace=sync_file_range", "-e", "inject=sync_file_range:delay_exit=50000"}
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	harness.Must(t, err)
	return string(text)
}

// requireFewWaits allows for a stall during a measurement of the disk. One wait for every 256 KiB would make about 100.
func requireFewWaits(t *testing.T, trace, file string) {
	t.Helper()
	text := readFile(t, trace)
	waits := 0
	for line := range strings.Lines(text) {
		if strings.Contains(line, file) && strings.Contains(line, "WAIT_") {
			waits++
		}
	}
	if waits == 0 || waits > 50 {
		t.Errorf("%s waited for the disk %d times, want 1 to 50:\n%s", file, waits, text)
	}
}

func TestBulkWritesRarelyWait(t *testing.T) {
	t.Parallel()
	dir := harness.TempDir(t)
	trace, image := filepath.Join(dir, "trace"), filepath.Join(dir, "snapshot.db")
	first, joiner := needSnapshot(t, harness.Options{Wrap: slowWriteback(trace)}, 220)
	harness.Must(t, joiner.Run())
	for line := range strings.Lines(readFile(t, trace)) {
		if strings.Contains(line, "/snap/tmp") && strings.Contains(line, "RANGE_WRITE") {
			t.Fatalf("a small image was written to the disk: %s", line)
		}
	}
	requireFewWaits(t, trace, "/kv.new/")

	first.Etcdctl("snapshot", "save", image).Expect(t, 0, "")
	restore := slices.Concat(slowWriteback(trace), []string{harness.Chorad(t)},
		harness.SnapshotRestoreArgs(harness.New(t, harness.Options{}), image))
	harness.Command(t, harness.Patience(), "", nil, restore[0], restore[1:]...).Expect(t, 0, "restored")
	requireFewWaits(t, trace, "/member.tmp/kv/")
}

// Each of these writes bypasses the page cache, and so waits for the disk.
func TestNewWALIsFilledByFewWrites(t *testing.T) {
	t.Parallel()
	trace := filepath.Join(harness.TempDir(t), "trace")
	harness.Start(t, harness.Options{Wrap: []string{"strace", "-D", "-f", "-y", "-qq", "--seccomp-bpf", "-o", trace,
		"-e", "signal=none", "-e", "trace=pwrite64"}})
	text := readFile(t, trace)
	if writes := strings.Count(text, "/0.tmp>"); writes == 0 || writes > 8 {
		t.Errorf("the first segment took %d writes, want 1 to 8:\n%s", writes, text)
	}
}

func TestFewPutsCauseOneCommitPerSecond(t *testing.T) {
	t.Parallel()
	const commits = "etcd_disk_backend_commit_duration_seconds_count"
	s := harness.Start(t, harness.Options{})
	s.AwaitStorageVersion(t)
	client := harness.NewClient(t, s)
	began, before := time.Now(), harness.Metric(t, s, commits)
	for range 30 {
		_, err := client.Put(harness.Context(t), "key", "value")
		harness.Must(t, err)
		time.Sleep(100 * time.Millisecond)
	}
	harness.AwaitMetric(t, s, commits, int(before)+1)
	// The records of the startup may still need two commits.
	got := harness.Metric(t, s, commits) - before
	if limit := time.Since(began).Seconds() + 3; got > limit {
		t.Errorf("30 puts caused %.0f commits, want at most %.0f", got, limit)
	}
}
