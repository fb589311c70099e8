package main

// Starts a Kubernetes API server on a cluster with TLS, and sends requests to it.

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"chorad.tests/loopback"
)

var apiToken = rand.Text()

// startAPIServer returns a process that the caller must kill. It uses the members' certificate for all purposes.
func startAPIServer(ctx context.Context, b *bench, s *server) (*server, error) {
	dir, err := os.MkdirTemp(s.dir, "apiserver-")
	if err != nil {
		return nil, err
	}
	port, err := loopback.ReservePort()
	if err != nil {
		return nil, err
	}
	tokens, cert, key := filepath.Join(dir, "tokens.csv"), filepath.Join(s.certs.dir, "cert.pem"), filepath.Join(s.certs.dir, "key.pem")
	if err := os.WriteFile(tokens, []byte(apiToken+",admin,admin,system:masters\n"), 0o600); err != nil {
		return nil, err
	}
	api := &server{program: "kube-apiserver", dir: dir, addr: fmt.Sprint("127.0.0.1:", port), certs: s.certs}
	if err := api.execute(filepath.Join(b.kubernetes, api.program),
		"--etcd-servers=https://"+strings.ReplaceAll(s.endpoints(), ",", ",https://"),
		"--etcd-cafile="+filepath.Join(s.certs.dir, "ca.pem"), "--etcd-certfile="+cert, "--etcd-keyfile="+key,
		"--bind-address=127.0.0.1", "--advertise-address=127.0.0.1", fmt.Sprint("--secure-port=", port),
		"--endpoint-reconciler-type=none", "--service-cluster-ip-range=10.96.0.0/24",
		"--tls-cert-file="+cert, "--tls-private-key-file="+key, "--token-auth-file="+tokens, "--authorization-mode=RBAC",
		"--service-account-issuer=https://kubernetes", "--service-account-key-file="+cert, "--service-account-signing-key-file="+key,
		"--watch-cache-sizes="+uncachedResource+"#0"); err != nil {
		return nil, err
	}
	client := newAPIClient(api)
	defer client.CloseIdleConnections()
	for deadline := time.Now().Add(2 * time.Minute); ; time.Sleep(200 * time.Millisecond) {
		_, err = client.fetch(ctx, "GET", "/readyz", "")
		if err == nil {
			_, err = client.call(ctx, "GET", "namespaces/default", "")
		}
		if err == nil {
			return api, nil
		}
		if api.alive() != nil || ctx.Err() != nil || time.Now().After(deadline) {
			api.kill()
			return nil, fmt.Errorf("the API server is not ready: %w\n%s", err, api.logTail())
		}
	}
}

// An apiClient has one HTTP/2 connection, and reads protobuf as Kubernetes' components do.
type apiClient struct {
	*http.Client
	url string
}

func newAPIClient(api *server) apiClient {
	transport := &http.Transport{ForceAttemptHTTP2: true, DisableCompression: true,
		TLSClientConfig: &tls.Config{RootCAs: api.certs.client.RootCAs}}
	return apiClient{&http.Client{Transport: transport}, api.url(api.addr)}
}

func (c apiClient) call(ctx context.Context, method, resource, body string) ([]byte, error) {
	return c.fetch(ctx, method, "/api/v1/"+resource, body)
}

func (c apiClient) fetch(ctx context.Context, method, path, body string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, method, c.url+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Authorization", "Bearer "+apiToken)
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("Accept", "application/vnd.kubernetes.protobuf")
	response, err := c.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	content, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode > http.StatusCreated {
		err = fmt.Errorf("%s %s: %s: %.300q", method, path, response.Status, content)
	}
	return content, err
}
