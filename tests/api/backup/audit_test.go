package backup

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
func requireLatestRestored(t *testing.T, a harness.Archive, s *harness.Server, flags ...string) {
	t.Helper()
	want := harness.Succeeds(harness.NewClient(t, s).HashKV(harness.Context(t), s.Endpoint, 0)).Hash
	if _, got := a.RestoredHash(t, flags...); got != want {
		t.Fatalf("want HashKV %d, got %d", want, got)
	}
}

// idleMember has a base and three later segments.
func idleMember(t *testing.T, a harness.Archive, flags ...string) *harness.Server {
	t.Helper()
	s := harness.Start(t, a.Options(flags...))
	harness.AwaitUpload(t, s, harness.UploadCaughtUp)
	for _, key := range []string{"a", "b", "c"} {
		a.Put(t, harness.NewClient(t, s), key, "value")
	}
	return s
}

func TestAuditReplacesLosses(t *testing.T) {
	t.Parallel()
	losses := map[string]func(t *testing.T, a harness.Archive){
		"everything": func(t *testing.T, a harness.Archive) {
			history := a.Newest(t).History
			harness.Must(t, os.Rename(a.Path(history), filepath.Join(harness.TempDir(t), history)))
		},
		"base":              func(_ *testing.T, a harness.Archive) { a.Remove(a.FromEnd(".zst", 1)) },
		"manifest":          func(_ *testing.T, a harness.Archive) { a.Remove(a.FromEnd(".manifest", 1)) },
		"last segment":      func(_ *testing.T, a harness.Archive) { a.Remove(a.FromEnd(".log", 1)) },
		"earlier segment":   func(_ *testing.T, a harness.Archive) { a.Remove(a.FromEnd(".log", 2)) },
		"truncated base":    func(t *testing.T, a harness.Archive) { harness.Must(t, os.Truncate(a.Path(a.FromEnd(".zst", 1)), 9)) },
		"truncated segment": func(t *testing.T, a harness.Archive) { harness.Must(t, os.Truncate(a.Path(a.FromEnd(".log", 2)), 9)) },
		"altered manifest":  func(_ *testing.T, a harness.Archive) { a.Flip(a.FromEnd(".manifest", 1)) },
		"failed verification": func(t *testing.T, a harness.Archive) {
			a.Flip(a.FromEnd(".log", 2))
			a.Run(t, 3, "altered", "verify")
		},
	}
	for _, name := range slices.Sorted(maps.Keys(losses)) {
		harness.RunParallel(t, name, func(t *testing.T) {
			a := harness.NewArchive(t)
			s := idleMember(t, a)
			losses[name](t, a)
			got := harness.AwaitUpload(t, s, func(status harness.UploadStatus) bool { return status.Gaps > 0 && harness.UploadCaughtUp(status) })
			if got.Gaps != 1 || !strings.Contains(s.Log(), "the backup has a gap") {
				t.Errorf("want one gap in the status and the log: %+v", got)
			}
			requireLatestRestored(t, a, s)
			a.Run(t, 0, "0 problem(s)", "verify", "--newest", "--dry-run")
		})
	}
}

func TestAuditReportsDeniedReads(t *testing.T) {
	t.Parallel()
	a := newS3Archive(t)
	s := harness.Start(t, harness.Options{Env: a.env, Args: []string{"--backup-segment-interval", "50ms"}})
	harness.AwaitUpload(t, s, harness.UploadCaughtUp)
	a.Inject(func(operation string) harness.S3Fault {
		return map[string]harness.S3Fault{"GetObject": harness.S3Denied}[operation]
	})
	harness.AwaitCondition(t, s, "it takes two more bases", func() bool { return len(a.files.Objects(".manifest")) >= 3 })
	harness.AwaitUpload(t, s, func(got harness.UploadStatus) bool {
		return got.State == "failing" && strings.Contains(got.Error, "AccessDenied") && got.Gaps > 0
	})
	a.InjectAlways(harness.S3Healthy)
	harness.AwaitUpload(t, s, harness.UploadCaughtUp)
	a.run(t, 0, "0 problem(s)", "verify")
}

func TestAuditNeverRecreatesDirectory(t *testing.T) {
	t.Parallel()
	a := harness.NewArchive(t)
	s := idleMember(t, a)
	away := string(a) + ".away"
	harness.Must(t, os.Rename(string(a), away))
	isGone := func(status harness.UploadStatus) bool {
		return status.State == "failing" && strings.Contains(status.Error, "mount it")
	}
	harness.AwaitUpload(t, s, isGone)
	harness.PutOnce(t, s, "while it is away")
	s.Shutdown(t)
	s.Restart(t)
	harness.AwaitUpload(t, s, isGone)

	harness.Must(t, os.Rename(away, string(a)))
	if got := harness.AwaitUpload(t, s, harness.UploadCaughtUp); got.Gaps != 0 {
		t.Errorf("the outage has left a gap: %+v", got)
	}
	harness.RequireUploaded(t, a, s)
}

// An empty mount point looks like an emptied location.
func TestAuditReportsEmptyLocationAfterRestart(t *testing.T) {
	t.Parallel()
	a := harness.NewArchive(t)
	s := idleMember(t, a)
	s.Shutdown(t)
	harness.Must(t, os.RemoveAll(a.Path(a.Newest(t).History)))
	s.Restart(t)
	if got := harness.AwaitUpload(t, s, harness.UploadCaughtUp); got.Gaps != 1 {
		t.Errorf("want one gap: %+v", got)
	}
	requireLatestRestored(t, a, s)
}

func TestAuditNoticesEmptySegmentAfterRestart(t *testing.T) {
	t.Parallel()
	a := harness.NewArchive(t)
	s := idleMember(t, a)
	s.Kill()
	harness.Must(t, os.Truncate(a.Path(a.FromEnd(".log", 2)), 0))
	s.Restart(t)
	harness.AwaitUpload(t, s, harness.UploadCaughtUp)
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
	harness.AwaitUpload(t, s, func(status harness.UploadStatus) bool {
		if status.State == "ok" {
			t.Fatal("the state is ok")
		}
		return strings.Contains(status.Error, "does not list it")
	})
}
