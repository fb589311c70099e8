package api

import (
	"errors"
	"os"
	"strings"
	"testing"

	"chorad.tests/api/gateway"
	"chorad.tests/api/harness"
)

// twins are the flags by which two members, each alone, give themselves the
// same ids and tell the same URLs.
func twins() []string {
	return []string{"--initial-advertise-peer-urls", "http://127.0.0.1:2380",
		"--initial-cluster", "default=http://127.0.0.1:2380",
		"--advertise-client-urls", "http://127.0.0.1:2379",
		"--bcrypt-cost", "4"}
}

// gatewayPlayer plays into the server under test, or another, and the real etcd.
func gatewayPlayer(t *testing.T, binary string, seed uint64) *gateway.Player {
	t.Helper()
	tested := harness.Start(t, harness.Options{Binary: binary, Args: twins(),
		DataDir: harness.Memory(t) + "/data"})
	etcd := harness.Start(t, harness.Options{Binary: harness.Tool(t, "etcd"),
		Args: twins(), DataDir: harness.Memory(t) + "/data"})
	// Snapshot responses carry the storage version, which is set after startup.
	tested.AwaitStorageVersion(t)
	etcd.AwaitStorageVersion(t)
	name := "etcd (tested)"
	if tested.IsChorad() {
		name = "chorad"
	}
	player := gateway.NewPlayer(gateway.NewSide(name, tested.Endpoint),
		gateway.NewSide("etcd", etcd.Endpoint), seed)
	t.Cleanup(player.Close)
	return player
}

// TestGateway plays thousands of random JSON requests into the gateways of the
// server and of the real etcd and finds every answer equal, byte for byte.
func TestGateway(t *testing.T) {
	t.Parallel()
	s := seed(t)
	t.Logf("seed %d; replay: -run 'TestGateway$' -seed %d -requests %d", s, s,
		*requestsFlag)
	player := gatewayPlayer(t, "", s)
	differ := 0
	for i := range *requestsFlag {
		step := player.Next
		if i%30 == 29 {
			step = player.Stream
		}
		err := step()
		var difference *gateway.Difference
		if errors.As(err, &difference) {
			t.Errorf("request %d: %v", i, err)
			differ++
		} else if err != nil {
			t.Fatalf("request %d: %v", i, err)
		}
		if differ >= 5 {
			t.Fatal("and so on")
		}
	}
	logCounts(t, player.Paths, player.Codes)
}

// TestGatewayCases plays the requests of Patroni, APISIX, etcd3gw and others.
func TestGatewayCases(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("testdata/gateway.txt")
	if err != nil {
		t.Fatal(err)
	}
	cases, err := gateway.ParseCases(string(text))
	if err != nil {
		t.Fatal(err)
	}
	player := gatewayPlayer(t, "", 1)
	for _, c := range cases {
		if err := player.Play(&c); err != nil {
			t.Errorf("%s: %v", c.Name, err)
		}
	}
	t.Logf("%d requests", len(cases))
	logCounts(t, player.Codes)
}

// TestGatewayDetects changes one byte of what a real etcd says to another: the
// comparison has to find it.
func TestGatewayDetects(t *testing.T) {
	t.Parallel()
	player := gatewayPlayer(t, harness.Tool(t, "etcd"), 1)
	put := post("/v3/kv/put", `{"key":"YQ==","prev_kv":true}`)
	for name, falsify := range map[string]func(a *gateway.Answer){
		"nothing": nil,
		"status":  func(a *gateway.Answer) { a.Status = "HTTP/1.1 201 OK" },
		"field":   func(a *gateway.Answer) { a.Header = a.Header[1:] },
		"case":    func(a *gateway.Answer) { a.Header[0] = strings.ToLower(a.Header[0]) },
		"number": func(a *gateway.Answer) {
			a.Body = strings.Replace(a.Body, `"raft_term":"2"`, `"raft_term":2`, 1)
		},
		"newline": func(a *gateway.Answer) { a.Body += "\n" },
	} {
		player.Falsify = func(_ *gateway.Request, a *gateway.Answer) {
			if falsify != nil {
				falsify(a)
			}
		}
		if _, err := player.Ask(put); (err != nil) != (falsify != nil) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
