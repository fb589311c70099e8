package setups

// The manual's switch of a kubeadm node, with the manifest's command as a plain process.

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"chorad.tests/api/harness"
)

// kubeadmNode keeps /etc/kubernetes and /var/lib/etcd in dir.
type kubeadmNode struct {
	t   *testing.T
	dir string
}

func (n kubeadmNode) read(path string) string {
	text, err := os.ReadFile(path)
	harness.Must(n.t, err)
	return strings.NewReplacer("/etc/kubernetes", n.dir, "/var/lib/etcd", n.dir+"/data").Replace(string(text))
}

func (n kubeadmNode) firstBlock(heading string) string {
	_, section, _ := strings.Cut(n.read(filepath.Join(harness.Root(), "docs/kubernetes.md")), "## "+heading+"\n")
	return regexp.MustCompile("(?s)```sh[^\n]*\n(.*?)```").FindStringSubmatch(section)[1]
}

// shell runs the commands in a shell that is prepared as the manual says.
func (n kubeadmNode) shell(commands string) harness.Result {
	env := []string{"REGISTRY=registry", "VERSION=1", "PATH=" + filepath.Dir(harness.Tool(n.t, "etcdctl")) + ":" + os.Getenv("PATH")}
	return harness.Command(n.t, 3*harness.Patience(), "", env, "bash", "-c",
		fmt.Sprintf("cd %s\n%s%s", n.dir, n.firstBlock("Replace kubeadm's etcd"), commands))
}

func (n kubeadmNode) start(program, manifest string) *harness.Background {
	var flags []string
	for _, match := range regexp.MustCompile(`(?m)^ *- (--.*)$`).FindAllStringSubmatch(n.read(filepath.Join(n.dir, manifest)), -1) {
		flags = append(flags, match[1])
	}
	member := harness.RunInBackground(n.t, program, flags...)
	n.t.Cleanup(member.Kill)
	if !member.WaitOutput("ready to serve client requests", 2*harness.Patience()) {
		n.t.Fatalf("the member of %s does not start:\n%s", manifest, member.Output())
	}
	harness.Await(n.t, "the manual's endpoint", func() bool { return n.shell("etcdctl endpoint health").Code == 0 })
	return member
}

// newKubeadmNode writes the certificates, and a manifest with the addresses that kubeadm chooses.
func newKubeadmNode(t *testing.T, address, loopback string) kubeadmNode {
	n := kubeadmNode{t, harness.Memory(t)}
	harness.Run(t, harness.Chorad(t), "certs", "--out", n.dir+"/certs", "--members", "m1",
		"--host", "127.0.0.1,::1,"+address).Expect(t, 0, "")
	pki := n.dir + "/pki/etcd/"
	for name, source := range map[string]string{"ca": "ca", "healthcheck-client": "client", "server": "m1/server", "peer": "m1/peer"} {
		harness.WriteFile(t, pki+name+".crt", n.read(n.dir+"/certs/"+source+".pem"), 0o600)
		harness.WriteFile(t, pki+name+".key", n.read(n.dir+"/certs/"+source+".key"), 0o600)
	}
	client, peer := "https://"+net.JoinHostPort(address, "2379"), "https://"+net.JoinHostPort(address, "2380")
	flags := []string{"", "name=m1", "data-dir=" + n.dir + "/data", "initial-cluster=m1=" + peer,
		"listen-client-urls=https://" + net.JoinHostPort(loopback, "2379") + "," + client, "advertise-client-urls=" + client,
		"listen-peer-urls=" + peer, "initial-advertise-peer-urls=" + peer,
		"cert-file=" + pki + "server.crt", "key-file=" + pki + "server.key", "trusted-ca-file=" + pki + "ca.crt",
		"peer-cert-file=" + pki + "peer.crt", "peer-key-file=" + pki + "peer.key", "peer-trusted-ca-file=" + pki + "ca.crt"}
	harness.WriteFile(t, n.dir+"/manifests/etcd.yaml", strings.Join(flags, "\n    - --")+"\n", 0o600)
	harness.Must(t, os.Symlink(filepath.Join(harness.Root(), "packaging"), n.dir+"/packaging"))
	return n
}

func TestKubeadmPodKeepsTheLoopbackAddress(t *testing.T) {
	if !inOwnNetwork(t, "ip address add 10.0.0.1/32 dev lo; ip address add fd00::1/128 dev lo nodad") {
		return
	}
	for _, family := range [][2]string{{"fd00::1", "::1"}, {"10.0.0.1", "127.0.0.1"}} {
		address, loopback := family[0], family[1]
		n := newKubeadmNode(t, address, loopback)
		etcd := n.start(harness.Tool(t, "etcd"), "manifests/etcd.yaml")
		n.shell("etcdctl put /registry/key kept\n"+n.firstBlock("Switch to chorad")).Expect(t, 0, "")
		etcd.Stop(harness.Patience())
		// The shell is also prepared while the member is stopped, and so has no manifest.
		harness.Must(t, os.Remove(n.dir+"/manifests/etcd.yaml"))
		member := n.start(harness.Chorad(t), "chorad.yaml")

		apiServers := "https://" + net.JoinHostPort(loopback, "2379")
		n.shell("ETCDCTL_ENDPOINTS='"+apiServers+"' etcdctl get /registry/key").Expect(t, 0, "kept")
		n.shell("etcdctl endpoint health --cluster").Expect(t, 0, "")
		probes := regexp.MustCompile(`httpGet: {host: "(.*)", path: (.*), port: (\d+)}`).FindAllStringSubmatch(n.read(n.dir+"/chorad.yaml"), -1)
		if len(probes) != 3 {
			t.Fatalf("the manifest has the probes %q", probes)
		}
		for _, probe := range probes {
			if probe[1] != loopback {
				t.Errorf("a probe goes to %s instead of %s", probe[1], loopback)
			}
			harness.Await(t, probe[0], func() bool {
				response, err := http.Get("http://" + net.JoinHostPort(probe[1], probe[3]) + probe[2])
				return err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK
			})
		}
		member.Stop(harness.Patience())
	}
}
