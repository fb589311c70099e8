package clones

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"chorad.tests/api/harness"
)

const (
	copyLog = "this process is a copy"
	lostLog = "acknowledge entries that its WAL lacks"
)

// post calls the JSON gateway, and reports whether the call succeeded.
func post(s *harness.Server, path, body string, response any) bool {
	client := s.HTTP(2 * time.Second)
	defer client.CloseIdleConnections()
	r, err := client.Post(s.ClientURL+path, "application/json", strings.NewReader(body))
	if err != nil {
		return false
	}
	defer r.Body.Close()
	return r.StatusCode == http.StatusOK && json.NewDecoder(r.Body).Decode(response) == nil
}

func tryPut(s *harness.Server, key string) bool {
	body := fmt.Sprintf(`{"key":%q}`, base64.StdEncoding.EncodeToString([]byte(key)))
	return post(s, "/v3/kv/put", body, &struct{}{})
}

func put(t *testing.T, s *harness.Server, key string) {
	t.Helper()
	if !harness.Eventually(harness.Patience(), func() bool { return !s.Alive() || tryPut(s, key) }) || !s.Alive() {
		t.Fatalf("%s accepts no write\n%s", s.Name, s.LogTail(10))
	}
}

type memberStatus struct {
	Header struct {
		ID uint64 `json:"member_id,string"`
	}
	Leader   uint64 `json:",string"`
	RaftTerm uint64 `json:",string"`
}

// status is zero if the member does not respond.
func status(s *harness.Server) (st memberStatus) {
	post(s, "/v3/maintenance/status", "{}", &st)
	return st
}

func leaderOf(t *testing.T, c *harness.Cluster) (leader *harness.Server) {
	t.Helper()
	harness.Await(t, "a leader", func() bool {
		for _, leader = range c.Members {
			if st := status(leader); st.Leader != 0 && st.Leader == st.Header.ID {
				return true
			}
		}
		return false
	})
	return leader
}

// copyOf returns a server at another address with a copy of the member's data. It is not started.
func copyOf(t *testing.T, original *harness.Server, args ...string) *harness.Server {
	t.Helper()
	clone := harness.New(t, harness.Options{Name: original.Name, Args: args})
	put(t, original, "before the copy")
	harness.Must(t, original.Signal(syscall.SIGSTOP))
	harness.Run(t, "cp", "-a", original.DataDir, clone.DataDir).Expect(t, 0, "")
	harness.Must(t, original.Signal(syscall.SIGCONT))
	return clone
}

// requireShutOut checks that the clone accepts no write, and that no entry with the key reaches it.
func requireShutOut(t *testing.T, clone, member *harness.Server, key string) {
	t.Helper()
	put(t, member, key)
	if tryPut(clone, "through the clone") {
		t.Error("the clone accepts a write")
	}
	harness.Run(t, "grep", "-rl", key, filepath.Join(clone.DataDir, "member")).Expect(t, 1, "")
}
