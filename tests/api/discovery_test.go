package api

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"chorad.tests/api/harness"
)

const registry = "/_etcd/registry/"

// found says how members come to a discovery service, and as whom.
type found struct {
	service *harness.Server
	client  *clientv3.Client
	args    []string
}

// expect has the service wait for that many members under the token.
func (f *found) expect(t *testing.T, token, size string) {
	t.Helper()
	_, err := f.client.Put(timeout(t), registry+token+"/_config/size", size)
	if err != nil {
		t.Fatal(err)
	}
}

// member is one that has nothing but the token to begin with.
func (f *found) member(t *testing.T, binary, name, token string,
	args ...string) *harness.Server {
	t.Helper()
	s := harness.New(t, harness.Options{Binary: binary, Name: name,
		Args: append(append([]string{"--discovery-token", token}, f.args...),
			args...)})
	s.Cluster = ""
	return s
}

func plainService(t *testing.T, binary string) *found {
	t.Helper()
	s := harness.Start(t, harness.Options{Binary: binary})
	// Nobody listens at the first.
	gone := harness.FreePorts(t, 1)[0]
	return &found{s, httpClient(t, s), []string{"--discovery-endpoints",
		fmt.Sprintf("127.0.0.1:%d,%s", gone, s.ClientURL)}}
}

// guardedService asks for certificates and for a user, who may do no more than
// join.
func guardedService(t *testing.T, binary string) *found {
	t.Helper()
	files := newTLSFiles(t)
	// etcd's members wait for a log-in only so long.
	s := startTLS(t, binary, files.args("--bcrypt-cost", "4")...)
	client := tlsClient(t, s, files.client("client"))
	ctx := timeout(t)
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"root", "joiner"} {
		_, err := client.UserAdd(ctx, name, "se:cret")
		check(err)
		_, err = client.RoleAdd(ctx, name)
		check(err)
		_, err = client.UserGrantRole(ctx, name, name)
		check(err)
	}
	for _, keys := range [][2]string{{"guarded/_config/size", ""},
		{"guarded/members", registry + "guarded/membert"}} {
		_, err := client.RoleGrantPermission(ctx, "joiner", registry+keys[0],
			keys[1], clientv3.PermissionType(clientv3.PermReadWrite))
		check(err)
	}
	f := &found{s, client, []string{"--discovery-endpoints", s.ClientURL,
		"--discovery-cacert", files.path("ca.pem"),
		"--discovery-cert", files.path("client.pem"),
		"--discovery-key", files.path("client.key"),
		"--discovery-user", "joiner", "--discovery-password", "se:cret",
		"--discovery-dial-timeout", "20s"}}
	f.expect(t, "guarded", "3")
	_, err := client.AuthEnable(ctx)
	check(err)
	return f
}

// TestDiscovery founds clusters whose members know nothing but where to ask.
func TestDiscovery(t *testing.T) {
	t.Parallel()
	chorad, etcd := harness.Chorad(t), harness.Tool(t, "etcd")
	for _, c := range []struct {
		token   string
		service func(t *testing.T) *found
		members []string
	}{
		{"own", func(t *testing.T) *found { return plainService(t, chorad) },
			[]string{chorad, chorad, chorad}},
		{"mixed", func(t *testing.T) *found { return plainService(t, etcd) },
			[]string{chorad, etcd, chorad}},
		{"guarded", func(t *testing.T) *found { return guardedService(t, etcd) },
			[]string{etcd, chorad, chorad}},
	} {
		t.Run(c.token, func(t *testing.T) {
			t.Parallel()
			f := c.service(t)
			if c.token != "guarded" {
				f.expect(t, c.token, "3")
			}
			cluster := &harness.Cluster{}
			for i, binary := range c.members {
				cluster.Members = append(cluster.Members,
					f.member(t, binary, fmt.Sprintf("m%d", i+1), c.token))
			}
			if err := cluster.Run(); err != nil {
				t.Fatal(err)
			}
			checkFound(t, f, cluster, c.token)
		})
	}
}

func checkFound(t *testing.T, f *found, cluster *harness.Cluster,
	token string) {
	t.Helper()
	for _, s := range cluster.Members {
		if _, err := httpClient(t, s).Put(timeout(t), s.Name, "v"); err != nil {
			t.Errorf("%s: %v", kind(s), err)
		}
		if strings.Contains(s.Log(), "se:cret") && s.IsChorad() {
			t.Errorf("%s tells its password", s.Name)
		}
	}
	list, err := httpClient(t, cluster.Members[0]).MemberList(timeout(t))
	if err != nil {
		t.Fatal(err)
	}
	if len(list.Members) != len(cluster.Members) {
		t.Errorf("members: %v", list.Members)
	}
	for _, m := range list.Members {
		if s := cluster.Named(m.Name); len(m.PeerURLs) != 1 ||
			m.PeerURLs[0] != s.PeerURL {
			t.Errorf("member %s under %v", m.Name, m.PeerURLs)
		}
	}
	sameHashes(t, cluster)
	if lost := cluster.Members[1]; lost.IsChorad() {
		lost.Kill()
		if err := os.RemoveAll(lost.DataDir); err != nil {
			t.Fatal(err)
		}
		text := "has already been bootstrapped"
		if log := refused(t, lost); !strings.Contains(log, text) {
			t.Errorf("without its data it doesn't say %q:\n%s", text,
				lost.LogTail(5))
		}
	}
	// With data, nobody is asked any more.
	f.service.Kill()
	last := cluster.Members[len(cluster.Members)-1]
	last.Kill()
	last.Restart(t)
	text := "discovery token is ignored since cluster already initialized"
	if !strings.Contains(last.Log(), text) {
		t.Errorf("%s doesn't say %q", last.Name, text)
	}
}

// refused runs a member that can't join, and gives what it says of it.
func refused(t *testing.T, s *harness.Server) string {
	t.Helper()
	if err := s.Run(); err == nil {
		t.Fatalf("%s starts", kind(s))
	}
	var exit *exec.ExitError
	if !errors.As(s.ExitError(), &exit) || exit.ExitCode() != 1 {
		t.Errorf("%s ends with %v:\n%s", kind(s), s.ExitError(), s.LogTail(5))
	}
	return s.Log()
}

// TestDiscoveryRefused has members come that can't join: each is told why, in
// etcd's words.
func TestDiscoveryRefused(t *testing.T) {
	t.Parallel()
	f := plainService(t, harness.Chorad(t))
	for token, size := range map[string]string{"zero": "0", "word": "three",
		"one": "1", "two": "2", "shared": "2"} {
		f.expect(t, token, size)
	}
	for key, member := range map[string]string{"one/members/1": "a=http://a:1",
		"two/members/1": "a=http://a:1", "shared/members/1": "a=http://a:1"} {
		if _, err := f.client.Put(timeout(t), registry+key, member); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		token string
		args  []string
		text  string
		own   bool // etcd goes on where it shouldn't
	}{
		{"none", nil, "discovery: size key not found", false},
		{"zero", nil, "discovery: size key is bad", false},
		{"word", nil, "discovery: size key is bad", false},
		{"one", nil, "discovery: cluster is full", false},
		{"two", []string{"--name", "a"},
			"discovery: the name of this member is registered by another member: " +
				"a=http://a:1", true},
		{"shared", []string{"--initial-advertise-peer-urls",
			"http://a:1,http://m:1"}, "has duplicate url", false},
		{"two", []string{"--initial-cluster-state", "existing"},
			"discovery URL should not be set when joining existing initial cluster",
			false},
		{"two", []string{"--discovery-cert", "c"},
			"KeyFile and CertFile must both be present[key: , cert: c]", false},
		{"two", []string{"--discovery-cacert", "/gone"},
			"open /gone: no such file or directory", false},
		{"", nil,
			"both --discovery-token and --discovery-endpoints must be set", false},
		{"two", []string{"--initial-cluster", "m=http://m:1"},
			"multiple discovery or bootstrap flags are set", false},
		{"../two", nil, "bad --discovery-token", true},
	} {
		t.Run(c.token+strings.Join(c.args, " "), func(t *testing.T) {
			t.Parallel()
			binaries := []string{harness.Chorad(t), harness.Tool(t, "etcd")}
			if c.own {
				binaries = binaries[:1]
			}
			for _, binary := range binaries {
				s := f.member(t, binary, "m", c.token, c.args...)
				if log := refused(t, s); !strings.Contains(log, c.text) {
					t.Errorf("%s doesn't say %q:\n%s", kind(s), c.text,
						s.LogTail(6))
				}
			}
		})
	}
}

// TestDiscoveryPassword has the service refuse the user.
func TestDiscoveryPassword(t *testing.T) {
	t.Parallel()
	f := guardedService(t, harness.Chorad(t))
	for _, binary := range []string{harness.Chorad(t), harness.Tool(t, "etcd")} {
		s := f.member(t, binary, "m", "guarded", "--discovery-password", "wrong")
		text := "authentication failed, invalid user ID or password"
		if log := refused(t, s); !strings.Contains(log, text) {
			t.Errorf("%s doesn't say %q:\n%s", kind(s), text, s.LogTail(6))
		}
	}
}

// TestDiscoveryAway takes the service away before the first member can ask, and
// again while it waits for the second; what it needs to go on is gone, too.
func TestDiscoveryAway(t *testing.T) {
	t.Parallel()
	f := plainService(t, harness.Tool(t, "etcd"))
	f.expect(t, "away", "2")
	f.service.Kill()
	one := f.member(t, "", "m1", "away", "--discovery-request-timeout", "500ms")
	if err := one.Launch(); err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{"retry connecting to discovery service",
		"Connection refused"} {
		if !one.WaitLog(text, harness.Patience()) {
			t.Fatalf("no %q:\n%s", text, one.LogTail(5))
		}
	}
	f.service.Restart(t)
	if !one.WaitLog("waiting for peers", harness.Patience()) {
		t.Fatal(one.LogTail(5))
	}
	f.service.Kill()
	f.service.Restart(t)
	// A watch from where it was is of no use any more.
	_, err := f.client.Put(timeout(t), "k", "v")
	if err != nil {
		t.Fatal(err)
	}
	answer, err := f.client.Put(timeout(t), "k", "v")
	if err == nil {
		_, err = f.client.Compact(timeout(t), answer.Header.Revision)
	}
	if err != nil {
		t.Fatal(err)
	}
	two := f.member(t, "", "m2", "away")
	if err := two.Launch(); err != nil {
		t.Fatal(err)
	}
	for _, s := range []*harness.Server{one, two} {
		if err := s.WaitReady(); err != nil {
			t.Fatalf("%v\n%s", err, s.LogTail(10))
		}
	}
}
