package hostsetup

import (
	"context"
	"crypto/tls"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"chorad.tests/api/harness"
)

func TestManagedInitOverwritesNothing(t *testing.T) {
	t.Parallel()
	h := harness.NewManagedHost(t, "m1")
	if out := h.Run("init", "--name", "m1", "--dry-run"); !strings.Contains(out,
		"ETCD_AUTO_REJOIN=true") || harness.PathExists(h.Dir) {
		t.Fatalf("the dry run created %s, or printed no settings:\n%s", h.Dir, out)
	}
	for _, name := range []string{"chorad.env", "etcdctl.env", "data/member/x", "cluster/x"} {
		path := filepath.Join(h.Dir, name)
		harness.Must(t, os.MkdirAll(filepath.Dir(path), 0o700))
		harness.Must(t, os.WriteFile(path, []byte("# comment\r\nETCD_NAME=old\r\n"), 0o600))
		unchanged := harness.KeepsFiles(t, path)
		h.Fails("already", "init", "--name", "m1")
		unchanged()
		harness.Must(t, os.RemoveAll(h.Dir))
	}
	h.Run("init", "--name", "m1")
	h.FinishSetup()
	h.Fails("already exists", "init", "--name", "m1")
	other := harness.NewManagedHost(t, "m2")
	other.Address = h.Address
	other.Fails("is in use", "init", "--name", "m2")

	status, err := h.Client(h).AuthStatus(context.Background())
	if err != nil || !status.Enabled {
		t.Fatalf("authentication is not enabled: %v", err)
	}
	harness.Must(t, harness.ManagedPut(h.Client(h), "key"))
	h.Fails("only voter", "remove", "m1")

	// The settings still describe a new cluster.
	h.Member.Kill()
	harness.Must(t, os.RemoveAll(filepath.Join(h.Dir, "data")))
	h.Launch()
	h.AwaitLog("this host ran the cluster's only member")
}

// peerStatus returns the status of GET /members on the peer port, or 0 if TLS fails.
func peerStatus(at *harness.ManagedHost, config *tls.Config) int {
	client := http.Client{Timeout: harness.Patience(),
		Transport: &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}}
	response, err := client.Get("https://" + at.Port(1) + "/members")
	if err != nil {
		return 0
	}
	defer response.Body.Close()
	return response.StatusCode
}

func TestManagedReplace(t *testing.T) {
	t.Parallel()
	hosts := harness.StartManaged(t, 3)
	m1, m2, m3 := hosts[0], hosts[1], hosts[2]
	harness.Must(t, harness.ManagedPut(m1.Client(m1), "kept"))
	for pair, want := range map[string]int{"peer": 200, "admin": 0, "server": 0} {
		if got := peerStatus(m2, m1.TLS("peer-ca", pair)); got != want {
			t.Errorf("the peer port returned %d for %s.pem, want %d", got, pair, want)
		}
	}
	m2.Fails("already a member", "invite", "m3")
	m2.Fails("no member is named", "remove", "m33")

	// The founder knew no other member when its settings were written.
	m1.Member.Kill()
	harness.Must(t, os.RemoveAll(filepath.Join(m1.Dir, "data")))
	m1.Launch()
	harness.RequireManaged(t, "kept", m1, m2, m3)

	m1.Member.Kill()
	m2.Fails("no quorum", "remove", "m3")
	m2.Run("remove", "m1")
	replacement := m3.Add("m1")
	harness.RequireManaged(t, "kept", replacement, m2, m3)
	for _, at := range []*harness.ManagedHost{replacement, m2, m3} {
		if got := peerStatus(at, m1.TLS("peer-ca", "peer")); got != 401 {
			t.Errorf("%s returned %d for a revoked peer certificate", at.Name, got)
		}
		if err := harness.ManagedPut(m1.Client(at), "key"); err == nil {
			t.Errorf("%s accepted the removed host's admin certificate", at.Name)
		}
	}
	m1.Launch()
	m1.AwaitLog("permanently removed")
}

func TestManagedRemovesLeader(t *testing.T) {
	t.Parallel()
	hosts := harness.StartManaged(t, 2)
	ctx := context.Background()
	status, err := hosts[0].Client(hosts[0]).Status(ctx, "https://"+hosts[0].Port(0))
	harness.Must(t, err)
	leader, other := hosts[0], hosts[1]
	if status.Leader != status.Header.MemberId {
		leader, other = other, leader
	}
	harness.Must(t, harness.ManagedPut(leader.Client(leader), "kept"))
	leader.Run("remove", leader.Name)
	leader.AwaitLog("permanently removed")
	log := leader.Member.Output()
	if at := strings.Index(log, "leadership transfer finished"); at < 0 ||
		at > strings.Index(log, "permanently removed") {
		t.Errorf("the leader did not hand over before its removal:\n%s", log)
	}
	harness.RequireManaged(t, "kept", other)
	other.Fails("no member is named", "remove", leader.Name)
}

func TestManagedJoinResumes(t *testing.T) {
	t.Parallel()
	m1 := harness.StartManaged(t, 1)[0]
	harness.Must(t, harness.ManagedPut(m1.Client(m1), "kept"))
	m2 := harness.NewManagedHost(t, "m2")
	token := m1.Invite("m2")
	m2.Run("join", token)
	// Each round leaves the files that an earlier interruption would have left.
	var missing []string
	for _, names := range [][]string{
		{}, {"../chorad.env"}, {"../etcdctl.env", "peer.pem"},
		{"peer.key", "admin.pem", "admin.key", "server.pem", "server.key"},
		{"peers", "host.json"}, {"peer-ca.pem", "peer-ca.key", "ca.pem", "ca.key"},
	} {
		missing = append(missing, names...)
		for _, name := range missing {
			harness.Must(t, os.Remove(m2.File(name)))
		}
		m2.Run("join", token)
	}

	// A host that never starts blocks the next one until it is removed.
	m3 := harness.NewManagedHost(t, "m3")
	third := m1.Invite("m3")
	m3.Fails("another host is joining", "join", third, "--timeout", "5s")
	list, err := m1.Client(m1).MemberList(context.Background())
	harness.Must(t, err)
	for _, member := range list.Members {
		if member.IsLearner {
			m1.Run("remove", fmt.Sprintf("%x", member.ID))
		}
	}
	if harness.ManagedPut(m2.Client(m1), "key") == nil {
		t.Error("a host that was removed by its ID can still write")
	}
	m2.Fails("the cluster has removed m2", "join", token)
	m3.Run("join", third)
	m3.FinishSetup()
	m3.Run("join", third)

	// The abandoned join must not take over a new host of the same name and address.
	successor := harness.NewManagedHost(t, "m2")
	successor.Address = m2.Address
	successor.Run("join", m1.Invite("m2"))
	successor.FinishSetup()
	m2.Fails("revoked its certificates", "join", token)
	harness.RequireManaged(t, "kept", m1, successor, m3)
}

func TestManagedJoinNeedsReachableHost(t *testing.T) {
	t.Parallel()
	m1 := harness.StartManaged(t, 1)[0]
	harness.Must(t, harness.ManagedPut(m1.Client(m1), "kept"))
	_, err := m1.Client(m1).AuthDisable(context.Background())
	harness.Must(t, err)
	m2 := harness.NewManagedHost(t, "m2")
	token := m1.Invite("m2")
	m2.Run("join", token)
	if r := m2.Try("", "join", token); !strings.Contains(r.Stderr, "authentication is disabled") {
		t.Errorf("join did not warn: %s", r.Stderr)
	}
	// As behind a firewall, nothing accepts connections at the registered peer URL.
	command := m2.Command
	m2.Command = strings.Replace(command, "exec ",
		"ETCD_LISTEN_PEER_URLS=https://"+m2.Port(10)+"; exec ", 1)
	m2.Launch()
	m2.AwaitLog("no member has connected to this one")
	m2.Member.Kill()
	m2.Command = command
	m2.FinishSetup()
	harness.RequireManaged(t, "kept", m1, m2)

	// A revoked certificate does not work as a server's either.
	_, err = m1.Client(m1).RoleAdd(context.Background(),
		"revoked-peer:"+harness.ParseCertificate(t, m2.Read("peer.pem")).Subject.CommonName)
	harness.Must(t, err)
	m2.Member.Kill()
	m2.Launch()
	m1.AwaitLog(`"error":"the peer certificate is revoked"`)
}

func TestManagedConcurrentRemovals(t *testing.T) {
	t.Parallel()
	hosts := harness.StartManaged(t, 4)
	m1 := hosts[0]
	// The members remove nothing until they have been connected for five seconds.
	added := harness.NewManagedHost(t, "unstarted")
	added.Run("join", m1.Invite("unstarted"))
	m1.Run("remove", "unstarted")
	hosts[3].Member.Signal(syscall.SIGSTOP)
	defer hosts[3].Member.Kill()
	codes := make(chan int)
	for _, name := range []string{"m2", "m3"} {
		go func() { codes <- m1.Try("", "remove", name).Code }()
	}
	if first, second := <-codes, <-codes; first+second != 1 {
		t.Errorf("exit codes %d and %d, but exactly one removal is safe", first, second)
	}
	harness.Must(t, harness.ManagedPut(m1.Client(m1), "key"))
}
