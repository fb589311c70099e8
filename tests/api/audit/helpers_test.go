// Package audit tests the audit log, "chorad history", and the log of slow requests.
package audit

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"go.uber.org/zap"

	clientv3 "go.etcd.io/etcd/client/v3"

	"chorad.tests/api/harness"
)

type key struct {
	Op, Key  string
	RangeEnd string `json:"range_end"`
	Count    int
}

type record struct {
	Time, Event, User, Address, Method, Result, Error, Request string
	Revision                                                   int64
	Count                                                      int
	Keys                                                       []key
	OtherTimeline                                              bool `json:"other_timeline"`
}

func (r record) String() string {
	text := strings.TrimSpace(r.User + " " + r.Method + " " + r.Result)
	for _, k := range r.Keys {
		text += " " + k.Op + ":" + k.Key
	}
	return strings.TrimSpace(text)
}

type report struct {
	Changes       []record
	Notes         []string
	Undo          string
	UndoOverwrite string `json:"undo_overwrite"`
	IsComplete    bool   `json:"is_complete"`
	Next          int64  `json:"next_until_revision"`
}

func ctx(t *testing.T) context.Context {
	c, cancel := context.WithTimeout(context.Background(), 4*harness.Patience())
	t.Cleanup(cancel)
	return c
}

func logDir(s *harness.Server) string { return filepath.Join(s.DataDir, "audit") }

func start(t *testing.T, members int, args ...string) *harness.Cluster {
	t.Helper()
	binaries := make([]string, members)
	for i := range binaries {
		binaries[i] = harness.Chorad(t)
	}
	c := harness.NewCluster(t, harness.Options{}, binaries...)
	for _, s := range c.Members {
		s.AddArgs(append([]string{"--audit-log", logDir(s)}, args...)...)
	}
	harness.Must(t, c.Run())
	return c
}

func connectAs(t *testing.T, s *harness.Server, user, password string) *clientv3.Client {
	t.Helper()
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{s.Endpoint}, Logger: zap.NewNop(),
		Username: user, Password: password})
	harness.Must(t, err)
	t.Cleanup(func() { _ = client.Close() })
	return client
}

func connect(t *testing.T, s *harness.Server) *clientv3.Client { return connectAs(t, s, "", "") }

// putMany writes n keys from 32 goroutines, and returns each acknowledged key's revision.
func putMany(t *testing.T, client *clientv3.Client, prefix string, n int) map[string]int64 {
	revisions := map[string]int64{}
	var mu sync.Mutex
	var group sync.WaitGroup
	c := ctx(t)
	for first := range 32 {
		group.Go(func() {
			for i := first; i < n; i += 32 {
				name := fmt.Sprintf("%s%06d", prefix, i)
				if response, err := client.Put(c, name, "planted-secret"); err == nil {
					mu.Lock()
					revisions[name] = response.Header.Revision
					mu.Unlock()
				}
			}
		})
	}
	group.Wait()
	return revisions
}

func mustPutMany(t *testing.T, client *clientv3.Client, prefix string, n int) {
	t.Helper()
	if done := len(putMany(t, client, prefix, n)); done != n {
		t.Fatalf("%d of %d puts have succeeded", done, n)
	}
}

func runHistory(t *testing.T, s *harness.Server, args ...string) harness.Result {
	t.Helper()
	return harness.Run(t, harness.Chorad(t), append([]string{"history", "--endpoints", s.ClientURL,
		"--command-timeout", harness.Patience().String()}, args...)...)
}

func history(t *testing.T, s *harness.Server, args ...string) (r report) {
	t.Helper()
	out := runHistory(t, s, append(args, "-w", "json")...).Expect(t, 0, "")
	harness.Must(t, json.Unmarshal([]byte(out), &r))
	return r
}

// awaitHistory repeats the command, because a busy member may miss the deadline of a search.
func awaitHistory(t *testing.T, s *harness.Server, want []string, args ...string) (r report) {
	t.Helper()
	if !harness.Eventually(harness.Patience(), func() bool {
		r = history(t, s, args...)
		return fmt.Sprint(r.Changes) == fmt.Sprint(want)
	}) {
		t.Fatalf("history %q:\n got %v\nwant %v\n%q", args, r.Changes, want, r.Notes)
	}
	return r
}

func awaitNote(t *testing.T, s *harness.Server, note string, args ...string) {
	t.Helper()
	var notes string
	if !harness.Eventually(harness.Patience(), func() bool {
		notes = strings.Join(history(t, s, args...).Notes, "\n")
		return strings.Contains(notes, note)
	}) {
		t.Fatalf("the notes lack %q:\n%s", note, notes)
	}
}

// logText returns all files of one kind, or with "" of all kinds.
func logText(t *testing.T, s *harness.Server, kind string) string {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(logDir(s), kind+"*.log"))
	harness.Must(t, err)
	var all strings.Builder
	for _, path := range paths {
		text, err := os.ReadFile(path)
		harness.Must(t, err)
		all.Write(text)
	}
	return all.String()
}

// lines needs a member that has stopped.
func lines(t *testing.T, s *harness.Server, kind string) (records []record) {
	t.Helper()
	for line := range strings.Lines(logText(t, s, kind)) {
		var r record
		if err := json.Unmarshal([]byte(line), &r); err != nil {
			t.Fatalf("%v: %q", err, line)
		}
		records = append(records, r)
	}
	return records
}

// httpCall makes a GET request, or with a body a POST request.
func httpCall(t *testing.T, s *harness.Server, path, body string) string {
	t.Helper()
	method := http.MethodGet
	if body != "" {
		method = http.MethodPost
	}
	request, err := http.NewRequest(method, s.ClientURL+path, strings.NewReader(body))
	harness.Must(t, err)
	response, err := s.HTTP(harness.Patience()).Do(request)
	harness.Must(t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	harness.Must(t, err)
	return string(text)
}

func enableAuth(t *testing.T, s *harness.Server) {
	t.Helper()
	for _, line := range []string{"user add root:planted-secret", "user grant-role root root",
		"user add app:planted-secret", "role add app", "role grant-permission app --prefix readwrite /app/",
		"user grant-role app app", "auth enable"} {
		s.Etcdctl(strings.Fields(line)...).Expect(t, 0, "")
	}
}
