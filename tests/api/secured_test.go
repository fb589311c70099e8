package api

// Clusters with client TLS, peer TLS and authentication. The shared helpers connect to
// them with root's certificate.

import (
	"crypto/tls"
	"io"
	"slices"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"chorad.tests/api/harness"
)

type securedCluster struct {
	*harness.Cluster
	files *tlsFiles
}

// newSecured does not start the members.
func newSecured(t *testing.T, args ...string) securedCluster {
	t.Helper()
	files := newTLSFiles(t)
	files.issue("root", nil)
	files.issue("stranger", nil)
	return securedCluster{files: files, Cluster: harness.NewCluster(t, harness.Options{
		PeerScheme: "https", ClientTLS: files.client("root"),
		Args: slices.Concat(files.args(), files.peerArgs("m/peer"), args)}, three...)}
}

// start returns once every member enforces authentication and knows its peers.
func (c securedCluster) start(t *testing.T) securedCluster {
	t.Helper()
	if err := c.Run(); err != nil {
		t.Fatal(err)
	}
	admin := httpClient(t, c.Members[0])
	mustCall(t)(admin.UserAdd(timeout(t), "root", "secret"))
	mustCall(t)(admin.UserGrantRole(timeout(t), "root", "root"))
	mustCall(t)(admin.AuthEnable(timeout(t)))
	awaitFounded(t, c.Cluster)
	awaitSources(t, c.Cluster)
	c.requireAuth(t, c.Members...)
	return c
}

func startSecured(t *testing.T, args ...string) securedCluster {
	t.Helper()
	return newSecured(t, append(args, "--bcrypt-cost=4")...).start(t)
}

func clientWithTLS(t *testing.T, config *tls.Config, endpoints ...string) *clientv3.Client {
	t.Helper()
	client, err := clientv3.New(clientv3.Config{Endpoints: endpoints, TLS: config, Logger: quiet})
	mustCall(t)(client, err)
	t.Cleanup(func() { client.Close() })
	return client
}

func (c securedCluster) requireAuth(t *testing.T, members ...*harness.Server) {
	t.Helper()
	for _, s := range members {
		stranger := clientWithTLS(t, c.files.client("stranger"), s.Endpoint)
		var err error
		if !harness.Eventually(harness.Patience(), func() bool {
			_, err = stranger.Get(timeout(t), "key")
			return err != nil && strings.Contains(err.Error(), "permission denied")
		}) {
			t.Fatalf("%s does not refuse an unknown user: %v", s.Name, err)
		}
	}
}

// clientPage gets a path of the client URL. Status 0 means that there was no response.
func clientPage(s *harness.Server, path string) (status int, body string) {
	client := s.HTTP(harness.Patience())
	defer client.CloseIdleConnections()
	response, err := client.Get(s.ClientURL + path)
	if err != nil {
		return 0, err.Error()
	}
	defer response.Body.Close()
	data, _ := io.ReadAll(response.Body)
	return response.StatusCode, string(data)
}

func (c securedCluster) peerPage(t *testing.T, s *harness.Server, path string) string {
	t.Helper()
	return harness.Command(t, harness.Patience(), "", nil, "curl", "-sS", "--cacert", c.files.path("ca.pem"),
		"--cert", c.files.path("m/peer.pem"), "--key", c.files.path("m/peer.key"), s.PeerURL+path).Stdout
}
