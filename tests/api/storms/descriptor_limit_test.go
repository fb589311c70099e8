// Package storms tests members at which many clients connect at once, or have to wait to connect.
package storms

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"testing"
	"time"

	"chorad.tests/api/harness"
)

const (
	limitWarning = "client connections are at their limit"
	// A member with fewDescriptors serves this many connections, and a few more if none is idle.
	connectionLimit = 133
	crowd           = connectionLimit + 60
	fleetHosts      = 8
	probe           = "GET /livez HTTP/1.1\r\nHost: a\r\n\r\n"
	watchRequest    = "POST /v3/watch HTTP/1.1\r\nHost: a\r\nContent-Length: 33\r\n\r\n" +
		`{"create_request":{"key":"dw=="}}`
)

var fewDescriptors = []string{"prlimit", "--nofile=400:400"}

// send opens n connections, and writes the text to each. If the test pauses between the dial and
// the write, a member at its limit may evict the connection. send then opens a new one, for at most
// harness.Patience().
func send(t *testing.T, address, text string, n int) []net.Conn {
	t.Helper()
	return sendFrom(t, 1, address, text, n)
}

// sendFrom spreads the connections evenly over so many source addresses.
func sendFrom(t *testing.T, hosts int, address, text string, n int) (conns []net.Conn) {
	t.Helper()
	const shortestGracePeriod = 200 * time.Millisecond // HEALTH_CHECK_GRACE_NS, for the metrics port
	for deadline := time.Now().Add(harness.Patience()); len(conns) < n; {
		began := time.Now()
		from := &net.TCPAddr{IP: net.IPv4(127, 0, 0, byte(1+len(conns)%hosts))}
		conn, err := (&net.Dialer{LocalAddr: from, Timeout: harness.Patience()}).Dial("tcp", address)
		harness.Must(t, err)
		t.Cleanup(func() { conn.Close() })
		_, err = conn.Write([]byte(text))
		if time.Since(began) > shortestGracePeriod/2 && began.Before(deadline) {
			conn.Close()
			continue
		}
		harness.Must(t, err)
		conns = append(conns, conn)
	}
	return conns
}

// keepSending writes the text to each connection again and again, until the test ends.
func keepSending(t *testing.T, conns []net.Conn, text string, pause time.Duration) {
	go func() {
		for ; t.Context().Err() == nil; time.Sleep(pause) {
			for _, conn := range conns {
				_, _ = conn.Write([]byte(text)) // fails once the connection is evicted
			}
		}
	}()
}

func closeAll(conns []net.Conn) {
	for _, conn := range conns {
		conn.Close()
	}
}

func requireOK(t *testing.T, conns []net.Conn) {
	t.Helper()
	for i, conn := range conns {
		harness.Must(t, conn.SetReadDeadline(time.Now().Add(harness.Patience())))
		if line, err := bufio.NewReader(conn).ReadString('\n'); line != "HTTP/1.1 200 OK\r\n" {
			t.Fatalf("connection %d of %d got %q, %v", i+1, len(conns), line, err)
		}
	}
}

// fill opens more watches than the member has descriptors for. No address has by far the most, so
// the last ones wait.
func fill(t *testing.T, s *harness.Server) []net.Conn {
	t.Helper()
	watchers := sendFrom(t, fleetHosts, s.Endpoint, watchRequest, crowd)
	requireOK(t, watchers[:connectionLimit])
	s.AwaitLog(t, limitWarning)
	return watchers
}

func TestClientsWaitAtTheLimit(t *testing.T) {
	t.Parallel()
	watchers := fill(t, harness.Start(t, harness.Options{Wrap: fewDescriptors}))
	closeAll(watchers[:connectionLimit])
	requireOK(t, watchers[connectionLimit:])
}

// The connections never complete their requests, and would otherwise last for minutes.
func TestSlowRequestsDoNotKeepTheirDescriptors(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Options{Wrap: fewDescriptors})
	keepSending(t, send(t, s.Endpoint, "GET /", 3*connectionLimit), "a", 250*time.Millisecond)
	requireOK(t, send(t, s.Endpoint, watchRequest, 1))
}

func TestIdleConnectionsDoNotBlockAProbe(t *testing.T) {
	t.Parallel()
	metrics := harness.FreeAddress(t)
	s := harness.Start(t, harness.Options{
		Wrap: fewDescriptors, Args: []string{"--listen-metrics-urls", "http://" + metrics}})
	requireOK(t, send(t, metrics, probe, 16))
	fill(t, s)
	prober := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: harness.Patience()}
	for _, text := range []string{"", "GET /li", probe, "GET /livez HTTP/1.0\r\n\r\n"} {
		send(t, metrics, text, 50)
		response, err := prober.Get(fmt.Sprintf("http://%s/livez", metrics))
		if err != nil || response.StatusCode != http.StatusOK {
			t.Fatalf("the probe behind connections that sent %q got %v, %v", text, response, err)
		}
		response.Body.Close()
	}
}
