package backup

// A replay fetches segments concurrently, within limits, and with the results of a
// sequential replay.

import (
	"bytes"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"chorad.tests/api/harness"
)

// The prefetched segments and the one that the replay reads itself.
const concurrentSegments = 32 + 1

func TestPrefetch(t *testing.T) {
	t.Parallel()
	a, s, revision := segmentedMember(t, 45)
	client := harness.NewClient(t, s)
	want := harness.Succeeds(client.HashKV(harness.Context(t), s.Endpoint, 0)).Hash
	harness.Succeeds(client.Compact(harness.Context(t), harness.Succeeds(client.Delete(harness.Context(t), "/app/last")).Header.Revision))
	restoresAll := func(t *testing.T, d *harness.DistantStore) {
		if got := d.RestoreHash(t); got != want {
			t.Fatalf("want HashKV %d, got %d", want, got)
		}
	}

	for name, run := range map[string]func(*testing.T, *harness.DistantStore){
		"restore": restoresAll,
		"verify":  func(t *testing.T, d *harness.DistantStore) { d.Chorad(t, 0, "backup", "verify", "--dry-run") },
		"undo": func(t *testing.T, d *harness.DistantStore) {
			d.Chorad(t, 0, "undo", "--endpoints", s.ClientURL, "--prefix", "/app/", "--to-revision", fmt.Sprint(revision))
		},
	} {
		t.Run(name, func(t *testing.T) {
			d := newDistantStore(t, a)
			d.HoldUntil(t, concurrentSegments)
			run(t, d)
			d.RequirePeak(t, concurrentSegments)
			if requests, _ := d.Seen(); slices.Max(requests) != 1 {
				t.Fatalf("segments were fetched again: %v", requests)
			}
		})
	}
	for size, concurrent := range map[int64]int{1: concurrentSegments, 6 << 20: 3 + 1, 1 << 40: 1} {
		t.Run(fmt.Sprint("listed size ", size), func(t *testing.T) {
			d := newDistantStore(t, a)
			d.ListedSize = size
			d.HoldUntil(t, concurrent)
			restoresAll(t, d)
			d.RequirePeak(t, concurrent)
			if requests, _ := d.Seen(); size == 1 && requests[1] != 2 {
				t.Fatalf("a segment above its listed size was prefetched: %v", requests)
			}
		})
	}
	t.Run("nothing after the target", func(t *testing.T) {
		const last = 10
		e := a.Envelope(a.Objects(".log")[last])
		for flag, value := range map[string]any{
			"--to-index": e.Get(harness.EnvelopeLast), "--to-revision": e.Get(harness.EnvelopeRevision),
			"--to-time": time.UnixMilli(int64(e.Get(harness.EnvelopeTime)) - 1).UTC().Format(time.RFC3339Nano),
		} {
			d := newDistantStore(t, a)
			d.RestoreHash(t, flag, fmt.Sprint(value))
			// The one request is that of the replay which looks for later revocations.
			if requests, _ := d.Seen(); slices.Max(requests[last+1:]) != 1 {
				t.Fatalf("%s: %v", flag, requests)
			}
		}
	})
	t.Run("failed prefetch", func(t *testing.T) {
		d := newDistantStore(t, a)
		d.Before = func(i int, _ *http.Request) int {
			if requests, _ := d.Seen(); i == 5 && requests[i] == 1 {
				return http.StatusForbidden
			}
			return 0
		}
		restoresAll(t, d)
	})
	for _, limit := range []int{1, 8} {
		t.Run(fmt.Sprint("server with ", limit, " connections"), func(t *testing.T) {
			d := newDistantStore(t, a)
			abandoned := d.LimitConnections(t, limit)
			d.Before = func(int, *http.Request) int {
				time.Sleep(10 * time.Millisecond) // so that the requests overlap
				return 0
			}
			restoresAll(t, d)
			if n := abandoned.Load(); n != 0 {
				t.Fatalf("%d requests timed out", n)
			}
		})
	}
	// Segment 5 is damaged and slow, 6 is missing, and the later ones never arrive.
	t.Run("first error", func(t *testing.T) {
		d := newDistantStore(t, a.CopyTo(harness.NewArchive(t)))
		d.Write(d.Segments[5], d.Read(d.Segments[5])[:200])
		d.Before = func(i int, r *http.Request) int {
			switch {
			case i == 5:
				time.Sleep(100 * time.Millisecond)
			case i == 6:
				return http.StatusNotFound
			case i > 6:
				<-r.Context().Done()
			}
			return 0
		}
		got := d.Chorad(t, 1, "backup", "restore", "--data-dir", harness.TempDir(t))
		if !strings.Contains(got.Stderr, d.Segments[5]+": its SHA-256 does not match") {
			t.Fatal(got.Stderr)
		}
		// A request that is not canceled times out and is repeated.
		if requests, _ := d.Seen(); slices.Max(requests[6:]) != 1 {
			t.Fatal(requests)
		}
	})
}

func TestPrefetchResumesAfterFailures(t *testing.T) {
	t.Parallel()
	const failing, late = 10, 300
	a, _, _ := segmentedMember(t, 1)
	a.AppendSegments(t, late+concurrentSegments, 1, 0)
	d := newDistantStore(t, a)
	d.Understated = d.Segments[:failing] // only a prefetch is limited to the listed size
	d.Before = func(i int, _ *http.Request) int {
		if i == late && !harness.Eventually(harness.Patience(), func() bool {
			requests, _ := d.Seen()
			return requests[late+concurrentSegments-2] > 0
		}) {
			t.Error("the replay did not return to 32 segments in advance")
		}
		return 0
	}
	d.Chorad(t, 0, "backup", "verify", "--dry-run")
}

// The kernel counts a fault for each page of a new buffer.
func TestPrefetchReusesBuffers(t *testing.T) {
	t.Parallel()
	const segments, size = 200, 4 << 20
	a, _, _ := segmentedMember(t, 1)
	a.AppendSegments(t, segments, 1, size)
	cmd := exec.Command(harness.Chorad(t), "backup", "verify", "--dry-run", "--backup-url", "file://"+string(a))
	cmd.Env = []string{"MALLOC_MMAP_THRESHOLD_=4000000", "MALLOC_TRIM_THRESHOLD_=67108864"} // malloc keeps no such buffer
	harness.Succeeds(cmd.Output())
	if faults := cmd.ProcessState.SysUsage().(*syscall.Rusage).Minflt; faults > int64(segments*size/os.Getpagesize()/2) {
		t.Errorf("%d page faults for %d segments", faults, segments)
	}
}

func TestPrefetchDecrypts(t *testing.T) {
	t.Parallel()
	files := harness.Archive(harness.TempDir(t))
	files.Write("key", harness.PipeThrough(t, nil, "age-keygen"))
	files.Write("runs", nil)
	files.Write("age", fmt.Appendf(nil, "#!/bin/sh\necho >>%s\nexec %s \"$@\"\n",
		files.Path("runs"), harness.Succeeds(exec.LookPath("age"))))
	harness.Must(t, os.Chmod(files.Path("age"), 0o700))
	recipient := bytes.TrimSpace(harness.PipeThrough(t, files.Read("key"), "age-keygen", "-y"))
	a, s, _ := segmentedMember(t, 8, "--backup-encrypt-to", string(recipient))
	want := harness.Succeeds(harness.NewClient(t, s).HashKV(harness.Context(t), s.Endpoint, 0)).Hash

	d := newDistantStore(t, a)
	d.Env = append(d.Env, "PATH="+string(files))
	d.Before = func(i int, _ *http.Request) int {
		// One run is for the base.
		if i == 0 && !harness.Eventually(harness.Patience(), func() bool { return len(files.Read("runs")) >= len(d.Segments) }) {
			t.Error("the later segments were not decrypted before the first one arrived")
		}
		return 0
	}
	if got := d.RestoreHash(t, "--backup-identity-file", files.Path("key")); got != want {
		t.Fatalf("want HashKV %d, got %d", want, got)
	}
	// These descriptors are enough for one age process, but not for one per segment.
	got := harness.Command(t, 2*time.Minute, "", nil, "prlimit", "--nofile=20", harness.Chorad(t), "backup", "verify",
		"--backup-url", "file://"+string(a), "--backup-identity-file", files.Path("key"))
	if got.Code != 0 {
		t.Fatalf("%+v", got)
	}
}

func TestPrefetchMemory(t *testing.T) {
	t.Parallel()
	a, _, _ := segmentedMember(t, 1)
	a.AppendSegments(t, concurrentSegments, 1, 8<<20)
	status := func(field string) int {
		_, rest, _ := strings.Cut(string(harness.Archive("/proc").Read(string(a.Read("pid"))+"/status")), field)
		return harness.Succeeds(strconv.Atoi(strings.Fields(rest)[0]))
	}
	d := newDistantStore(t, a)
	d.HoldUntil(t, concurrentSegments)
	hold := d.Before
	d.Before = func(i int, r *http.Request) int {
		hold(i, r)
		// The first segment arrives after the prefetch threads have exited.
		if i == 0 && (!harness.Eventually(harness.Patience(), func() bool { return status("Threads:") < 8 }) ||
			status("VmHWM:") > 160<<10) {
			t.Errorf("the replay has %d threads and took %d kB", status("Threads:"), status("VmHWM:"))
		}
		return 0
	}
	got := harness.Command(t, 2*time.Minute, "", d.Env, "sh", "-c",
		`printf $$ >"$1" && exec "$0" backup verify --dry-run`, harness.Chorad(t), a.Path("pid"))
	if got.Code != 0 {
		t.Fatalf("%+v", got)
	}
}

// On a distant store, the time goes into the segments, however few entries they have.
func TestReplayProgress(t *testing.T) {
	t.Parallel()
	a, _, _ := segmentedMember(t, 1)
	a.AppendSegments(t, 1, 2000, 0)
	a.AppendSegments(t, 40, 1, 0)
	d := newDistantStore(t, a)
	d.ListedSize = 1 << 40 // no prefetch, so the replay waits for the slow segment
	d.Before = func(i int, _ *http.Request) int {
		if i == len(d.Segments)-20 {
			time.Sleep(150 * time.Millisecond) // the bar is then redrawn
		}
		return 0
	}
	got := harness.Command(t, 2*time.Minute, "", d.Env, "script", "-qec", harness.Chorad(t)+" backup verify --dry-run", os.DevNull)
	if got.Code != 0 || !regexp.MustCompile(`replaying the log \[[# ]+\] [4-6]\d %`).MatchString(got.Stdout) {
		t.Fatalf("want about 55 %% at the slow segment: %q", got.Stdout)
	}
}
