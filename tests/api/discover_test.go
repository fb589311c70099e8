package api

import (
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/net/dns/dnsmessage"

	"chorad.tests/api/harness"
)

const insideEnv = "CHORAD_TEST_APART"

// TestDiscoverySRV founds clusters whose members find each other by a domain's
// records. The name server has the machine's address for that, in a network and
// with a resolv.conf of its own, so the test runs itself once more in there.
func TestDiscoverySRV(t *testing.T) {
	if os.Getenv(insideEnv) != "" {
		foundBySRV(t)
		return
	}
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("a network of its own needs root")
	}
	cmd := exec.Command("unshare", "--net", "--mount", "--", os.Args[0],
		"-test.run=^TestDiscoverySRV$", "-test.v", "-test.timeout=5m")
	cmd.Env = append(os.Environ(), insideEnv+"=1")
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	if !strings.Contains(string(out), "--- PASS: TestDiscoverySRV/") {
		t.Fatalf("nothing was tested:\n%s", out)
	}
}

// zone answers for chora.test: m<N>.chora.test is this machine, and the SRV
// records are those given, by name.
type zone struct {
	conn net.PacketConn
	srv  map[string][]dnsmessage.SRVResource
}

func (z *zone) serve() {
	buf := make([]byte, 1500)
	for {
		n, from, err := z.conn.ReadFrom(buf)
		if err != nil {
			return
		}
		if answer := z.answer(buf[:n]); answer != nil {
			_, _ = z.conn.WriteTo(answer, from)
		}
	}
}

func (z *zone) answer(query []byte) []byte {
	var message dnsmessage.Message
	if message.Unpack(query) != nil || len(message.Questions) != 1 {
		return nil
	}
	q := message.Questions[0]
	message.Header.Response = true
	message.Header.RecursionAvailable = true
	message.Additionals = nil
	header := dnsmessage.ResourceHeader{Name: q.Name, Type: q.Type,
		Class: q.Class, TTL: 1}
	name := strings.TrimSuffix(q.Name.String(), ".")
	records := z.srv[name]
	host := strings.HasPrefix(name, "m") && strings.HasSuffix(name, ".chora.test")
	switch {
	case q.Type == dnsmessage.TypeSRV:
		for i := range records {
			message.Answers = append(message.Answers,
				dnsmessage.Resource{Header: header, Body: &records[i]})
		}
	case q.Type == dnsmessage.TypeA && host:
		message.Answers = []dnsmessage.Resource{{Header: header,
			Body: &dnsmessage.AResource{A: [4]byte{127, 0, 0, 1}}}}
	}
	if len(records) == 0 && !host {
		message.Header.RCode = dnsmessage.RCodeNameError
	}
	packed, err := message.Pack()
	if err != nil {
		panic(err)
	}
	return packed
}

func startZone(t *testing.T) *zone {
	t.Helper()
	conf := filepath.Join(t.TempDir(), "resolv.conf")
	err := os.WriteFile(conf, []byte("nameserver 127.0.0.1\n"), 0o644)
	if err != nil {
		t.Fatal(err)
	}
	for _, command := range []string{"ip link set lo up",
		"mount --bind " + conf + " /etc/resolv.conf"} {
		words := strings.Fields(command)
		out, err := exec.Command(words[0], words[1:]...).CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", command, err, out)
		}
	}
	conn, err := net.ListenPacket("udp", "127.0.0.1:53")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	z := &zone{conn: conn, srv: map[string][]dnsmessage.SRVResource{}}
	return z
}

// describe makes the members advertise names, and puts them into the zone.
func (z *zone) describe(cluster *harness.Cluster, service string) {
	name := "_" + service + "._tcp.chora.test"
	for _, s := range cluster.Members {
		parsed, _ := url.Parse(s.PeerURL)
		port, _ := strconv.Atoi(parsed.Port())
		host := s.Name + ".chora.test"
		z.srv[name] = append(z.srv[name], dnsmessage.SRVResource{
			Port: uint16(port), Target: dnsmessage.MustNewName(host + ".")})
		s.Cluster = ""
		s.SetArgs("--discovery-srv", "chora.test",
			"--discovery-srv-name", strings.TrimPrefix(
				strings.TrimPrefix(service, "etcd-server"), "-"),
			"--initial-advertise-peer-urls", fmt.Sprintf("http://%s:%d", host,
				port))
	}
}

func (z *zone) describeForClients(s *harness.Server, service string) {
	parsed, _ := url.Parse(s.ClientURL)
	port, _ := strconv.Atoi(parsed.Port())
	z.srv["_"+service+"._tcp.chora.test"] = []dnsmessage.SRVResource{{
		Port: uint16(port), Target: dnsmessage.MustNewName("m1.chora.test.")}}
}

// commandsFindBySRV checks that a command changes the cluster that etcdctl uses, or none.
func commandsFindBySRV(t *testing.T, s *harness.Server) {
	if !harness.IsChorad(harness.Chorad(t)) {
		return
	}
	harness.Must(t, s.Run())
	const domain, name = "ETCDCTL_DISCOVERY_SRV=chora.test", "ETCDCTL_DISCOVERY_SRV_NAME=prod"
	address := strings.TrimPrefix(s.ClientURL, "http://")
	for i, c := range []struct {
		env, flags string
		code       int
		text       string
	}{
		{domain + " " + name, "", 0, ""},
		{"ETCDCTL_ENDPOINTS=127.0.0.1:1", "--discovery-srv chora.test --discovery-srv-name prod", 0, ""},
		{domain, "--discovery-srv= --endpoints " + address, 0, ""},
		{domain, "", 1, "cannot find the cluster in DNS"},
		{domain + " " + name, "--endpoints " + address, 128, "may name different clusters"},
		{domain + " " + name + " ETCDCTL_ENDPOINTS=" + address, "", 128, "may name different clusters"},
		{domain + " " + name + " ETCDCTL_INSECURE_DISCOVERY=false", "", 128, "ETCDCTL_INSECURE_DISCOVERY"},
		{"ETCDCTL_AUTH_JWT_TOKEN=token", "--endpoints " + address, 128, "ETCDCTL_AUTH_JWT_TOKEN"},
		{"ETCDCTL_INSECURE_TRANSPORT=false", "--command-timeout 1s --endpoints " + address, 1, ""},
		{"ETCDCTL_ENDPOINT=" + address, "--command-timeout 1s", 1, "name is ETCDCTL_ENDPOINTS"},
	} {
		prefix := fmt.Sprintf("case%d", i)
		r := harness.Command(t, 2*harness.Patience(), "", strings.Fields(c.env+" ETCDCTL_COMMAND_TIMEOUT=30s"),
			harness.Chorad(t), strings.Fields("space limit /"+prefix+"/ 1MiB "+c.flags)...)
		isSet := strings.Contains(s.Etcdctl("role", "list").Expect(t, 0, ""), prefix)
		if r.Code != c.code || !strings.Contains(r.Stderr, c.text) || isSet != (c.code == 0) {
			t.Errorf("%s %s: exit code %d, limit set: %v\n%s", c.env, c.flags, r.Code, isSet, r.Stderr)
		}
	}
}

func foundBySRV(t *testing.T) {
	z := startZone(t)
	chorad, etcd := harness.Chorad(t), harness.Tool(t, "etcd")
	clusters := map[string]*harness.Cluster{
		"etcd-server":      harness.NewCluster(t, harness.Options{}, chorad, chorad, chorad),
		"etcd-server-both": harness.NewCluster(t, harness.Options{}, etcd, chorad, etcd),
	}
	for service, cluster := range clusters {
		z.describe(cluster, service)
	}
	listed := harness.New(t, harness.Options{})
	z.describeForClients(listed, "etcd-client-prod")
	go z.serve()
	t.Run("commands", func(t *testing.T) { commandsFindBySRV(t, listed) })
	for service, cluster := range clusters {
		t.Run(service, func(t *testing.T) {
			if err := cluster.Run(); err != nil {
				t.Fatal(err)
			}
			for _, s := range cluster.Members {
				client := httpClient(t, s)
				if _, err := client.Put(timeout(t), s.Name, "v"); err != nil {
					t.Errorf("%s: %v", kind(s), err)
				}
			}
			list, err := httpClient(t, cluster.Members[0]).MemberList(timeout(t))
			if err != nil {
				t.Fatal(err)
			}
			for _, m := range list.Members {
				if len(m.PeerURLs) != 1 || !strings.HasPrefix(m.PeerURLs[0],
					"http://"+m.Name+".chora.test:") {
					t.Errorf("member %s under %v", m.Name, m.PeerURLs)
				}
			}
			sameHashes(t, cluster)
			// With data, nobody is asked any more.
			cluster.Members[1].SetArgs("--discovery-srv", "gone.test")
			cluster.Members[1].Kill()
			cluster.Members[1].Restart(t)
		})
	}
	t.Run("nothing found", func(t *testing.T) { nothingFound(t, etcd, chorad) })
}

// nothingFound has members find nobody, or others only.
func nothingFound(t *testing.T, binaries ...string) {
	for domain, text := range map[string]string{
		"gone.test": "error querying DNS SRV records for _etcd-server",
		"chora.test": "error setting up initial cluster: cannot find local " +
			`etcd member \"x\" in SRV records`,
	} {
		for _, binary := range binaries {
			s := harness.New(t, harness.Options{Binary: binary, Name: "x",
				Args: []string{"--discovery-srv", domain}})
			s.Cluster = ""
			if err := s.Run(); err == nil {
				t.Fatalf("%s: %s starts", domain, binary)
			}
			var exit *exec.ExitError
			if !errors.As(s.ExitError(), &exit) || exit.ExitCode() != 1 {
				t.Errorf("%s: %s ends with %v", domain, binary, s.ExitError())
			}
			if !strings.Contains(s.Log(), text) {
				t.Errorf("%s: %s doesn't say %q:\n%s", domain, binary, text,
					s.LogTail(5))
			}
		}
	}
}
