package harness

// Creates, reads and restores the file:// backup of a test.

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// Archive is the directory of a file:// backup location.
type Archive string

type ArchivePoint struct {
	Index, Revision int64
	Time            time.Time
}

type ArchiveHistory struct {
	History string
	Default bool
	Ranges  []struct {
		From, To ArchivePoint
		Gap      *struct{ Cause, Object string }
	}
	Bases []struct {
		ArchivePoint
		Object   string
		Verified *time.Time
	}
}

type ArchiveRestored struct {
	ArchivePoint
	History, DataDir, RepeatWith string
	NewRevision, ToleranceMs     int64
}

// Envelope is an object without its checksum; see include/chorad/backup.h.
type Envelope []byte

// The offsets of its fields.
const (
	EnvelopeVersion  = 8
	EnvelopeKind     = 16
	EnvelopeFirst    = 40
	EnvelopeLast     = 48
	EnvelopeRevision = 56
	EnvelopeTime     = 64
	EnvelopePrevious = 72
	EnvelopeHash     = 88
	EnvelopeMarks    = 128
	EnvelopeDigest   = 136
	EnvelopeHeader   = 168
)

// LinkTo makes a copy that tolerates a concurrent writer.
func (a Archive) LinkTo(other Archive) Archive {
	for _, object := range a.Objects("") {
		_ = os.MkdirAll(filepath.Dir(other.Path(object)), 0o700)
		_ = os.Link(a.Path(object), other.Path(object))
	}
	return other
}

// NewAgeKey returns the file of a private key, and its public key.
func NewAgeKey(t *testing.T) (file, recipient string) {
	t.Helper()
	dir := Archive(TempDir(t))
	dir.Write("key", PipeThrough(t, nil, "age-keygen"))
	return dir.Path("key"), strings.TrimSpace(string(PipeThrough(t, nil, "age-keygen", "-y", dir.Path("key"))))
}

func NewArchive(t *testing.T) Archive {
	return Archive(filepath.Join(TempDir(t), "backups"))
}

func (a Archive) Options(more ...string) Options {
	return Options{Args: append([]string{"--backup-url", "file://" + string(a),
		"--backup-segment-interval", "50ms"}, more...)}
}

func (a Archive) Path(object string) string { return filepath.Join(string(a), object) }

// Run runs `chorad backup` and checks its exit status and output.
func (a Archive) Run(t *testing.T, code int, want string, args ...string) Result {
	t.Helper()
	got := Command(t, 2*time.Minute, "", []string{"ETCD_BACKUP_URL=file://" + string(a)},
		Chorad(t), append([]string{"backup"}, args...)...)
	if got.Code != code || !strings.Contains(got.Stdout+got.Stderr, want) {
		t.Fatalf("backup %v: want status %d and %q, got %d\n%s%s", args, code, want,
			got.Code, got.Stdout, got.Stderr)
	}
	return got
}

// Newest returns the default history, which is empty before the first base.
func (a Archive) Newest(t *testing.T) ArchiveHistory {
	t.Helper()
	got := RunChorad(t, "backup", "list", "--backup-url", "file://"+string(a), "-w", "json")
	if got.Code == 0 {
		for _, h := range DecodeOutput[struct{ Histories []ArchiveHistory }](t, got.Stdout).Histories {
			if h.Default {
				return h
			}
		}
	}
	return ArchiveHistory{}
}

func (a Archive) Await(t *testing.T, holds func(ArchiveHistory) bool) (h ArchiveHistory) {
	t.Helper()
	var listed []string
	if !Eventually(Patience(), func() bool {
		// Each listing starts a process, so it is repeated only after a change.
		if objects := a.Objects(""); len(h.Ranges) == 0 && len(objects) > 0 || !slices.Equal(objects, listed) {
			h, listed = a.Newest(t), objects
		}
		return len(h.Ranges) > 0 && holds(h)
	}) {
		t.Fatalf("the backup did not reach the expected state: %+v\n%+v", h,
			RunChorad(t, "backup", "list", "--backup-url", "file://"+string(a)))
	}
	return h
}

// Put writes a key and waits until the backup has it, without a gap.
func (a Archive) Put(t *testing.T, client *clientv3.Client, key, value string) int64 {
	t.Helper()
	revision := Succeeds(client.Put(Context(t), key, value)).Header.Revision
	a.Await(t, func(h ArchiveHistory) bool {
		return len(h.Ranges) == 1 && h.Ranges[0].To.Revision >= revision
	})
	return revision
}

// RestoreInto restores the data directory of a member that has not started yet.
func (a Archive) RestoreInto(t *testing.T, s *Server, args ...string) ArchiveRestored {
	t.Helper()
	return DecodeOutput[ArchiveRestored](t, a.Run(t, 0, "", append([]string{"restore", "-w", "json",
		"--data-dir", s.DataDir, "--name", s.Name, "--initial-cluster", s.Cluster,
		"--initial-advertise-peer-urls", s.PeerURL}, args...)...).Stdout)
}

// RestoredHash restores without raising the revision, and returns the result's HashKV.
func (a Archive) RestoredHash(t *testing.T, args ...string) (ArchiveRestored, uint32) {
	t.Helper()
	got := a.RestoreInto(t, New(t, Options{}), append(args, "--bump-revision", "0")...)
	defer os.RemoveAll(got.DataDir)
	return got, DecodeOutput[struct{ Hash uint32 }](t, MustRunChorad(t, "hashkv", got.DataDir, "-w", "json")).Hash
}

// Refuses requires that a restore fails with that text and leaves no files.
func (a Archive) Refuses(t *testing.T, want string, args ...string) {
	t.Helper()
	dir := filepath.Join(TempDir(t), "data")
	got := a.Run(t, 1, want, append([]string{"restore", "--data-dir", dir}, args...)...)
	if left, _ := os.ReadDir(dir); len(left) > 0 || got.Stdout != "" {
		t.Fatalf("the failed restore left %v and printed %q", left, got.Stdout)
	}
}

// Objects returns the sorted names that end with the suffix.
func (a Archive) Objects(suffix string) (names []string) {
	_ = fs.WalkDir(os.DirFS(string(a)), ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() && strings.HasSuffix(name, suffix) && entry.Name()[0] != '.' {
			names = append(names, name)
		}
		return err
	})
	return names
}

func (a Archive) Read(object string) []byte { return Succeeds(os.ReadFile(a.Path(object))) }

func (a Archive) Write(object string, data []byte) {
	Succeeds(0, os.MkdirAll(filepath.Dir(a.Path(object)), 0o700))
	_ = os.Remove(a.Path(object))
	Succeeds(0, os.WriteFile(a.Path(object), data, 0o600))
}

func (a Archive) Remove(object string) { Succeeds(0, os.Remove(a.Path(object))) }

func (a Archive) CopyTo(other Archive) Archive {
	for _, object := range a.Objects("") {
		other.Write(object, a.Read(object))
	}
	return other
}

func (a Archive) Envelope(object string) Envelope {
	data := a.Read(object)
	return data[:len(data)-sha256.Size]
}

func (e Envelope) Get(at int) uint64 { return binary.BigEndian.Uint64(e[at:]) }

func (e Envelope) Add(at int, n uint64) Envelope {
	binary.BigEndian.PutUint64(e[at:], e.Get(at)+n)
	return e
}

func (e Envelope) BodyOffset() int { return EnvelopeHeader + 24*int(e.Get(EnvelopeMarks)) }

// Seal stores the envelope with a correct checksum, under the name that its header implies.
func (a Archive) Seal(like string, e Envelope) string {
	_, extension, _ := strings.Cut(like, ".")
	name := fmt.Sprintf("%s/%016x-%016x-%016x-%016x.%s", filepath.Dir(like), e.Get(EnvelopeFirst),
		e.Get(EnvelopeLast), e.Get(EnvelopeRevision), e.Get(EnvelopeTime), extension)
	sum := sha256.Sum256(e)
	a.Write(name, append(e[:len(e):len(e)], sum[:]...))
	return name
}

// VerifyThrough runs a verification through an S3 server for the archive. The server calls
// `before` with the number of listings so far. A status other than 0 replaces the response.
func (a Archive) VerifyThrough(t *testing.T, code int, want string, before func(r *http.Request, listings int) int) {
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
		_, err := os.Stat(a.Path(name))
		switch {
		case status == 0 && r.Method == http.MethodPut:
			a.Write(name, Succeeds(io.ReadAll(r.Body)))
		case status == http.StatusNotFound || (status == 0 && err != nil && !r.URL.Query().Has("list-type")):
			http.Error(w, "<Error><Code>NoSuchKey</Code></Error>", http.StatusNotFound)
		case status != 0:
			w.WriteHeader(status)
		default:
			(&DistantStore{Archive: a}).ServeHTTP(w, r)
		}
	}))
	defer server.Close()
	client := DistantStore{Env: (&S3{Endpoint: server.URL}).Env("ETCD_BACKUP_URL=s3://bucket")}
	got := client.Chorad(t, code, "backup", "verify")
	output := got.Stdout + got.Stderr
	if !strings.Contains(output, want) ||
		strings.Contains(output, "write access") != strings.Contains(want, "write access") {
		t.Fatalf("want %q, got %+v", want, got)
	}
}

// Become replaces the archive's objects with those of the other one.
func (a Archive) Become(other Archive) {
	for _, object := range a.Objects("") {
		a.Remove(object)
	}
	other.CopyTo(a)
}
