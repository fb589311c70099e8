// Package otherclusters tests what a member does when a peer belongs to another cluster: it follows a
// restore, or reports separate clusters.
package otherclusters

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"chorad.tests/api/harness"
)

// site is a cluster with the settings of docker-compose.yml, and a snapshot of it.
type site struct {
	*harness.Cluster
	t        *testing.T
	snapshot string
}

// startSite writes the key "kept", saves the snapshot, writes the key "later" and stops all members.
func startSite(t *testing.T, binary string, args ...string) *site {
	t.Helper()
	s := &site{harness.StartCluster(t, harness.Options{Args: args}, binary, binary, binary), t,
		filepath.Join(harness.TempDir(t), "backup.db")}
	s.Members[0].AwaitStorageVersion(t)
	put(t, s.Members[0], "kept")
	s.Members[0].Etcdctl("snapshot", "save", s.snapshot).Expect(t, 0, "")
	for _, m := range s.Members {
		put(t, m, "later")
	}
	s.stop()
	for _, m := range s.Members {
		m.SetBinary(harness.Chorad(t))
		m.SetArgs(composeArgs...)
	}
	return s
}

var composeArgs = []string{"--auto-rejoin", "--bootstrap-require-all"}

func startComposeSite(t *testing.T) *site {
	t.Helper()
	return startSite(t, "", composeArgs...)
}

func (s *site) stop() {
	for _, m := range s.Members {
		if m.Alive() {
			_ = m.Signal(syscall.SIGTERM)
		}
	}
	for _, m := range s.Members {
		<-m.Exited()
	}
}

// restore runs the command in the member's environment, as `docker compose run` does.
func (s *site) restore(m *harness.Server) {
	s.t.Helper()
	env := []string{"ETCD_NAME=" + m.Name, "ETCD_DATA_DIR=" + m.DataDir, "ETCD_AUTO_REJOIN=true",
		"ETCD_INITIAL_CLUSTER=" + m.Cluster, "ETCD_INITIAL_ADVERTISE_PEER_URLS=" + m.PeerURL}
	harness.Command(s.t, time.Minute, "", env, harness.Chorad(s.t), "snapshot", "restore", s.snapshot).Expect(s.t, 0, "")
}

func (s *site) launch(members ...*harness.Server) {
	s.t.Helper()
	for _, m := range members {
		harness.Must(s.t, m.Launch())
	}
}

// requireKeys checks that the members form one cluster, which has exactly these keys.
func (s *site) requireKeys(keys string, members ...*harness.Server) {
	s.t.Helper()
	for _, m := range members {
		put(s.t, m, "~"+m.Name)
	}
	for _, m := range members {
		var all []string
		harness.Await(s.t, "a read on "+m.Name, func() bool {
			result := m.Etcdctl("get", "", "--prefix", "--keys-only")
			all = strings.Fields(result.Stdout)
			return result.Code == 0
		})
		found, writers, _ := strings.Cut(strings.Join(all, " "), " ~")
		if found != keys || strings.Count(writers, "~")+1 < len(members) {
			s.t.Fatalf("%s has the keys %q, want %q and one of each member\n%s", m.Name, all, keys, m.LogTail(30))
		}
	}
}

func put(t *testing.T, m *harness.Server, key string) {
	t.Helper()
	if !harness.Eventually(harness.Patience(), func() bool {
		return m.Etcdctl("--dial-timeout=2s", "--command-timeout=2s", "put", key, "v").Code == 0
	}) {
		t.Fatalf("%s accepts no write\n%s", m.Name, m.LogTail(30))
	}
}

func empty(t *testing.T, members ...*harness.Server) {
	t.Helper()
	for _, m := range members {
		harness.Must(t, os.RemoveAll(m.DataDir))
	}
}

// oldStores returns the stores that restores have moved aside.
func oldStores(t *testing.T, m *harness.Server) []string {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(m.DataDir, "before-restore-*", "member", "kv", "data.mdb"))
	harness.Must(t, err)
	return found
}

func damageStore(t *testing.T, m *harness.Server) {
	t.Helper()
	harness.WriteFile(t, filepath.Join(m.DataDir, "member", "kv", "data.mdb"), strings.Repeat("damage", 9000), 0o600)
}

func lastSegment(t *testing.T, m *harness.Server) string {
	t.Helper()
	segments, err := filepath.Glob(filepath.Join(m.DataDir, "member", "wal", "*.wal"))
	harness.Must(t, err)
	return segments[len(segments)-1]
}

func setWALTime(t *testing.T, m *harness.Server, modified time.Time) {
	t.Helper()
	harness.Must(t, os.Chtimes(lastSegment(t, m), time.Time{}, modified))
}

// identity returns the member's identity file, or "" if it has none.
func identity(m *harness.Server) string {
	text, _ := os.ReadFile(filepath.Join(m.DataDir, "member", "wal", "identity"))
	return string(text)
}

func awaitIdentity(t *testing.T, m *harness.Server, field string) {
	t.Helper()
	harness.Await(t, field+" in the identity of "+m.Name, func() bool { return strings.Contains(identity(m), field) })
}

func hasMetric(m *harness.Server, line string) bool {
	client := m.HTTP(5 * time.Second)
	defer client.CloseIdleConnections()
	response, err := client.Get(m.ClientURL + "/metrics")
	if err != nil {
		return false
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	return strings.Contains(string(text), "\n"+line+"\n")
}
