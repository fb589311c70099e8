package api

import (
	"context"
	"net"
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
