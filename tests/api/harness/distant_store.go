package harness

// A read-only S3 server for an archive, at which tests count and delay segment requests.

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

type DistantStore struct {
	Archive
	Segments    []string
	ListedSize  int64    // replaces each segment's size in the listing, unless it is 0
	Understated []string // segments that are listed with 1 byte
	// Runs before the response for segments[i]. A status other than 0 replaces the object.
	Before func(i int, r *http.Request) (status int)
	Env    []string

	mu         sync.Mutex
	Requests   []int // by segment
	open, peak int   // concurrent requests
}

// LimitConnections moves the store to a server that serves that many connections until
// they close. The others wait. It returns the number of requests that a client abandoned.
func (d *DistantStore) LimitConnections(t *testing.T, limit int) *atomic.Int64 {
	var abandoned atomic.Int64
	var served sync.Map // by the client's address
	workers := make(chan struct{}, limit)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, ok := served.Load(r.RemoteAddr); !ok {
			select {
			case workers <- struct{}{}:
				served.Store(r.RemoteAddr, true)
			case <-r.Context().Done():
				abandoned.Add(1)
				return
			}
		}
		d.ServeHTTP(w, r)
	}))
	server.Config.ConnState = func(c net.Conn, state http.ConnState) {
		if state == http.StateClosed && served.CompareAndDelete(c.RemoteAddr().String(), true) {
			<-workers
		}
	}
	server.Start()
	t.Cleanup(server.Close)
	d.Env = (&S3{Endpoint: server.URL}).Env("ETCD_BACKUP_URL=s3://bucket")
	return &abandoned
}

func (d *DistantStore) list(w http.ResponseWriter) {
	fmt.Fprint(w, "<ListBucketResult><IsTruncated>false</IsTruncated>")
	for _, name := range d.Objects("") {
		size := Succeeds(os.Stat(d.Path(name))).Size()
		if d.ListedSize != 0 && strings.HasSuffix(name, ".log") {
			size = d.ListedSize
		}
		if slices.Contains(d.Understated, name) {
			size = 1
		}
		fmt.Fprintf(w, "<Contents><Key>%s</Key><Size>%d</Size></Contents>", name, size)
	}
	fmt.Fprint(w, "</ListBucketResult>")
}

func (d *DistantStore) count(i, opened int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.Requests[i] += max(opened, 0)
	d.open += opened
	d.peak = max(d.peak, d.open)
}

func (d *DistantStore) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	name := strings.TrimPrefix(r.URL.Path, "/bucket/")
	if r.URL.Query().Has("list-type") {
		d.list(w)
		return
	}
	if i := slices.Index(d.Segments, name); i >= 0 {
		d.count(i, 1)
		status := d.Before(i, r)
		d.count(i, -1)
		if status != 0 {
			w.WriteHeader(status)
			return
		}
	}
	http.ServeFile(w, r, d.Path(name))
}

// Seen returns the number of requests for each segment, and the most at one time.
func (d *DistantStore) Seen() (requests []int, peak int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.Requests), d.peak
}

// HoldUntil delays all responses until that many requests have been open at once.
func (d *DistantStore) HoldUntil(t *testing.T, concurrent int) {
	var once sync.Once
	d.Before = func(int, *http.Request) int {
		once.Do(func() {
			if !Eventually(Patience(), func() bool {
				_, peak := d.Seen()
				return peak >= concurrent
			}) {
				t.Errorf("%d requests were never open at once", concurrent)
			}
			time.Sleep(50 * time.Millisecond) // for requests beyond the limit
		})
		return 0
	}
}

func (d *DistantStore) RequirePeak(t *testing.T, want int) {
	t.Helper()
	if _, peak := d.Seen(); peak != want {
		t.Fatalf("want %d concurrent requests, got %d", want, peak)
	}
}

func (d *DistantStore) Chorad(t *testing.T, code int, args ...string) Result {
	t.Helper()
	got := Command(t, 2*time.Minute, "", d.Env, Chorad(t), args...)
	if got.Code != code {
		t.Fatalf("%v: want status %d, got %+v", args, code, got)
	}
	return got
}

// RestoreHash returns the HashKV of the restored state.
func (d *DistantStore) RestoreHash(t *testing.T, args ...string) uint32 {
	t.Helper()
	dir := filepath.Join(TempDir(t), "data")
	defer os.RemoveAll(dir)
	d.Chorad(t, 0, append([]string{"backup", "restore", "--data-dir", dir, "--bump-revision", "0"}, args...)...)
	return DecodeOutput[struct{ Hash uint32 }](t, MustRunChorad(t, "hashkv", dir, "-w", "json")).Hash
}

// AppendSegments adds segments whose entries are membership changes, which a replay
// skips. Each entry has `size` zeros, so the objects stay small.
func (a Archive) AppendSegments(t *testing.T, count, entries, size int) {
	const term, plainSize, storedSize = 80, 112, 120
	last := slices.Max(a.Objects(".log"))
	e := a.Envelope(last)
	entry := append(slices.Clone(e[term:term+8]), 1)
	entry = append(binary.BigEndian.AppendUint32(entry, uint32(size)), make([]byte, size)...)
	entry = bytes.Repeat(entry, entries)
	body, sum := PipeThrough(t, entry, "zstd"), sha256.Sum256(entry)
	set := func(at int, n uint64) { binary.BigEndian.PutUint64(e[at:], n) }
	copy(e[EnvelopeDigest:], sum[:])
	clear(e[EnvelopeHash:storedSize])
	set(EnvelopePrevious, e.Get(term))
	set(plainSize, uint64(len(entry)))
	set(EnvelopeMarks, 1)
	for range count {
		set(EnvelopeFirst, e.Get(EnvelopeLast)+1)
		e.Add(EnvelopeLast, uint64(entries))
		a.Seal(last, slices.Concat(e[:EnvelopeHeader], e[EnvelopeLast:EnvelopePrevious], body))
	}
}
