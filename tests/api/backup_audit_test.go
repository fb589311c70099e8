package api

// The leader notices what the backup location has lost, and the state "ok" waits for that.

import (
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"chorad.tests/api/harness"
)

// requireLatestRestored requires that the end of the backup has the member's HashKV.
func requireLatestRestored(t *testing.T, a archive, s *harness.Server, flags ...string) {
	t.Helper()
	want := succeeds(httpClient(t, s).HashKV(timeout(t), s.Endpoint, 0)).Hash
	if _, got := a.restoredHash(t, flags...); got != want {
		t.Fatalf("want HashKV %d, got %d", want, got)
	}
}

// idleMember has a base and three later segments.
func idleMember(t *testing.T, a archive, flags ...string) *harness.Server {
	t.Helper()
	s := harness.Start(t, a.options(flags...))
	awaitUpload(t, s, uploadCaughtUp)
	for _, key := range []string{"a", "b", "c"} {
		a.put(t, httpClient(t, s), key, "value")
	}
	return s
}

func (a archive) fromEnd(suffix string, n int) string {
	names := a.objects(suffix)
	return names[len(names)-n]
}

func (a archive) flip(object string) {
	data := a.read(object)
	data[len(data)/2]++
	succeeds(0, os.WriteFile(a.path(object), data, 0o600))
}

func TestAuditReplacesLosses(t *testing.T) {
	t.Parallel()
	losses := map[string]func(t *testing.T, a archive){
		"everything": func(t *testing.T, a archive) {
			history := a.newest(t).History
			harness.Must(t, os.Rename(a.path(history), filepath.Join(harness.TempDir(t), history)))
		},
		"base":              func(_ *testing.T, a archive) { a.remove(a.fromEnd(".zst", 1)) },
		"manifest":          func(_ *testing.T, a archive) { a.remove(a.fromEnd(".manifest", 1)) },
		"last segment":      func(_ *testing.T, a archive) { a.remove(a.fromEnd(".log", 1)) },
		"earlier segment":   func(_ *testing.T, a archive) { a.remove(a.fromEnd(".log", 2)) },
		"truncated base":    func(t *testing.T, a archive) { harness.Must(t, os.Truncate(a.path(a.fromEnd(".zst", 1)), 9)) },
		"truncated segment": func(t *testing.T, a archive) { harness.Must(t, os.Truncate(a.path(a.fromEnd(".log", 2)), 9)) },
		"altered manifest":  func(_ *testing.T, a archive) { a.flip(a.fromEnd(".manifest", 1)) },
		"failed verification": func(t *testing.T, a archive) {
			a.flip(a.fromEnd(".log", 2))
			a.run(t, 3, "altered", "verify")
		},
	}
	for _, name := range slices.Sorted(maps.Keys(losses)) {
		runParallel(t, name, func(t *testing.T) {
			a := newArchive(t)
			s := idleMember(t, a)
			losses[name](t, a)
			got := awaitUpload(t, s, func(status uploadStatus) bool { return status.Gaps > 0 && uploadCaughtUp(status) })
			if got.Gaps != 1 || !strings.Contains(s.Log(), "the backup has a gap") {
				t.Errorf("want one gap in the status and the log: %+v", got)
			}
			requireLatestRestored(t, a, s)
			a.run(t, 0, "0 problem(s)", "verify", "--newest", "--dry-run")
		})
	}
}

func TestAuditReportsDeniedReads(t *testing.T) {
	t.Parallel()
	a := newS3Archive(t)
	s := harness.Start(t, harness.Options{Env: a.env, Args: []string{"--backup-segment-interval", "50ms"}})
	awaitUpload(t, s, uploadCaughtUp)
	a.Inject(func(operation string) harness.S3Fault {
		return map[string]harness.S3Fault{"GetObject": harness.S3Denied}[operation]
	})
	awaitCondition(t, s, "it takes two more bases", func() bool { return len(a.files.objects(".manifest")) >= 3 })
	awaitUpload(t, s, func(got uploadStatus) bool {
		return got.State == "failing" && strings.Contains(got.Error, "AccessDenied") && got.Gaps > 0
	})
	a.InjectAlways(harness.S3Healthy)
	awaitUpload(t, s, uploadCaughtUp)
	a.run(t, 0, "0 problem(s)", "verify")
}

func TestAuditNeverRecreatesDirectory(t *testing.T) {
	t.Parallel()
	a := newArchive(t)
	s := idleMember(t, a)
	away := string(a) + ".away"
	harness.Must(t, os.Rename(string(a), away))
	isGone := func(status uploadStatus) bool {
		return status.State == "failing" && strings.Contains(status.Error, "mount it")
	}
	awaitUpload(t, s, isGone)
	putOnce(t, s, "while it is away")
	s.Shutdown(t)
	s.Restart(t)
	awaitUpload(t, s, isGone)

	harness.Must(t, os.Rename(away, string(a)))
	if got := awaitUpload(t, s, uploadCaughtUp); got.Gaps != 0 {
		t.Errorf("the outage has left a gap: %+v", got)
	}
	requireUploaded(t, a, s)
}

// An empty mount point looks like an emptied location.
func TestAuditReportsEmptyLocationAfterRestart(t *testing.T) {
	t.Parallel()
	a := newArchive(t)
	s := idleMember(t, a)
	s.Shutdown(t)
	harness.Must(t, os.RemoveAll(a.path(a.newest(t).History)))
	s.Restart(t)
	if got := awaitUpload(t, s, uploadCaughtUp); got.Gaps != 1 {
		t.Errorf("want one gap: %+v", got)
	}
	requireLatestRestored(t, a, s)
}

func TestAuditNoticesEmptySegmentAfterRestart(t *testing.T) {
	t.Parallel()
	a := newArchive(t)
	s := idleMember(t, a)
	s.Kill()
	harness.Must(t, os.Truncate(a.path(a.fromEnd(".log", 2)), 0))
	s.Restart(t)
	awaitUpload(t, s, uploadCaughtUp)
	requireLatestRestored(t, a, s)
}

func TestAuditNoticesServerThatStoresNothing(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet {
			_, _ = w.Write([]byte("<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>"))
		}
	}))
	defer server.Close()
	s := harness.Start(t, harness.Options{
		Args: []string{"--backup-url", "s3://bucket/prefix", "--backup-s3-endpoint", server.URL,
			"--backup-segment-interval", "50ms"},
		Env: []string{"AWS_ACCESS_KEY_ID=id", "AWS_SECRET_ACCESS_KEY=secret"}})
	defer s.Kill()
	awaitUpload(t, s, func(status uploadStatus) bool {
		if status.State == "ok" {
			t.Fatal("the state is ok")
		}
		return strings.Contains(status.Error, "does not list it")
	})
}
