package salvage

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"chorad.tests/api/harness"
)

// beginCopy reads the meta pages of the running member's database. The result reads the rest.
func beginCopy(t *testing.T, s *harness.Server) (finish func() string) {
	t.Helper()
	flush(t, s)
	file := openDatabase(t, s)
	head := make([]byte, 2*os.Getpagesize())
	_, err := io.ReadFull(file, head)
	harness.Must(t, err)
	return func() string {
		rest, err := io.ReadAll(file)
		harness.Must(t, err)
		harness.Must(t, file.Close())
		return save(t, append(head, rest...))
	}
}

func TestCopyDuringWrites(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Options{Args: []string{"--backend-batch-limit=1"}})
	fill(t, s, 0, 20, 100)
	finish := beginCopy(t, s)
	fill(t, s, 20, 100, 100)
	requireKeys(t, s, 100, 101)
	restore(t, finish(), harness.New(t, harness.Options{})).Expect(t, 0, "restored revision 21 ")
}

const copyWarning = "its copy may be unusable"

// keepReading reads the running member's database until the test ends.
func keepReading(t *testing.T, s *harness.Server) {
	t.Helper()
	file := openDatabase(t, s)
	go func() {
		for {
			if _, err := file.ReadAt(make([]byte, 1), 0); err != nil {
				return
			}
			time.Sleep(50 * time.Millisecond)
		}
	}()
}

func TestReaderDelaysNoCompaction(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Options{})
	fill(t, s, 0, 20, 100)
	keepReading(t, s)
	call(t, s, "kv/compaction", `{"revision":10}`, &struct{}{})
	s.AwaitLog(t, "finished scheduled compaction")
}

// After a compaction, the member reads pages of its own file to measure their unused space.
func TestOwnReadsAreNoCopy(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Options{})
	fill(t, s, 0, 20, 100)
	for revision := 5; revision < 20; revision += 3 {
		call(t, s, "kv/compaction", fmt.Sprintf(`{"revision":%d,"physical":true}`, revision), &struct{}{})
		writeFor(t, s, 200*time.Millisecond)
	}
	if s.WaitLog(copyWarning, time.Second) {
		t.Error("the member took its own reads for a copy")
	}
}

func TestReaderDelaysBoundedWrites(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Options{})
	keepReading(t, s)
	fill(t, s, 0, 18, 1<<20)
	s.AwaitLog(t, copyWarning)
}

// writeFor makes one small write after another for this long. Each could be a commit.
func writeFor(t *testing.T, s *harness.Server, duration time.Duration) {
	t.Helper()
	for i, end := 1000, time.Now().Add(duration); time.Now().Before(end); i++ {
		fill(t, s, i, i+1, 100)
		time.Sleep(100 * time.Millisecond)
	}
}

func openDatabase(t *testing.T, s *harness.Server) *os.File {
	t.Helper()
	file, err := os.Open(filepath.Join(s.DataDir, database))
	harness.Must(t, err)
	t.Cleanup(func() { file.Close() })
	return file
}

// awaitPeriodicFlush makes a write, and waits until it has reached the database.
func awaitPeriodicFlush(t *testing.T, s *harness.Server) {
	t.Helper()
	size := func() int64 {
		info, err := os.Stat(filepath.Join(s.DataDir, database))
		harness.Must(t, err)
		return info.Size()
	}
	before := size()
	fill(t, s, 0, 1, 500_000)
	// Within the full patience, the database can also change for another reason.
	if !harness.Eventually(harness.Patience()/2, func() bool { return size() > before }) {
		t.Fatal("the write has not been flushed")
	}
}

// cp copies a file in one system call, so a slow one shows no sign of life until it ends.
func TestSlowCopy(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Options{Args: []string{"--backend-batch-limit=1"}})
	fill(t, s, 0, 20, 100)
	finish := beginCopy(t, s)
	writeFor(t, s, 5*time.Second)
	restore(t, finish(), harness.New(t, harness.Options{})).Expect(t, 0, "restored revision 21 ")
	awaitPeriodicFlush(t, s)
}

// inotify merges equal events while the member is idle.
func TestCopyBesideOtherReaders(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Options{Args: []string{"--backend-batch-limit=1"}})
	fill(t, s, 0, 20, 100)
	call(t, s, "maintenance/defragment", "{}", &struct{}{})
	flush(t, s)
	early, late := openDatabase(t, s), openDatabase(t, s)
	finish := beginCopy(t, s)
	last := openDatabase(t, s)
	early.Close()
	late.Close()
	fill(t, s, 20, 100, 100)
	last.Close()
	fill(t, s, 100, 200, 100)
	restore(t, finish(), harness.New(t, harness.Options{})).Expect(t, 0, "restored revision 21 ")
	awaitPeriodicFlush(t, s)
	if strings.Contains(s.Log(), copyWarning) {
		t.Error("the member warns of a consistent copy")
	}
}

func TestPermanentReaderDelaysFlushesOnce(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Options{Args: []string{"--backend-batch-limit=1"}})
	openDatabase(t, s)
	for i := range 10 {
		fill(t, s, i, i+1, 100)
		flush(t, s)
	}
	s.AwaitLog(t, copyWarning)
	awaitPeriodicFlush(t, s)

	finish := beginCopy(t, s)
	fill(t, s, 20, 100, 100)
	restore(t, finish(), harness.New(t, harness.Options{})).Expect(t, 0, "restored revision 12 ")
	awaitPeriodicFlush(t, s)
	if n := strings.Count(s.Log(), copyWarning); n != 1 {
		t.Errorf("%d warnings, want 1", n)
	}
}

func TestTornCopy(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Options{})
	fill(t, s, 0, 20, 100)
	finish := beginCopy(t, s)
	for i := 20; i < 30; i++ {
		fill(t, s, i, i+1, 100)
		flush(t, s)
	}
	s.AwaitLog(t, copyWarning)
	torn := finish()
	restore(t, torn, harness.New(t, harness.Options{})).Expect(t, 1, "changed while it was copied.*etcdctl snapshot save")
	s.Kill()
	harness.Must(t, os.WriteFile(filepath.Join(s.DataDir, database), read(t, torn), 0o600))
	requireNoStart(t, s, "etcdctl snapshot save")
}

func TestCopyDuringDefragmentation(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Options{})
	fill(t, s, 0, 6, 500_000)
	finish := beginCopy(t, s)
	call(t, s, "maintenance/defragment", "{}", &struct{}{})
	harness.Await(t, "the old file to be closed", func() bool {
		links, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", s.Pid()))
		for _, link := range links {
			if target, _ := os.Readlink(link); strings.HasSuffix(target, "data.mdb (deleted)") {
				return false
			}
		}
		return true
	})
	requireRestored(t, finish(), 6, "")
}
