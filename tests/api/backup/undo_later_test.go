package backup

// Tests that `chorad undo --until-revision` restores no key that has changed after that revision.

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"chorad.tests/api/harness"
)

func TestUndoSkipsLaterChanges(t *testing.T) {
	t.Parallel()
	for name, binary := range map[string]string{"chorad": harness.Chorad(t), "etcd": harness.Tool(t, "etcd")} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := harness.Start(t, harness.Options{Binary: binary, DataDir: harness.Memory(t),
				Args: []string{"--bcrypt-cost", "4"}})
			lab := func(prefix string) harness.UndoLab {
				return harness.UndoLab{T: t, Client: harness.NewClient(t, s), URL: s.ClientURL, Prefix: prefix}
			}
			undoAmongLiveKeys(lab("/many/"))
			undoMeetsDeleteDuringRun(lab("/during/"))
			undoDeletedAgain(lab("/app/"), s)
		})
	}
}

func putNumbered(l harness.UndoLab, count int, format string) (revision int64) {
	for i := 0; i < count; i += 100 {
		var ops []clientv3.Op
		for j := range 100 {
			ops = append(ops, clientv3.OpPut(l.Prefix+fmt.Sprintf(format, i+j), "old"))
		}
		revision = l.Do(ops...)
	}
	return revision
}

// undoDeletedAgain runs as a user that has only the prefix.
func undoDeletedAgain(l harness.UndoLab, s *harness.Server) {
	for _, key := range []string{"deleted", "expired", "lost", "reverted"} {
		l.Put(key, "old")
	}
	bad := l.Do(clientv3.OpDelete(l.Prefix+"d", clientv3.WithRange(l.Prefix+"r")),
		clientv3.OpPut(l.Prefix+"reverted", "wrong"))
	lease, err := l.Client.Grant(harness.Context(l.T), 600)
	harness.Must(l.T, err)
	l.Put("deleted", "new")
	l.Del("deleted")
	l.Put("expired", "new", clientv3.WithLease(lease.ID))
	harness.Succeeds(l.Client.Revoke(harness.Context(l.T), lease.ID))
	for _, line := range []string{"user add root:x", "user grant-role root root", "user add app:x", "role add app",
		"role grant-permission app --prefix readwrite /app/", "user grant-role app app", "auth enable"} {
		s.Etcdctl(strings.Fields(line)...).Expect(l.T, 0, "")
	}
	args := []any{"--user", "app:x", "--to-revision", bad - 1, "--yes", "--until-revision", bad}
	const skipped = "deleted:changed_since expired:changed_since"
	l.WantActions(l.Run(3, append(args, "--only-deletes")...), skipped+" lost:restore")
	l.WantActions(l.Run(3, args...), skipped+" reverted:revert")
	if got := harness.RunChorad(l.T, l.Args(args...)...); got.Code != 3 ||
		!strings.Contains(got.Stdout, `skip (changed since)  "/app/expired"`) ||
		!strings.Contains(got.Stdout, "omit --until-revision") {
		l.T.Fatalf("%+v", got)
	}
	l.WantActions(l.Run(0, args[:5:5]...), "deleted:restore expired:restore")
}

// undoAmongLiveKeys has more ranges of missing keys than one batch watches.
func undoAmongLiveKeys(l harness.UndoLab) {
	const count = 2100
	good := putNumbered(l, count, "%04d/config")
	bad := l.Del("")
	putNumbered(l, count, "%04d/health")
	for _, key := range []string{"0000/config", "2047/config", "2048/config", "2099/config"} {
		l.Put(key, "new")
		l.Del(key)
	}
	got := l.Run(3, "--to-revision", good, "--until-revision", bad, "--yes").Counts
	if got["changed_since"] != 4 || got["restore"] != count-4 {
		l.T.Fatal(got)
	}
	if got := l.Run(0, "--to-revision", good, "--overwrite").Counts; got["restore"] != 4 {
		l.T.Fatal(got)
	}
}

// undoMeetsDeleteDuringRun pauses undo by not reading its output.
func undoMeetsDeleteDuringRun(l harness.UndoLab) {
	const count, format = 1000, "%0400d"
	good := putNumbered(l, count, format)
	bad := l.Del("")
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, harness.Chorad(l.T),
		l.Args("--to-revision", good, "--until-revision", bad, "--yes")...)
	pipe, err := cmd.StdoutPipe()
	harness.Must(l.T, err)
	harness.Must(l.T, cmd.Start())
	out := bufio.NewReader(pipe)
	for range 2 {
		_, err := out.ReadString('\n')
		harness.Must(l.T, err)
	}
	l.Put(fmt.Sprintf(format, count-1), "new")
	l.Del(fmt.Sprintf(format, count-1))
	text, _ := io.ReadAll(out)
	_ = cmd.Wait()
	if cmd.ProcessState.ExitCode() != 3 || !strings.Contains(string(text), "999 restored, 1 changed since, ") {
		l.T.Fatalf("%v: %s", cmd.ProcessState, text[max(0, len(text)-500):])
	}
}

func TestUndoSkipsLaterChangesInBackup(t *testing.T) {
	t.Parallel()
	l, url := startBackedUp(t)
	awaitUndoable(t, url, 1)
	compact := func(revision int64) { harness.Succeeds(l.Client.Compact(harness.Context(t), revision)) }
	for _, key := range []string{"a", "b", "c", "d"} {
		l.Put(key, "old")
	}
	bad := l.Del("")
	l.Put("a", "new")
	l.Del("a")
	// The replay of this compaction removes every trace of "a".
	compact(l.Put("z", "kept"))
	uploaded := l.Put("b", "new")
	awaitUndoable(t, url, uploaded)
	// The copy ends here, so only the store has the deletes below. The first is at its compacted revision.
	frozen := filepath.Join(harness.TempDir(t), "copy")
	if !harness.Eventually(harness.Patience(), func() bool {
		return os.RemoveAll(frozen) == nil && os.CopyFS(frozen, os.DirFS(strings.TrimPrefix(url, "file://"))) == nil
	}) {
		t.Fatal("cannot copy the backup")
	}
	compact(l.Del("b"))
	l.Put("c", "new")
	last := l.Del("c")
	args := []any{"--backup-url", "file://" + frozen, "--to-revision", bad - 1, "--until-revision", bad}
	l.WantActions(l.Run(3, args...), "a:changed_since b:changed_since c:changed_since d:restore z:created_since")

	// Now neither the copy nor the store has the changes of "c".
	compact(l.Put("z", "kept"))
	got := harness.RunChorad(t, l.Args(append(args, "--yes")...)...)
	if got.Code != 3 || !strings.Contains(got.Stdout, "4 not checked") ||
		!strings.Contains(got.Stdout, fmt.Sprint("a gap after revision ", uploaded)) {
		t.Fatalf("%+v", got)
	}
	l.WantState(map[string]string{"z": "kept"})
	l.WantActions(l.Run(0, args[:4:4]...), "a:restore b:restore c:restore d:restore z:created_since")

	awaitUndoable(t, url, last+1)
	args[1] = url
	l.Run(3, append(args, "--yes")...)
	l.WantState(map[string]string{"d": "old", "z": "kept"})
}
