package requests

// Large requests that arrive slowly, or many at once.

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/net/http2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"chorad.tests/api/harness"
)

func TestOverloadSlowUploads(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Options{Args: []string{"--memory-budget-megabytes=32"}})
	body := fmt.Sprintf(`{"key":"YQ==","value":%q}`, strings.Repeat("dnZ2", 300_000))
	const first = 40_000
	conns := make([]net.Conn, 40)
	for i := range conns {
		conns[i] = harness.Succeeds(net.Dial("tcp", harness.ClientAddress(s)))
		defer conns[i].Close()
		fmt.Fprintf(conns[i], "POST /v3/kv/put HTTP/1.1\r\nHost: a\r\nContent-Length: %d\r\n\r\n%s", len(body), body[:first])
	}
	harness.AwaitMetricSum(t, s, `chorad_memory_budget_used_bytes{state="reserved`, func(v float64) bool {
		return v > 0 && v <= float64(len(conns)*first)
	})
	if err := <-overloadPuts(harness.Context(t), []*grpc.ClientConn{harness.DialWithoutRetries(t, s)}, 1, 1<<20); err != nil {
		t.Fatal(err)
	}

	// Together they exceed the budget, and each must still complete.
	for _, conn := range conns {
		harness.Must(t, conn.SetDeadline(time.Now().Add(4*harness.Patience())))
		go func() { _, _ = io.WriteString(conn, body[first:]) }()
	}
	for _, conn := range conns {
		response := harness.Succeeds(http.ReadResponse(bufio.NewReader(conn), nil))
		response.Body.Close()
		if response.StatusCode != http.StatusOK {
			t.Fatal(response.Status)
		}
	}
	overloadAwaitEmpty(t, s)
}

// A proxy carries the uploads of several clients on one connection.
func TestOverloadSlowUploadsShareAConnection(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Options{})
	transport := &http2.Transport{AllowHTTP: true,
		DialTLSContext: func(_ context.Context, network, address string, _ *tls.Config) (net.Conn, error) {
			return net.Dial(network, address)
		}}
	defer transport.CloseIdleConnections()
	body := fmt.Sprintf(`{"key":"YQ==","value":%q}`, strings.Repeat("dnZ2", 300_000))
	put := func(r io.Reader) error {
		request := harness.Succeeds(http.NewRequestWithContext(harness.Context(t), "POST", "http://"+harness.ClientAddress(s)+"/v3/kv/put", r))
		request.ContentLength = int64(len(body))
		response, err := transport.RoundTrip(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		if response.StatusCode != http.StatusOK {
			return errors.New(response.Status)
		}
		return nil
	}

	const first = 20_000
	uploads := make([]*io.PipeWriter, 20)
	results := make(chan error, len(uploads))
	for i := range uploads {
		var r io.Reader
		r, uploads[i] = io.Pipe()
		go func() { results <- put(r) }()
		harness.Succeeds(io.WriteString(uploads[i], body[:first]))
	}
	if err := put(strings.NewReader(body)); err != nil {
		t.Fatal(err)
	}
	for _, upload := range uploads {
		go func() { _, _ = io.WriteString(upload, body[first:]); upload.Close() }()
	}
	for range uploads {
		if err := <-results; err != nil {
			t.Fatal(err)
		}
	}
	overloadAwaitEmpty(t, s)
}

// windowConn records the initial stream window that the server has announced last.
type windowConn struct {
	net.Conn
	input io.Reader
}

func (c windowConn) Read(p []byte) (int, error) { return c.input.Read(p) }

func dialRecordingWindow(t *testing.T, s *harness.Server, window *atomic.Uint32) *grpc.ClientConn {
	t.Helper()
	frames, copied := io.Pipe()
	go func() {
		framer := http2.NewFramer(nil, frames)
		for frame, err := framer.ReadFrame(); err == nil; frame, err = framer.ReadFrame() {
			if settings, ok := frame.(*http2.SettingsFrame); ok {
				if size, ok := settings.Value(http2.SettingInitialWindowSize); ok {
					window.Store(size)
				}
			}
		}
	}()
	conn := harness.Succeeds(grpc.NewClient(harness.ClientAddress(s), grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(_ context.Context, address string) (net.Conn, error) {
			conn, err := net.Dial("tcp", address)
			return windowConn{conn, io.TeeReader(conn, copied)}, err
		})))
	t.Cleanup(func() { conn.Close(); copied.Close() })
	return conn
}

// A put within the initial window takes one round trip.
func TestOverloadWindowFollowsFreeMemory(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Options{})
	var window atomic.Uint32
	conn := dialRecordingWindow(t, s, &window)
	const size = 1_500_000
	harness.Succeeds(pb.NewKVClient(conn).Put(harness.Context(t), &pb.PutRequest{Key: []byte("a"), Value: make([]byte, size)}))
	if !harness.Eventually(harness.Patience(), func() bool { return window.Load() > size }) {
		t.Fatal("the initial window after a large put is", window.Load())
	}

	ctx, cancel := context.WithTimeout(t.Context(), 4*harness.Patience())
	defer cancel()
	// The window stays wide if a slow client sends so few puts at a time that none waits for memory.
	for bursts := 0; bursts < 5 && window.Load() > 64<<10; bursts++ {
		for err := range overloadPuts(ctx, []*grpc.ClientConn{conn}, 60, size) {
			t.Fatal(err)
		}
	}
	if window.Load() > 64<<10 {
		t.Fatal("the initial window after five bursts is", window.Load())
	}
	overloadAwaitEmpty(t, s)
}
