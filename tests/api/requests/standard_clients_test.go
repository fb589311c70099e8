package requests

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/net/http2"

	"chorad.tests/api/harness"
)

// h2Client is Go's net/http client on a single HTTP/2 connection.
type h2Client struct {
	t     *testing.T
	url   string
	http  *http.Client
	dials atomic.Int32
}

func newH2Client(t *testing.T, s *harness.Server) *h2Client {
	c := &h2Client{t: t, url: s.ClientURL}
	transport := &http.Transport{Protocols: &http.Protocols{}, MaxConnsPerHost: 1,
		DialContext: func(ctx context.Context, network, to string) (net.Conn, error) {
			c.dials.Add(1)
			return (&net.Dialer{}).DialContext(ctx, network, to)
		}}
	transport.Protocols.SetUnencryptedHTTP2(true)
	c.http = &http.Client{Transport: transport}
	t.Cleanup(transport.CloseIdleConnections)
	c.call("kv/range", `{"key":"AA=="}`)
	return c
}

func (c *h2Client) request(ctx context.Context, path, body string) *http.Request {
	r, _ := http.NewRequestWithContext(ctx, "POST", c.url+"/v3/"+path,
		strings.NewReader(body))
	return r
}

// do reads the response 4 KiB at a time, which makes Go send the most window
// updates, and returns its length.
func (c *h2Client) do(r *http.Request) int64 {
	c.t.Helper()
	response, err := c.http.Do(r)
	if err != nil {
		c.t.Fatal(err)
	}
	defer response.Body.Close()
	n, err := io.CopyBuffer(struct{ io.Writer }{io.Discard}, response.Body,
		make([]byte, 4096))
	if err != nil || response.StatusCode != 200 || c.dials.Load() != 1 {
		c.t.Fatalf("%s: %s, %d bytes, %d connections, %v", r.URL, response.Status,
			n, c.dials.Load(), err)
	}
	return n
}

func (c *h2Client) call(path, body string) int64 {
	c.t.Helper()
	return c.do(c.request(c.t.Context(), path, body))
}

// TestStandardClients checks that ordinary use of HTTP/2 stays within the abuse
// limits.
func TestStandardClients(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Options{})
	t.Run("200 MB range", func(t *testing.T) {
		c := newH2Client(t, s)
		value := base64.StdEncoding.EncodeToString(make([]byte, 1<<20))
		for i := range 15 {
			key := base64.StdEncoding.EncodeToString([]byte{'v', byte(i)})
			c.call("kv/put", fmt.Sprintf(`{"key":%q,"value":%q}`, key, value))
		}
		for range 10 {
			if n := c.call("kv/range", `{"key":"dg==","range_end":"dw=="}`); n < 20e6 {
				t.Fatalf("read %d bytes", n)
			}
		}
	})
	t.Run("request trailers", func(t *testing.T) {
		c := newH2Client(t, s)
		for range 2500 {
			r := c.request(t.Context(), "kv/range", `{"key":"AA==","serializable":true}`)
			r.Trailer = http.Header{"Checksum": {"0"}}
			c.do(r)
		}
	})
	t.Run("cancel 4000 watches", func(t *testing.T) { testCancelWatches(t, s) })
	t.Run("h2load with 12000 streams", func(t *testing.T) { testH2load(t, s, 12000, 1) })
	t.Run("h2load with bodies near the window size", func(t *testing.T) {
		// h2load sends before it has seen the server's smaller window.
		for _, size := range []int{33000, 40000, 65000, 70000} {
			testH2load(t, s, 100, size)
		}
	})
	t.Run("pings on an idle connection", func(t *testing.T) {
		conn, err := net.Dial("tcp", s.Endpoint)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		cc, err := (&http2.Transport{AllowHTTP: true}).NewClientConn(conn)
		if err != nil {
			t.Fatal(err)
		}
		c := &h2Client{t: t, url: s.ClientURL, http: &http.Client{Transport: cc}}
		c.dials.Store(1)
		c.call("kv/range", `{"key":"AA=="}`)
		for i := range 10 {
			if err := cc.Ping(harness.Context(t)); err != nil {
				t.Fatalf("ping %d: %v", i, err)
			}
		}
	})
	t.Run("refused puts", func(t *testing.T) {
		// nghttp2 1.67 and 1.68 count the DATA that follows each refusal.
		h := harness.DialH2(t, s.Endpoint)
		for id := uint32(1); id < 4000; id += 2 {
			h.Open(id, false, harness.GRPCHeaders("/etcdserverpb.KV/Put"))
			_ = h.Framer.WriteData(id, false, []byte{0, 0x10, 0, 0, 0})
			if got := h.Await(id, harness.Patience()); got.Closed || got.Timeout {
				t.Fatalf("stream %d: %s", id, got)
			}
			_ = h.Framer.WriteData(id, true, []byte("late"))
		}
	})
	t.Run("huge timeouts", func(t *testing.T) {
		c := newH2Client(t, s)
		// The last two are 0 and 384 ns modulo 2^64.
		for _, value := range []string{"2562048H", "99999999H",
			"2251799813685248H", "18446744073709552u"} {
			r := c.request(t.Context(), "kv/put", `{"key":"AA=="}`)
			r.Header.Set("Grpc-Timeout", value)
			c.do(r)
		}
	})
	if strings.Contains(s.Log(), "frame rate limit exceeded") {
		t.Error("the server closed a connection")
	}
}

func testCancelWatches(t *testing.T, s *harness.Server) {
	conn := harness.NewClient(t, s).ActiveConnection()
	watch := func(ctx context.Context) pb.Watch_WatchClient {
		stream, err := pb.NewWatchClient(conn).Watch(ctx)
		if err != nil {
			t.Fatal(err)
		}
		return stream
	}
	// The response shows that the server has read all that was sent before.
	roundTrip := func(stream pb.Watch_WatchClient) {
		_ = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{
			CreateRequest: &pb.WatchCreateRequest{Key: []byte("w")}}})
		if _, err := stream.Recv(); err != nil {
			t.Fatal(err)
		}
	}
	survivor := watch(t.Context())
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var streams []pb.Watch_WatchClient
	for range 4000 {
		streams = append(streams, watch(ctx))
	}
	roundTrip(survivor)
	time.Sleep(200 * time.Millisecond) // older than a rapid reset
	cancel()
	for _, stream := range streams {
		_, _ = stream.Recv()
	}
	roundTrip(survivor)
}

func testH2load(t *testing.T, s *harness.Server, streams, keySize int) {
	h2load, err := exec.LookPath("h2load")
	if err != nil {
		t.Skip("no h2load: apt-get install nghttp2-client")
	}
	body := filepath.Join(harness.TempDir(t), "body")
	// A serializable RangeRequest.
	request := binary.AppendUvarint([]byte("\x38\x01\x0a"), uint64(keySize))
	request = append(request, make([]byte, keySize)...)
	if err := os.WriteFile(body, harness.Message(0, request), 0o600); err != nil {
		t.Fatal(err)
	}
	r := harness.Command(t, 2*time.Minute, "", nil, h2load, "-c1", fmt.Sprint("-m", streams),
		fmt.Sprint("-n", 2*streams), "-d", body, "-H", "content-type: application/grpc",
		s.ClientURL+"/etcdserverpb.KV/Range")
	if !strings.Contains(r.Stdout, fmt.Sprintf(" %d succeeded", 2*streams)) {
		t.Errorf("%s%s", r.Stdout, r.Stderr)
	}
}

// TestRedirects compares the responses to non-canonical paths with etcd's.
func TestRedirects(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Options{})
	etcd := harness.Start(t, harness.Options{Binary: harness.Tool(t, "etcd")})
	client := &http.Client{CheckRedirect: func(*http.Request, []*http.Request) error {
		return http.ErrUseLastResponse
	}}
	fetch := func(s *harness.Server, method, target string) string {
		r, _ := http.NewRequest(method, s.ClientURL+target, nil)
		response, err := client.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		if response.StatusCode != http.StatusTemporaryRedirect {
			return response.Status
		}
		body, _ := io.ReadAll(response.Body)
		return fmt.Sprintf("%s %q %q %q", response.Status,
			response.Header.Get("Location"), response.Header.Get("Content-Type"), body)
	}
	for _, target := range []string{"/v3", "/v3?", "/v3?a=b&c=<'", "//v3", "/v3/",
		"/v3beta", "//v3/kv/range", "/v3//kv/./range?x=%20", "/v3beta//kv/range",
		"//v3beta/kv/range", "/v3beta/../health", "/%2Fv3/kv/range", "//", "/../x",
		"/health/.", "/x/y/../", "/x/.../y", "//example.test/x"} {
		for _, method := range []string{"GET", "HEAD", "POST"} {
			got, want := fetch(s, method, target), fetch(etcd, method, target)
			if got != want {
				t.Errorf("%s %s: %s; etcd: %s", method, target, got, want)
			}
		}
	}
	if got := fetch(s, "GET", "//"+strings.Repeat("x", 9000)); !strings.HasPrefix(got, "414") {
		t.Errorf("a long path: %.40s", got)
	}
	// etcd encodes these twice, which changes the path.
	if got := fetch(s, "POST", "//%5Cexample.test/a%0d%0a"); !strings.Contains(got,
		`"/%5Cexample.test/a%0d%0a"`) {
		t.Error(got)
	}
}

// TestIncompleteRequestsAreBounded opens more streams than fit into the memory budget.
func TestIncompleteRequestsAreBounded(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Options{Args: []string{"--memory-budget-megabytes=32"}})
	h := harness.DialH2(t, s.Endpoint)
	for i := range uint32(32769) {
		h.Open(2*i+1, false, harness.GRPCHeaders("/etcdserverpb.KV/Put"))
	}
	if got := h.Await(1, harness.Patience()); !strings.Contains(got.String(), "too many requests") {
		t.Errorf("the oldest stream: %s", got)
	}
}
