package interrupted

import (
	"context"
	"crypto/tls"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"chorad.tests/api/harness"
)

const (
	readyLine = "ready to serve client requests"
	// A member logs this when it asks another voter for its vote.
	campaignLine = "sent MsgPreVote request"
)

// A member is the server process of the host under test.
type member struct {
	*harness.Server
	url string
	// logins returns the credentials to try. It is nil for a member without TLS.
	logins func() []*tls.Config
	// minRevision is the lowest revision at which the member may serve.
	minRevision int64
}

// An outcome is what a started member did.
type outcome struct {
	serves bool
	data   string
	log    string
}

func (o outcome) String() string {
	if o.serves {
		return fmt.Sprintf("serves %q", o.data)
	}
	return "does not serve:\n" + o.log
}

func (m *member) connect(t *testing.T, login *tls.Config) *clientv3.Client {
	t.Helper()
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{m.url}, TLS: login, Logger: zap.NewNop()})
	harness.Must(t, err)
	return client
}

func (m *member) allLogins() []*tls.Config {
	if m.logins == nil {
		return []*tls.Config{nil}
	}
	return m.logins()
}

// read returns all keys with their values and revisions.
func (m *member) read(t *testing.T) (string, bool) {
	t.Helper()
	for _, login := range m.allLogins() {
		client := m.connect(t, login)
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
		got, err := client.Get(ctx, "key", clientv3.WithPrefix())
		cancel()
		_ = client.Close()
		if err != nil {
			continue
		}
		var data strings.Builder
		for _, kv := range got.Kvs {
			fmt.Fprintf(&data, "%s=%s@%d ", kv.Key, kv.Value, kv.ModRevision)
		}
		if got.Header.Revision < m.minRevision {
			fmt.Fprint(&data, "at the used revision ", got.Header.Revision)
		}
		return data.String(), true
	}
	return "", false
}

// write adds three keys to a running member, and returns its data.
func (m *member) write(t *testing.T, value string) string {
	t.Helper()
	client := m.connect(t, m.allLogins()[0])
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), harness.Patience())
	defer cancel()
	for _, key := range []string{"key", "key-" + value + "-1", "key-" + value + "-2"} {
		_, err := client.Put(ctx, key, value)
		harness.Must(t, err)
	}
	var data string
	harness.Await(t, "the keys", func() (ok bool) {
		data, ok = m.read(t)
		return ok
	})
	return data
}

// start launches the member with an empty server log. It returns once the member serves or has
// exited, or, unless it `needsQuorum`, once it has found that it has no leader.
func (m *member) start(t *testing.T, needsQuorum bool) (result outcome) {
	t.Helper()
	harness.Must(t, os.RemoveAll(m.LogPath))
	harness.Must(t, m.Launch())
	harness.Eventually(harness.Patience(), func() bool {
		log := m.Log()
		if strings.Contains(log, readyLine) && m.Alive() {
			result.data, result.serves = m.read(t)
		}
		return result.serves || !m.Alive() || (!needsQuorum && strings.Contains(log, campaignLine))
	})
	result.log = m.LogTail(4)
	return result
}

// status is the exit status of a member that has ended, or -1 after a signal.
func (m *member) status() int {
	if exit, ok := m.ExitError().(*exec.ExitError); ok {
		return exit.ExitCode()
	}
	return 0
}

// boot starts the member and stops it again.
func (m *member) boot(t *testing.T, needsQuorum bool) outcome {
	t.Helper()
	result := m.start(t, needsQuorum)
	if m.Alive() {
		_, _ = m.Stop(syscall.SIGTERM, harness.Patience())
	} else if m.status() <= 0 {
		t.Errorf("the member neither served nor refused: %v\n%s", m.ExitError(), result.log)
	}
	return result
}

// startAsCommand runs one startup with additional variables. Its status is 0 if the member served.
func (m *member) startAsCommand(t *testing.T, env []string) harness.Result {
	t.Helper()
	m.SetEnv(env...)
	defer m.SetEnv()
	defer m.Kill()
	result := m.start(t, true)
	if result.serves {
		return harness.Result{}
	}
	if m.Alive() {
		t.Fatalf("the member neither served nor exited:\n%s", result.log)
	}
	return harness.Result{Code: m.status(), Stderr: result.log}
}

func chorad(t *testing.T, env []string, args ...string) harness.Result {
	t.Helper()
	return harness.Command(t, 3*harness.Patience(), "", env, harness.Chorad(t), args...)
}
