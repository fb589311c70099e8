package hostsetup

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"chorad.tests/api/harness"
	"chorad.tests/loopback"
)

const (
	tokenName    = 1
	tokenAddress = 2
	tokenSecret  = 5
)

func withTokenField(token string, index int, value string) string {
	fields := strings.Split(token, ",")
	fields[index] = value
	return strings.Join(fields, ",")
}

func secretOf(token string) string { return strings.Split(token, ",")[tokenSecret] }

func TestManagedTokens(t *testing.T) {
	t.Parallel()
	m1 := harness.StartManaged(t, 1)[0]
	expired := m1.Invite("late", "--ttl", "1s")
	revoked := m1.Invite("gone")
	m1.Run("revoke", "gone")
	m1.Fails("no invitation", "revoke", "gone")
	replaced := m1.Invite("m2")
	token := m1.Invite("m2")
	m1.Invite("m3")
	if !harness.Eventually(harness.Patience(), func() bool {
		time.Sleep(250 * time.Millisecond)
		return strings.Contains(m1.Run("invitations"), "expired")
	}) {
		t.Fatal("the invitation did not expire")
	}

	m2 := harness.NewManagedHost(t, "m2")
	for bad, want := range map[string]string{
		expired:  "has expired",
		revoked:  "wrong, revoked",
		replaced: "wrong, revoked",
		withTokenField(token, tokenSecret, strings.Repeat("0", 64)): "wrong, revoked",
		withTokenField(token, tokenName, "m3"):                      "for another name",
		withTokenField(token, tokenName, "../m2"):                   "incomplete or damaged",
		token[:len(token)-1]:                                        "incomplete or damaged",
	} {
		m2.Fails(want, "join", bad)
		if harness.PathExists(m2.File("")) {
			t.Fatalf("a refused join left files: %s", want)
		}
	}
	m2.Fails("the token is for the name m2", "join", token, "--name", "m3")

	// As an editor on Windows saves a wrapped line.
	saved := "\ufeff" + token[:70] + "\r\n  " + token[70:] + "\r\n\r\n"
	if r := m2.Try(saved, "join"); r.Code != 0 {
		t.Fatalf("join from standard input: %s", r.Stderr)
	}
	file := filepath.Join(harness.TempDir(t), "token")
	harness.Must(t, os.WriteFile(file, []byte(saved), 0o600))
	m2.Run("join", "--token-file", file)
	m2.FinishSetup()
	harness.NewManagedHost(t, "m2").Fails("already used", "join", token)
	if list := m1.Run("invitations"); !regexp.MustCompile(
		`(?s)late +expired.*m2 +used.*m3 +open`).MatchString(list) {
		t.Errorf("invitations:\n%s", list)
	}
	requireNoSecrets(t, token, m1, m2)
}

// requireNoSecrets searches the hosts' files and logs for the token's secret, and their data
// and a snapshot for the CA keys.
func requireNoSecrets(t *testing.T, token string, hosts ...*harness.ManagedHost) {
	first := hosts[0]
	stream, err := first.Client(first).Snapshot(context.Background())
	harness.Must(t, err)
	snapshot, err := io.ReadAll(stream)
	harness.Must(t, err)
	harness.Must(t, os.WriteFile(filepath.Join(first.Dir, "data/snapshot"), snapshot, 0o600))
	var keys [][]byte
	for _, name := range []string{"ca.key", "peer-ca.key"} {
		block, _ := pem.Decode(first.Read(name))
		keys = append(keys, block.Bytes, bytes.Split(first.Read(name), []byte("\n"))[1])
	}
	for _, h := range hosts {
		h.Member.Kill()
		harness.Must(t, os.WriteFile(filepath.Join(h.Dir, "data/log"),
			[]byte(h.Member.Output()), 0o600))
		harness.Must(t, filepath.WalkDir(h.Dir, func(path string, entry fs.DirEntry, err error) error {
			if err != nil || entry.IsDir() {
				return err
			}
			data, err := os.ReadFile(path)
			if bytes.Contains(data, []byte(secretOf(token))) {
				t.Errorf("%s holds the token's secret", path)
			}
			for _, key := range keys {
				if bytes.Contains(data, key) && !strings.HasSuffix(path, "ca.key") {
					t.Errorf("%s holds a CA key", path)
				}
			}
			return err
		}))
	}
}

// fakeJoinPort returns `ca` for every request, with the certificate of `from`. The function
// returns all requests.
func fakeJoinPort(at, from *harness.ManagedHost, pair string, ca []byte) func() string {
	cert, err := tls.LoadX509KeyPair(from.File(pair+".pem"), from.File(pair+".key"))
	harness.Must(at.T, err)
	port, err := loopback.Listen(at.Port(3))
	harness.Must(at.T, err)
	listener := tls.NewListener(port, &tls.Config{Certificates: []tls.Certificate{cert}})
	var requests strings.Builder
	var served sync.WaitGroup
	served.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			line, _ := bufio.NewReader(conn).ReadString('\n')
			requests.WriteString(line)
			_ = json.NewEncoder(conn).Encode(map[string]any{
				"version": 1, "ca": string(ca), "certLifetimeSeconds": 600})
			conn.Close()
		}
	})
	return func() string {
		listener.Close()
		served.Wait()
		return requests.String()
	}
}

func TestManagedJoinVerifiesServer(t *testing.T) {
	t.Parallel()
	m1 := harness.StartManaged(t, 1)[0]
	foreign := harness.NewManagedHost(t, "m1")
	foreign.Run("init", "--name", "m1")
	token := m1.Invite("m2")
	m1.Member.Kill()
	for _, c := range []struct {
		at, from   *harness.ManagedHost
		pair, want string
		ca         []byte
	}{
		{foreign, foreign, "server", "does not have the CA", foreign.Read("ca.pem")},
		{foreign, foreign, "server", "unknown authority", m1.Read("ca.pem")},
		{foreign, foreign, "server", "does not have the CA",
			append(m1.Read("ca.pem"), foreign.Read("ca.pem")...)},
		{m1, m1, "admin", "failed to verify certificate", m1.Read("ca.pem")},
	} {
		stop := fakeJoinPort(c.at, c.from, c.pair, c.ca)
		harness.NewManagedHost(t, "m2").Fails(c.want, "join",
			withTokenField(token, tokenAddress, c.at.Address))
		if got := stop(); got == "" || strings.Contains(got, secretOf(token)) {
			t.Errorf("%s: the false server received %q", c.want, got)
		}
	}
}

func TestManagedJoinPortIsLimited(t *testing.T) {
	t.Parallel()
	m1 := harness.StartManaged(t, 1)[0]
	config := m1.TLS("ca", "admin")
	guess := fmt.Sprintf(`{"version":1,"name":"m2","secret":"%064d","claim":"%064d"}`+"\n", 0, 0)
	responses := 0
	begin := time.Now()
	for range 200 {
		conn, err := tls.Dial("tcp", m1.Port(3), config)
		if err != nil {
			continue
		}
		_, _ = io.WriteString(conn, guess)
		if line, _ := bufio.NewReader(conn).ReadString('\n'); strings.Contains(line, "refusal") {
			responses++
		}
		conn.Close()
	}
	if limit := 1 + 5*time.Since(begin).Seconds(); responses == 0 || float64(responses) > limit {
		t.Errorf("%d guesses got a response, and the limit is %.1f", responses, limit)
	}
	// The member closes a connection that sends nothing, or too much.
	for _, sent := range []string{"", strings.Repeat("x", 5000)} {
		var conn net.Conn
		harness.Await(t, "a connection to the join port", func() bool {
			opened, err := tls.Dial("tcp", m1.Port(3), config)
			conn = opened
			return err == nil
		})
		_ = conn.SetDeadline(time.Now().Add(harness.Patience()))
		_, _ = io.WriteString(conn, sent)
		if _, err := io.ReadAll(conn); os.IsTimeout(err) {
			t.Errorf("the connection stayed open after %d bytes", len(sent))
		}
		conn.Close()
	}
	m1.Add("m2")
}
