package layouts

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"chorad.tests/api/harness"
)

// member is the third member of a cluster whose other two keep the quorum.
type member struct {
	*harness.Server
	t           *testing.T
	peers       []*harness.Server
	requireKept func()
	writes      int
}

func startMember(t *testing.T, l layout) *member {
	cluster := harness.NewCluster(t, harness.Options{Args: []string{"--auto-rejoin", "--auto-repair-limit=1000",
		"--snapshot-count=5", "--snapshot-catchup-entries=5", "--heartbeat-interval=30", "--election-timeout=500"}},
		"", "", "")
	m := &member{Server: cluster.Members[2], t: t, peers: cluster.Members[:2]}
	m.requireKept = l.arrange(t, m.DataDir)
	harness.Must(t, cluster.Run())
	m.peers[0].AwaitVersion(t)
	return m
}

// write puts a new value, which fills pages of its own, `count` times through the peer.
func (m *member) write(count int) {
	m.t.Helper()
	m.writes++
	client := m.peers[0].HTTP(harness.Patience())
	defer client.CloseIdleConnections()
	body := fmt.Sprintf(`{"key":"a2V5","value":%q}`, base64.StdEncoding.EncodeToString([]byte(m.value()+strings.Repeat(".", 5000))))
	for i := range count {
		harness.Await(m.t, "a write", func() bool {
			response, err := client.Post(m.peers[0].ClientURL+"/v3/kv/put", "application/json", strings.NewReader(body))
			return err == nil && response.Body.Close() == nil && response.StatusCode == 200
		})
		if i == 0 {
			body = `{"key":"ZmlsbGVy"}`
		}
	}
}

// releaseLog writes `count` entries, and lets the running members release them. They release only
// what their stores have flushed, and HashKV waits for a flush. Memory is freed in steps of 256 entries.
func (m *member) releaseLog(count int) {
	m.t.Helper()
	for _, n := range []int{count, 20} {
		m.write(n)
		for _, s := range append(m.peers[:2:2], m.Server) {
			if s.Alive() {
				s.Etcdctl("endpoint", "hashkv").Expect(m.t, 0, "")
			}
		}
	}
}

func (m *member) value() string { return fmt.Sprintf("value number %d.", m.writes) }

func (m *member) path(name string) string { return filepath.Join(m.DataDir, name) }

func (m *member) has(file, text string) bool {
	data, _ := os.ReadFile(m.path(file))
	return bytes.Contains(data, []byte(text))
}

// requireCurrent waits until the member serves the last value, and has it in its store's file.
func (m *member) requireCurrent() {
	m.t.Helper()
	harness.Must(m.t, m.WaitReady())
	harness.Await(m.t, "the last value", func() bool {
		return strings.Contains(m.Etcdctl("get", "key").Stdout, m.value()) && m.has("member/kv/data.mdb", m.value())
	})
	m.requireKept()
}

// An operation prepares a running, current member, and leaves it stopped. The next startup
// replaces its data, and logs `done`.
type operation struct {
	name    string
	prepare func(*member)
	done    string
	check   func(*member)
	stride  int // of the kill points in CI
}

var operations = []operation{
	{"snapshot", func(m *member) {
		m.Kill()
		m.releaseLog(300)
	}, "applied snapshot", func(*member) {}, 4},
	{"repair", func(m *member) {
		m.releaseLog(20)
		m.requireCurrent()
		m.Shutdown(m.t)
		data, err := os.ReadFile(m.path("member/kv/data.mdb"))
		harness.Must(m.t, err)
		data = bytes.ReplaceAll(data, []byte(m.value()), []byte("V"+m.value()[1:]))
		harness.WriteFile(m.t, m.path("member/kv/data.mdb"), string(data), 0o600)
		harness.Must(m.t, os.RemoveAll(m.path("member/kv/index")))
	}, "repaired the store", func(m *member) {
		if len(glob(m.t, m.DataDir, "member/kv.damaged/data.mdb"))+len(glob(m.t, m.DataDir, "member/kv/kv.damaged/data.mdb")) != 1 {
			m.t.Fatal("want one copy of the damaged store")
		}
	}, 5},
	{"rejoin", func(m *member) {
		m.write(1)
		m.requireCurrent()
		m.Kill()
		harness.WriteFile(m.t, m.path("member/wal/identity"), "damaged", 0o600)
	}, "rejoined the cluster", func(m *member) {
		segments := glob(m.t, m.DataDir, "lost/member/wal/*.wal")
		if !m.has("lost/member/kv/data.mdb", m.value()) || len(segments) == 0 {
			m.t.Fatalf("lost/ lacks the old store or its WAL: %v", segments)
		}
	}, 7},
}

// launch starts the member, and returns whether it has logged `text` before it exited.
func (m *member) launch(text string) bool {
	m.t.Helper()
	before := strings.Count(m.Log(), text)
	harness.Must(m.t, m.Launch())
	harness.Await(m.t, text, func() bool { return !m.Alive() || strings.Count(m.Log(), text) > before })
	return m.Alive()
}

func TestMemberReplacesItsData(t *testing.T) {
	forLayouts(t, allLayouts(), func(t *testing.T, l layout) {
		m := startMember(t, l)
		// The second rejoin replaces the contents of lost/.
		for _, op := range append(operations, operations[2]) {
			op.prepare(m)
			if !m.launch(op.done) {
				t.Fatalf("the member has exited during the %s", op.name)
			}
			m.requireCurrent()
			op.check(m)
		}
		m.Etcdctl("defrag").Expect(t, 0, "Finished")
		m.Shutdown(t)
		harness.Run(t, m.Binary, "defrag", "--data-dir", m.DataDir).Expect(t, 0, "")
		harness.Run(t, m.Binary, "check", "--data-dir", m.DataDir).Expect(t, 0, "nothing is damaged")
		for _, peer := range m.peers {
			peer.Kill()
		}
		harness.Run(t, m.Binary, "recover", "apply", "--data-dir", m.DataDir, "--confirm").Expect(t, 0, "")
		m.Restart(t)
		m.requireCurrent()
	})
}

// A link may lead into a directory that is not a link itself.
func TestRejoinKeepsTheTargetsOfLinks(t *testing.T) {
	t.Parallel()
	m := startMember(t, nil)
	m.Shutdown(t)
	walDir := filepath.Join(harness.TempDir(t), "wal")
	harness.Must(t, os.Symlink(m.path("member/wal"), walDir))
	m.AddArgs("--wal-dir", walDir)
	m.Restart(t)
	rejoin := operations[2]
	rejoin.prepare(m)
	if !m.launch(rejoin.done) {
		t.Fatal("the member has exited during the rejoin")
	}
	m.requireCurrent()
	rejoin.check(m)
}

func TestMemberIsKilledWhileItReplacesItsData(t *testing.T) {
	t.Parallel()
	for _, op := range operations {
		t.Run(op.name, func(t *testing.T) {
			forLayouts(t, harness.Size([]layout{mixed}, []layout{mixed, mountedStore, {"member=mount"}}), func(t *testing.T, l layout) {
				forKillPoints(t, op.stride, func(t *testing.T, nth int) bool {
					m := startMember(t, l)
					op.prepare(m)
					m.SetEnv(killAt(t, nth)...)
					killed := !m.launch(op.done)
					m.SetEnv()
					m.Kill()
					harness.Must(t, m.Launch())
					m.requireCurrent()
					m.awaitVoter()
					op.check(m)
					return killed
				})
			})
		})
	}
}

func (m *member) awaitVoter() {
	m.t.Helper()
	harness.Await(m.t, "the end of the rejoin", func() bool {
		return len(glob(m.t, m.DataDir, "member/rejoin"))+len(glob(m.t, m.DataDir, "rejoin.pending")) == 0
	})
}
