package backup

// Objects are pruned or lost while `chorad backup verify` runs.

import (
	"net/http"
	"strings"
	"sync"
	"testing"

	"chorad.tests/api/harness"
)

func TestVerificationDuringPruning(t *testing.T) {
	t.Parallel()
	// Two chains. The first one is verified except for its last three segments.
	live := harness.NewArchive(t)
	s := idleMember(t, live)
	put := func() string { return live.SegmentOf(t, live.Put(t, harness.NewClient(t, s), "key", "value")) }
	unverified := live.CopyTo(harness.NewArchive(t))
	live.Run(t, 0, "", "verify")
	late := []string{put(), put(), put()}
	harness.MustRunChorad(t, "backup", "now", "--endpoints", s.Endpoint)
	put()
	s.Kill()
	full := live.CopyTo(harness.NewArchive(t))
	without := func(a harness.Archive, objects ...string) harness.Archive {
		a = a.CopyTo(harness.NewArchive(t))
		for _, object := range objects {
			a.Remove(object)
		}
		return a
	}
	pruned := func(a harness.Archive) harness.Archive {
		a = a.CopyTo(harness.NewArchive(t))
		a.Run(t, 0, "removed", "prune", "--backup-retention", "1ms")
		return a
	}
	trimmed, replaced := pruned(full), pruned(without(full, full.Objects(".verified")...))
	last := full.FromEnd(".log", 1)

	atReplay := func(r *http.Request, _ int) bool { return strings.HasSuffix(r.URL.Path, ".zst") }
	atEnd := func(_ *http.Request, listings int) bool { return listings > 1 }
	for _, test := range []struct {
		name         string
		first, later harness.Archive
		when         func(*http.Request, int) bool
		code         int
		output       string
		markers      int // new ones
	}{
		{"a verified chain is trimmed after its replay", full, trimmed, atEnd, 0, "0 problem(s)", 1},
		{"a verified chain is trimmed", full, trimmed, atReplay, 0, "2 chain(s) verified, 0 problem(s)", 2},
		{"the oldest chain is pruned", full, replaced, atReplay, 0, "1 chain(s) verified, 0 problem(s)", 1},
		{"the newest chain is replaced", unverified, replaced, atReplay, 0, "1 chain(s) verified, 0 problem(s)", 1},
		{"an old segment is lost", full, without(full, late[0]), atReplay, 3, "a segment is missing", 0},
		{"the last segment is lost", full, without(full, last), atReplay, 3, last, 0},
		{"the last segment is lost after its replay", full, without(full, last), atEnd, 3, last, 0},
	} {
		t.Run(test.name, func(t *testing.T) {
			a := test.first.CopyTo(harness.NewArchive(t))
			var once sync.Once
			a.VerifyThrough(t, test.code, test.output, func(r *http.Request, listings int) int {
				if test.when(r, listings) {
					once.Do(func() { a.Become(test.later) })
				}
				return 0
			})
			if markers := a.Objects(".verified"); len(markers) != len(test.later.Objects(".verified"))+test.markers {
				t.Errorf("want %d new markers, got %v", test.markers, markers)
			}
			if test.code == 0 {
				a.Run(t, 0, "0 problem(s)", "verify", "--dry-run")
			}
		})
	}
	t.Run("a listed segment is not found", func(t *testing.T) {
		full.VerifyThrough(t, 1, late[0], func(r *http.Request, _ int) int {
			if strings.HasSuffix(r.URL.Path, late[0]) {
				return http.StatusNotFound
			}
			return 0
		})
	})
	t.Run("every attempt is pruned", func(t *testing.T) {
		a := full.CopyTo(harness.NewArchive(t))
		a.VerifyThrough(t, 1, "--newest", func(r *http.Request, listings int) int {
			// Removes the first chain's log from its end, one segment per attempt.
			if atReplay(r, listings) {
				a.Remove(late[len(late)-listings])
			}
			return 0
		})
	})
	t.Run("only a refused upload suggests missing write access", func(t *testing.T) {
		full.VerifyThrough(t, 1, "403", func(_ *http.Request, listings int) int {
			if listings > 1 {
				return http.StatusForbidden
			}
			return 0
		})
		full.VerifyThrough(t, 1, "write access", func(r *http.Request, _ int) int {
			if r.Method == http.MethodPut {
				return http.StatusForbidden
			}
			return 0
		})
	})
}
