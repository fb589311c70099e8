package salvage

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"chorad.tests/api/harness"
)

// beginCopy reads the meta pages of the running member's database. The result reads the rest.
func beginCopy(t *testing.T, s *harness.Server) (finish func() string) {
	t.Helper()
	flush(t, s)
	file, err := os.Open(filepath.Join(s.DataDir, database))
	harness.Must(t, err)
	t.Cleanup(func() { file.Close() })
	head := make([]byte, 2*os.Getpagesize())
	_, err = io.ReadFull(file, head)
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
	call(t, s, "kv/compaction", `{"revision":10}`, &struct{}{})
	fill(t, s, 20, 100, 100)
	requireKeys(t, s, 100, 101)
	restore(t, finish(), harness.New(t, harness.Options{})).Expect(t, 0, "restored revision 2")
	s.AwaitLog(t, "finished scheduled compaction")
}

func TestReaderDelaysNothingThatIsAwaited(t *testing.T) {
	t.Parallel()
	const warning = "its copy may be unusable"
	s := harness.Start(t, harness.Options{})
	fill(t, s, 0, 20, 100)
	finish := beginCopy(t, s)
	call(t, s, "kv/compaction", `{"revision":10,"physical":true}`, &struct{}{})
	s.AwaitLog(t, warning)
	finish()

	beginCopy(t, s)
	fill(t, s, 20, 38, 1<<20)
	harness.Await(t, "a second warning", func() bool { return strings.Count(s.Log(), warning) == 2 })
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
