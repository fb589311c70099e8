package startup

// Clusters with client TLS, peer TLS and authentication. The shared helpers connect to
// them with root's certificate.

import (
	"slices"
	"strings"
	"testing"

	"chorad.tests/api/harness"
)

type securedCluster struct {
	*harness.Cluster
	files *harness.TLSFiles
}

// newSecured does not start the members.
func newSecured(t *testing.T, args ...string) securedCluster {
	t.Helper()
	files := harness.NewTLSFiles(t)
	files.Issue("root", nil)
	files.Issue("stranger", nil)
	return securedCluster{files: files, Cluster: harness.NewCluster(t, harness.Options{
		PeerScheme: "https", ClientTLS: files.Client("root"),
		Args: slices.Concat(files.Args(), files.PeerArgs("m/peer"), args)}, harness.ThreeMembers...)}
}

// start returns once every member enforces authentication and knows its peers.
func (c securedCluster) start(t *testing.T) securedCluster {
	t.Helper()
	if err := c.Run(); err != nil {
		t.Fatal(err)
	}
	admin := harness.NewClient(t, c.Members[0])
	harness.MustCall(t)(admin.UserAdd(harness.Context(t), "root", "secret"))
	harness.MustCall(t)(admin.UserGrantRole(harness.Context(t), "root", "root"))
	harness.MustCall(t)(admin.AuthEnable(harness.Context(t)))
	awaitFounded(t, c.Cluster)
	harness.AwaitSources(t, c.Cluster)
	c.requireAuth(t, c.Members...)
	return c
}

func startSecured(t *testing.T, args ...string) securedCluster {
	t.Helper()
	return newSecured(t, append(args, "--bcrypt-cost=4")...).start(t)
}

func (c securedCluster) requireAuth(t *testing.T, members ...*harness.Server) {
	t.Helper()
	for _, s := range members {
		stranger := harness.ClientWithTLS(t, c.files.Client("stranger"), s.Endpoint)
		var err error
		if !harness.Eventually(harness.Patience(), func() bool {
			_, err = stranger.Get(harness.Context(t), "key")
			return err != nil && strings.Contains(err.Error(), "permission denied")
		}) {
			t.Fatalf("%s does not refuse an unknown user: %v", s.Name, err)
		}
	}
}

func (c securedCluster) peerPage(t *testing.T, s *harness.Server, path string) string {
	t.Helper()
	return harness.Command(t, harness.Patience(), "", nil, "curl", "-sS", "--cacert", c.files.Path("ca.pem"),
		"--cert", c.files.Path("m/peer.pem"), "--key", c.files.Path("m/peer.key"), s.PeerURL+path).Stdout
}
