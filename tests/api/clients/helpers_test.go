// Package clients tests that a frozen, joining or leaving member does not harm applications.
package clients

import (
	"context"
	"io"
	"net/http"
	"strings"
	"syscall"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"chorad.tests/api/harness"
)

// The strict check would delay every membership change by five seconds.
var quickCluster = harness.Options{Args: []string{"--heartbeat-interval=50", "--election-timeout=500",
	"--strict-reconfig-check=false"}}

func patient(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), harness.Patience())
	t.Cleanup(cancel)
	return ctx
}

func connect(t *testing.T, s *harness.Server) *clientv3.Client {
	t.Helper()
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{s.Endpoint}, Logger: zap.NewNop()})
	harness.Must(t, err)
	t.Cleanup(func() { client.Close() })
	return client
}

func put(t *testing.T, client *clientv3.Client, key, value string) {
	t.Helper()
	harness.Await(t, "a put", func() bool {
		_, err := client.Put(patient(t), key, value)
		return err == nil
	})
}

func statusOf(t *testing.T, client *clientv3.Client) *pb.StatusResponse {
	t.Helper()
	status, err := pb.NewMaintenanceClient(client.ActiveConnection()).Status(patient(t), &pb.StatusRequest{})
	harness.Must(t, err)
	return status
}

func freeze(t *testing.T, s *harness.Server) (thaw func()) {
	t.Helper()
	harness.Must(t, s.Signal(syscall.SIGSTOP))
	return func() { harness.Must(t, s.Signal(syscall.SIGCONT)) }
}

// post calls the JSON gateway. It returns an error only if the connection has failed.
func post(client *http.Client, s *harness.Server, path, body string) (string, error) {
	response, err := client.Post(s.ClientURL+path, "application/json", strings.NewReader(body))
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	return string(text), err
}
