package api

// Tests what a backup location holds after another writer has used the cluster's history.

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"chorad.tests/api/harness"
)

// linkTo makes a copy that tolerates a concurrent writer.
func (a archive) linkTo(other archive) archive {
	for _, object := range a.objects("") {
		_ = os.MkdirAll(filepath.Dir(other.path(object)), 0o700)
		_ = os.Link(a.path(object), other.path(object))
	}
	return other
}

// A clone's segments appear just before the original uploads its own. The test copies the location
// before each later request of the original, and restores from each copy.
func TestUploadConflictIsSafeAtEveryStep(t *testing.T) {
	t.Parallel()
	a := newS3Archive(t)
	original := harness.Start(t, harness.Options{Env: a.env, Args: []string{"--backup-segment-interval", "50ms"}})
	client := httpClient(t, original)
	a.files.put(t, client, "shared", "value")
	shared := awaitUpload(t, original, uploadCaughtUp).History
	harness.Must(t, original.Signal(syscall.SIGSTOP))
	cloned := a.files.copyTo(newArchive(t))
	options := cloned.options()
	options.DataDir = filepath.Join(harness.TempDir(t), "clone")
	copyDir(t, original.DataDir, options.DataDir)
	harness.Must(t, original.Signal(syscall.SIGCONT))
	clone := harness.Start(t, options)
	write(t, httpClient(t, clone), "clone", 20, 10)
	cloned.put(t, httpClient(t, clone), "last", "of the clone")
	cloneHash := succeeds(httpClient(t, clone).HashKV(timeout(t), clone.Endpoint, 0)).Hash
	clone.Kill()

	var moments []archive
	var copied atomic.Int64
	var previous []string
	scratch := harness.TempDir(t)
	a.Inject(func(operation string) harness.S3Fault {
		if previous == nil && operation == "PutObject" {
			cloned.linkTo(a.files)
			previous = a.files.objects("")
		} else if now := a.files.objects(""); previous != nil && !slices.Equal(now, previous) {
			previous = now
			moments = append(moments, a.files.linkTo(archive(filepath.Join(scratch, fmt.Sprint(len(moments))))))
			copied.Add(1)
		}
		return harness.S3Healthy
	})
	succeeds(client.Put(timeout(t), "last", "of the original"))
	want := succeeds(client.HashKV(timeout(t), original.Endpoint, 0)).Hash
	own := awaitUpload(t, original, func(status uploadStatus) bool {
		return status.History != shared && status.Conflicts == 1 && uploadCaughtUp(status)
	}).History
	// A periodic audit can set the state to "ok" before the base job has deleted the segment.
	harness.Await(t, "six states of the location", func() bool { return copied.Load() >= 6 })
	original.Kill()
	a.InjectAlways(harness.S3Healthy) // it waits for the function above

	// The segment, the marker, the new history's segment, base and manifest, and the deletion.
	if len(moments) < 6 {
		t.Errorf("the location went through only %d states", len(moments))
	}
	for _, moment := range moments {
		moment.refuses(t, "two clusters wrote to")
		if !slices.ContainsFunc(moment.objects(".manifest"), func(name string) bool { return strings.HasPrefix(name, own) }) {
			moment.refuses(t, "two clusters wrote to this history", "--history", shared)
		}
	}
	for history, want := range map[string]uint32{own: want, shared: cloneHash} {
		if _, got := a.restoredHash(t, "--history", history); got != want {
			t.Errorf("history %s: want HashKV %d, got %d", history, want, got)
		}
	}
	a.run(t, 0, "Warning: two clusters wrote to history "+shared, "verify", "--history", shared)
	a.run(t, 0, "conflict: two clusters", "list")
	a.files.remove(shared + "/conflict")
	a.run(t, 1, "none has replaced all the others", "verify")
}

func TestUploadBaseAfterGap(t *testing.T) {
	t.Parallel()
	a, plug := unpluggableArchive(t)
	files := archive(filepath.Join(filepath.Dir(string(a)), "true"))
	s := harness.Start(t, a.options())
	requireNewRange := func(ranges int) {
		t.Helper()
		want := succeeds(httpClient(t, s).HashKV(timeout(t), s.Endpoint, 0))
		a.await(t, func(h archiveHistory) bool {
			return len(h.Ranges) == ranges && h.Ranges[ranges-1].To.Revision == want.Header.Revision
		})
		if _, got := a.restoredHash(t); got != want.Hash {
			t.Fatalf("want HashKV %d, got %d", want.Hash, got)
		}
	}
	awaitUpload(t, s, uploadCaughtUp)
	a.put(t, httpClient(t, s), "lost", "segment")
	lost := slices.Max(files.objects(".log"))
	a.put(t, httpClient(t, s), "next", "segment")

	// A new leader finds that a segment is missing.
	s.Kill()
	files.remove(lost)
	s.Restart(t)
	succeeds(httpClient(t, s).Put(timeout(t), "after", "the restart"))
	requireNewRange(2)

	// A former leader's gap marker arrives late, and without a base.
	history := awaitUpload(t, s, uploadCaughtUp).History
	plug(false)
	revision := succeeds(httpClient(t, s).Put(timeout(t), "given", "up")).Header.Revision
	awaitUpload(t, s, func(status uploadStatus) bool { return status.State == "failing" })
	index := succeeds(memberStatus(s)).RaftAppliedIndex
	files.write(fmt.Sprintf("%s/log/%016x-%016x-%016x-%016x.v1.gap", history, index, index, revision, 1), nil)
	plug(true)
	requireNewRange(3)
}
