package api

// Objects are pruned or lost while `chorad backup verify` runs.

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"testing"

	"chorad.tests/api/harness"
)

// verifyThrough runs a verification through an S3 server for the archive. The server calls
// `before` with the number of listings so far. A status other than 0 replaces the response.
func (a archive) verifyThrough(t *testing.T, code int, want string, before func(r *http.Request, listings int) int) {
	t.Helper()
	var mu sync.Mutex
	listings := 0
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		if r.URL.Query().Has("list-type") {
			listings++
		}
		status, name := before(r, listings), strings.TrimPrefix(r.URL.Path, "/bucket/")
		_, err := os.Stat(a.path(name))
		switch {
		case status == 0 && r.Method == http.MethodPut:
			a.write(name, succeeds(io.ReadAll(r.Body)))
		case status == http.StatusNotFound || (status == 0 && err != nil && !r.URL.Query().Has("list-type")):
			http.Error(w, "<Error><Code>NoSuchKey</Code></Error>", http.StatusNotFound)
		case status != 0:
			w.WriteHeader(status)
		default:
			(&distantStore{archive: a}).ServeHTTP(w, r)
		}
	}))
	defer server.Close()
	client := distantStore{env: (&harness.S3{Endpoint: server.URL}).Env("ETCD_BACKUP_URL=s3://bucket")}
	got := client.chorad(t, code, "backup", "verify")
	output := got.Stdout + got.Stderr
	if !strings.Contains(output, want) ||
		strings.Contains(output, "write access") != strings.Contains(want, "write access") {
		t.Fatalf("want %q, got %+v", want, got)
	}
}

// become replaces the archive's objects with those of the other one.
func (a archive) become(other archive) {
	for _, object := range a.objects("") {
		a.remove(object)
	}
	other.copyTo(a)
}

func TestVerificationDuringPruning(t *testing.T) {
	t.Parallel()
	// Two chains. The first one is verified except for its last three segments.
	live := newArchive(t)
	s := idleMember(t, live)
	put := func() string { return live.segmentOf(t, live.put(t, httpClient(t, s), "key", "value")) }
	unverified := live.copyTo(newArchive(t))
	live.run(t, 0, "", "verify")
	late := []string{put(), put(), put()}
	mustTool(t, "backup", "now", "--endpoints", s.Endpoint)
	put()
	s.Kill()
	full := live.copyTo(newArchive(t))
	without := func(a archive, objects ...string) archive {
		a = a.copyTo(newArchive(t))
		for _, object := range objects {
			a.remove(object)
		}
		return a
	}
	pruned := func(a archive) archive {
		a = a.copyTo(newArchive(t))
		a.run(t, 0, "removed", "prune", "--backup-retention", "1ms")
		return a
	}
	trimmed, replaced := pruned(full), pruned(without(full, full.objects(".verified")...))
	last := full.fromEnd(".log", 1)

	atReplay := func(r *http.Request, _ int) bool { return strings.HasSuffix(r.URL.Path, ".zst") }
	atEnd := func(_ *http.Request, listings int) bool { return listings > 1 }
	for _, test := range []struct {
		name         string
		first, later archive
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
			a := test.first.copyTo(newArchive(t))
			var once sync.Once
			a.verifyThrough(t, test.code, test.output, func(r *http.Request, listings int) int {
				if test.when(r, listings) {
					once.Do(func() { a.become(test.later) })
				}
				return 0
			})
			if markers := a.objects(".verified"); len(markers) != len(test.later.objects(".verified"))+test.markers {
				t.Errorf("want %d new markers, got %v", test.markers, markers)
			}
			if test.code == 0 {
				a.run(t, 0, "0 problem(s)", "verify", "--dry-run")
			}
		})
	}
	t.Run("a listed segment is not found", func(t *testing.T) {
		full.verifyThrough(t, 1, late[0], func(r *http.Request, _ int) int {
			if strings.HasSuffix(r.URL.Path, late[0]) {
				return http.StatusNotFound
			}
			return 0
		})
	})
	t.Run("every attempt is pruned", func(t *testing.T) {
		a := full.copyTo(newArchive(t))
		a.verifyThrough(t, 1, "--newest", func(r *http.Request, listings int) int {
			// Removes the first chain's log from its end, one segment per attempt.
			if atReplay(r, listings) {
				a.remove(late[len(late)-listings])
			}
			return 0
		})
	})
	t.Run("only a refused upload suggests missing write access", func(t *testing.T) {
		full.verifyThrough(t, 1, "403", func(_ *http.Request, listings int) int {
			if listings > 1 {
				return http.StatusForbidden
			}
			return 0
		})
		full.verifyThrough(t, 1, "write access", func(r *http.Request, _ int) int {
			if r.Method == http.MethodPut {
				return http.StatusForbidden
			}
			return 0
		})
	})
}
