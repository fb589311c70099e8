package api

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"chorad.tests/api/harness"
)

// TestDescriptors holds more connections open than the member has descriptors
// for, silent ones and idle ones of both versions of HTTP. New clients get in,
// a watch that was there before goes on, and the member stores.
func TestDescriptors(t *testing.T) {
	t.Parallel()
	const limit, crowd = "400:400", 1200
	s := harness.Start(t, harness.Options{
		Wrap: []string{"prlimit", "--nofile=" + limit}})
	before := httpClient(t, s)
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	watch := before.Watch(ctx, "new", clientv3.WithPrefix())
	if _, err := before.Put(timeout(t), "old", "1"); err != nil {
		t.Fatal(err)
	}
	first := []string{"", "PRI *", "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" +
		"\x00\x00\x00\x04\x00\x00\x00\x00\x00", "GET /health HTTP/1.1\r\n",
		"GET /version HTTP/1.1\r\nHost: a\r\n\r\n"}
	address := strings.TrimPrefix(s.Endpoint, "http://")
	for i := range crowd {
		c, err := net.DialTimeout("tcp", address, harness.Patience())
		if err != nil {
			t.Fatalf("connection %d: %v", i, err)
		}
		defer c.Close()
		if _, err := c.Write([]byte(first[i%len(first)])); err != nil {
			t.Fatalf("connection %d: %v", i, err)
		}
		if i%300 == 299 {
			newClientPuts(t, s)
		}
	}
	newClientPuts(t, s)
	for events := 0; events < 5; {
		select {
		case response := <-watch:
			if response.Err() != nil {
				t.Fatalf("the watch ended: %v", response.Err())
			}
			events += len(response.Events)
		case <-time.After(harness.Patience()):
			t.Fatalf("%d of 5 events came", events)
		}
	}
}

// A liveness probe must not restart a member that is only full.
func TestMetricsListenerAtTheConnectionLimit(t *testing.T) {
	t.Parallel()
	metrics := fmt.Sprintf("http://127.0.0.1:%d", harness.FreePorts(t, 1)[0])
	s := harness.Start(t, harness.Options{
		Wrap: []string{"prlimit", "--nofile=400:400"}, Args: []string{"--listen-metrics-urls", metrics}})
	const crowd = 200
	watching := 0
	for range crowd {
		if watchesOnNewConnection(t, s) {
			watching++
		}
	}
	if watching < crowd/2 || watching == crowd {
		t.Fatalf("%d of %d watches were accepted, so the member is not at its limit", watching, crowd)
	}
	// There are more probes than reserved connections, so each must return its place.
	prober := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: harness.Patience()}
	for i := range 40 {
		response, err := prober.Get(metrics + "/livez")
		if err != nil {
			t.Fatalf("probe %d: %v", i, err)
		}
		response.Body.Close()
		if response.StatusCode != http.StatusOK {
			t.Fatalf("probe %d: %s", i, response.Status)
		}
	}
}

// watchesOnNewConnection reports whether the member accepted the watch, which stays open until the test ends.
func watchesOnNewConnection(t *testing.T, s *harness.Server) bool {
	client := http.Client{Transport: &http.Transport{ResponseHeaderTimeout: harness.Patience()}}
	response, err := client.Post(s.ClientURL+"/v3/watch", "application/json",
		strings.NewReader(`{"create_request": {"key": "YQ=="}}`))
	if err != nil {
		return false
	}
	t.Cleanup(func() { response.Body.Close() })
	return true
}

func newClientPuts(t *testing.T, s *harness.Server) {
	t.Helper()
	begin := time.Now()
	client := httpClient(t, s)
	if _, err := client.Put(timeout(t), "new", "1"); err != nil {
		t.Fatalf("a new client: %v", err)
	}
	if took := time.Since(begin); took > harness.TimeLimit(5*time.Second) {
		t.Errorf("a new client waited %v", took)
	}
	client.Close()
}
