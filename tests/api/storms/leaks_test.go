package storms

// Tests that a client which leaks connections locks out only itself.

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/gorilla/websocket"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"

	"chorad.tests/api/harness"
)

const (
	holderWarning = "closing connections of the user or address that holds the most"
	watchBody     = `{"create_request":{"key":"dw=="}}`
)

// app is one application's way to reach a member.
type app struct {
	s     *harness.Server
	from  string
	token string
	tls   *tls.Config
	dials atomic.Int64
}

func (a *app) dial(ctx context.Context, address string) (net.Conn, error) {
	a.dials.Add(1)
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(a.from)}}
	return dialer.DialContext(ctx, "tcp", address)
}

func (a *app) client(t *testing.T) *clientv3.Client {
	t.Helper()
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{a.s.ClientURL}, TLS: a.tls, Token: a.token,
		Logger: harness.QuietLogger, DialOptions: []grpc.DialOption{grpc.WithContextDialer(a.dial)}})
	harness.Must(t, err)
	t.Cleanup(func() { client.Close() })
	return client
}

func (a *app) post(path, body string) string {
	return fmt.Sprintf("POST /v3/%s HTTP/1.1\r\nHost: a\r\nAuthorization: %s\r\nContent-Length: %d\r\n\r\n%s",
		path, a.token, len(body), body)
}

// redial uses one connection after another until the test ends, each until the member closes it.
func (a *app) redial(t *testing.T, use func(net.Conn)) {
	go func() {
		for ; t.Context().Err() == nil; time.Sleep(busyPause) {
			if conn, err := a.dial(t.Context(), a.s.Endpoint); err == nil {
				stop := context.AfterFunc(t.Context(), func() { conn.Close() })
				use(conn)
				stop()
				conn.Close()
			}
		}
	}()
}

func leakGatewayWatch(t *testing.T, a *app) {
	a.redial(t, func(conn net.Conn) {
		_, _ = io.WriteString(conn, a.post("watch", watchBody))
		_, _ = io.Copy(io.Discard, conn)
	})
}

func leakWebSocket(t *testing.T, a *app) {
	a.redial(t, func(conn net.Conn) {
		dialer := websocket.Dialer{NetDial: func(_, _ string) (net.Conn, error) { return conn, nil }}
		if ws, _, err := dialer.Dial("ws://"+a.s.Endpoint+"/v3/watch", nil); err == nil {
			_ = ws.WriteMessage(websocket.TextMessage, []byte(watchBody))
			_, _ = io.Copy(io.Discard, conn)
		}
	})
}

func leakPoller(t *testing.T, a *app) {
	a.redial(t, func(conn net.Conn) {
		for reader, err := bufio.NewReader(conn), error(nil); err == nil; time.Sleep(gracePeriod / 3) {
			_, _ = io.WriteString(conn, a.post("kv/range", `{"key":"dw==","serializable":true}`))
			err = readOK(reader)
		}
	})
}

func leakGRPCWatch(t *testing.T, a *app) {
	go a.client(t).Watch(t.Context(), "w")
}

func leakSession(t *testing.T, a *app) {
	client := a.client(t)
	go func() {
		for t.Context().Err() == nil {
			if lease, err := client.Grant(t.Context(), 600); err == nil {
				_, _ = client.KeepAlive(t.Context(), lease.ID)
				return
			}
		}
	}()
}

func leakIdleClient(t *testing.T, a *app) {
	client := a.client(t)
	go func() { _, _ = client.Get(t.Context(), "w") }()
}

// neighbours is a member with a leaker and an innocent application.
type neighbours struct {
	leaker, innocent *app
	logged           string // how the log names the leaker
	metrics          string
}

func startNeighbours(t *testing.T, opts harness.Options) neighbours {
	t.Helper()
	metrics := "http://" + harness.FreeAddress(t)
	opts.Wrap, opts.HTTPURL = fewDescriptors, metrics
	opts.Args = append(opts.Args, "--bcrypt-cost=4", "--listen-metrics-urls", metrics)
	s := harness.Start(t, opts)
	return neighbours{&app{s: s, from: "127.0.0.7"}, &app{s: s, from: "127.0.0.1"}, `"address":"127.0.0.7"`, metrics}
}

func byAddress(t *testing.T) neighbours { return startNeighbours(t, harness.Options{}) }

// addUsers moves both applications to one address.
func (n *neighbours) addUsers(t *testing.T) *clientv3.Client {
	t.Helper()
	n.leaker.from, n.logged = n.innocent.from, `"user":"leaker"`
	client := n.innocent.client(t)
	for _, name := range []string{"root", "leaker"} {
		harness.MustCall(t)(client.UserAdd(harness.Context(t), name, "pw"))
		harness.MustCall(t)(client.UserGrantRole(harness.Context(t), name, "root"))
	}
	harness.MustCall(t)(client.AuthEnable(harness.Context(t)))
	return client
}

func byLogin(t *testing.T, args ...string) neighbours {
	n := startNeighbours(t, harness.Options{Args: args})
	client := n.addUsers(t)
	defer client.Close()
	for name, a := range map[string]*app{"root": n.innocent, "leaker": n.leaker} {
		login, err := client.Authenticate(harness.Context(t), name, "pw")
		harness.Must(t, err)
		a.token = login.Token
	}
	return n
}

func byToken(t *testing.T) neighbours { return byLogin(t) }

func byJWT(t *testing.T) neighbours {
	key := harness.WriteFile(t, t.TempDir()+"/key", "secret", 0o600)
	return byLogin(t, "--auth-token", "jwt,sign-method=HS256,priv-key="+key)
}

func byCertificate(t *testing.T) neighbours {
	files := harness.NewTLSFiles(t)
	files.Issue("root", nil)
	files.Issue("leaker", nil)
	n := startNeighbours(t, harness.Options{Args: files.Args(), ClientTLS: files.Client("root")})
	n.innocent.tls, n.leaker.tls = files.Client("root"), files.Client("leaker")
	n.addUsers(t).Close()
	return n
}

// evictions uses the metrics port, whose connections displace no client.
func (n *neighbours) evictions(t *testing.T, reason string) (count int) {
	t.Helper()
	scraper := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: harness.Patience()}
	harness.Await(t, "a scrape", func() bool {
		time.Sleep(busyPause)
		response, err := scraper.Get(n.metrics + "/metrics")
		if err != nil {
			return false
		}
		defer response.Body.Close()
		page, _ := io.ReadAll(response.Body)
		_, rest, _ := strings.Cut(string(page), `chorad_client_connections_evicted_total{reason="`+reason+`"} `)
		value, _, _ := strings.Cut(rest, "\n")
		count, err = strconv.Atoi(value)
		return err == nil
	})
	return count
}

func register(t *testing.T, client *clientv3.Client) {
	t.Helper()
	harness.Await(t, "a registration", func() bool {
		lease, err := client.Grant(harness.Context(t), 600)
		if err == nil {
			_, err = client.Put(harness.Context(t), "agent", "up", clientv3.WithLease(lease.ID))
		}
		return err == nil
	})
}

func TestLeakerLocksOutOnlyItself(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		start func(*testing.T) neighbours
		leak  func(*testing.T, *app)
	}{
		"watches by address":     {byAddress, leakGRPCWatch},
		"WebSockets by address":  {byAddress, leakWebSocket},
		"gateway watch by token": {byToken, leakGatewayWatch},
		"polls by JWT":           {byJWT, leakPoller},
		"leases by certificate":  {byCertificate, leakSession},
		"idle by address":        {byAddress, leakIdleClient},
	} {
		harness.RunParallel(t, name, func(t *testing.T) {
			n := c.start(t)
			running := n.innocent.client(t)
			register(t, running)
			dials := n.innocent.dials.Load()
			for range crowd {
				c.leak(t, n.leaker)
			}
			n.leaker.s.AwaitLog(t, holderWarning)
			n.leaker.s.AwaitLog(t, n.logged)
			// Connections can be displaced at first, while most have not shown their user yet.
			harness.Await(t, "refusals without a displaced connection", func() bool {
				register(t, running) // an idle connection is kept for only a minute
				displaced, enough := n.evictions(t, "displaced"), n.evictions(t, "refused")+crowd-connectionLimit
				harness.Await(t, "many refusals", func() bool { return n.evictions(t, "refused") >= enough })
				return n.evictions(t, "displaced") == displaced
			})
			register(t, running)
			if n.innocent.dials.Load() != dials {
				t.Error("the innocent application has lost its idle connection")
			}
			register(t, n.innocent.client(t))
		})
	}
}

// There are more restarted agents than descriptors for arrivals, and each keeps a watch.
func TestTwoLeakersMakeRoomForAFleet(t *testing.T) {
	t.Parallel()
	const agents = 40
	n := byAddress(t)
	second := &app{s: n.leaker.s, from: "127.0.0.8"}
	for range crowd / 2 {
		leakGatewayWatch(t, n.leaker)
		leakGatewayWatch(t, second)
	}
	n.leaker.s.AwaitLog(t, holderWarning)
	for i := range agents {
		go (&app{s: n.leaker.s, from: fmt.Sprint("127.0.1.", i+1)}).client(t).Watch(t.Context(), "w")
	}
	harness.Await(t, "room for every agent", func() bool {
		return n.evictions(t, "displaced")+n.evictions(t, "idle") >= agents
	})
}

// All clients have one address, as behind a proxy. The member is frozen until its backlog is overdue.
func TestOneAddressKeepsItsConnections(t *testing.T) {
	t.Parallel()
	n := byAddress(t)
	s := n.leaker.s
	requireOK(t, send(t, s.Endpoint, watchRequest, connectionLimit))
	harness.Await(t, "a connection that is closed without a response", func() bool {
		_, err := io.Copy(io.Discard, dial(t, s, watchRequest))
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return false
		}
		harness.Must(t, s.Signal(syscall.SIGSTOP))
		conn := dial(t, s, watchRequest)
		time.Sleep(1200 * time.Millisecond)
		harness.Must(t, s.Signal(syscall.SIGCONT))
		response, _ := io.ReadAll(conn)
		return len(response) == 0
	})
	if displaced := n.evictions(t, "displaced"); displaced != 0 {
		t.Errorf("%d connections were closed for newcomers from their own address", displaced)
	}
}

// renewForever keeps a lease alive, and returns after the first renewal.
func renewForever(t *testing.T, client *clientv3.Client) {
	t.Helper()
	harness.Await(t, "a renewal", func() bool {
		lease, err := client.Grant(harness.Context(t), 600)
		if err != nil {
			return false
		}
		renewals, err := client.KeepAlive(t.Context(), lease.ID)
		return err == nil && <-renewals != nil
	})
}

// startFleet starts clients that renew leases, and then send the two heartbeats that make them agents.
func startFleet(t *testing.T, a *app, size int) {
	t.Helper()
	const callGap = 3100 * time.Millisecond // CALL_GAP_MIN_NS
	fleet := make([]*clientv3.Client, size)
	for i := range fleet {
		fleet[i] = a.client(t)
		renewForever(t, fleet[i])
	}
	for range 2 {
		time.Sleep(callGap)
		for _, agent := range fleet {
			register(t, agent)
		}
	}
}

// The fleet is behind one address, and has far more connections than the application and the leaker.
func TestNothingIsDisplacedBesideALargerFleet(t *testing.T) {
	t.Parallel()
	n := byAddress(t)
	startFleet(t, n.innocent, connectionLimit*2/3)
	poller := &app{s: n.leaker.s, from: "127.0.0.10"}
	idle := poller.client(t)
	register(t, idle)
	standby := poller.client(t).ActiveConnection()
	standby.Connect()
	harness.Await(t, "a connection without a call", func() bool { return standby.GetState() == connectivity.Ready })
	dials := poller.dials.Load()
	application := &app{s: n.leaker.s, from: "127.0.0.9"}
	for range connectionLimit / 4 {
		renewForever(t, application.client(t))
	}
	// The fleet grows while the leak goes on.
	for range crowd / 4 {
		leakGatewayWatch(t, n.leaker)
		leakGatewayWatch(t, n.innocent)
	}
	n.leaker.s.AwaitLog(t, `"cause":"the limit on open files"`)
	time.Sleep(2 * gracePeriod)
	if displaced := n.evictions(t, "displaced"); displaced != 0 {
		t.Errorf("%d connections were displaced", displaced)
	}
	register(t, idle)
	if poller.dials.Load() != dials || standby.GetState() != connectivity.Ready {
		t.Error("a client without a stream has lost its connection")
	}
}

func TestIdleLeakBesideALargerFleetMakesRoom(t *testing.T) {
	t.Parallel()
	n := byAddress(t)
	startFleet(t, &app{s: n.leaker.s, from: "127.0.0.9"}, connectionLimit*2/3)
	for range crowd / 2 {
		leakIdleClient(t, n.leaker)
	}
	harness.Await(t, "evictions", func() bool { return n.evictions(t, "idle") >= crowd/2 })
	register(t, n.innocent.client(t))
}

// The leak is older than the other clients, and renews leases as a fleet does.
func TestLeakedSessionsMakeRoom(t *testing.T) {
	t.Parallel()
	n := byAddress(t)
	for range connectionLimit {
		renewForever(t, n.leaker.client(t))
	}
	for i := range 50 {
		renewForever(t, (&app{s: n.leaker.s, from: fmt.Sprint("127.0.1.", i+1)}).client(t))
	}
}

// Tasks that have made calls for a while look like a fleet until they have been silent for a minute.
func TestFinishedTasksCeaseToBeAFleet(t *testing.T) {
	t.Parallel()
	n := byAddress(t)
	startFleet(t, n.leaker, connectionLimit)
	for i := range crowd - connectionLimit {
		leakGatewayWatch(t, &app{s: n.leaker.s, from: fmt.Sprint("127.0.1.", i+1)})
	}
	time.Sleep(time.Minute)
	n.leaker.s.AwaitLog(t, n.logged)
	register(t, n.innocent.client(t))
}

// A login shows no user yet, so it must not count for the newcomer's address.
func TestLoginDoesNotDisplaceItsOwnUser(t *testing.T) {
	t.Parallel()
	n := byToken(t)
	for range crowd {
		leakGatewayWatch(t, n.leaker)
	}
	n.leaker.s.AwaitLog(t, n.logged)
	restarted := &app{s: n.leaker.s, from: "127.0.0.9"}
	// Connections can be displaced at first, while most have not shown their user yet.
	harness.Await(t, "a login without a displaced connection", func() bool {
		displaced := n.evictions(t, "displaced")
		conn := harness.Succeeds(restarted.dial(t.Context(), n.leaker.s.Endpoint))
		defer conn.Close()
		_, _ = io.WriteString(conn, restarted.post("auth/authenticate", `{"name":"leaker","password":"pw"}`))
		response, _ := io.ReadAll(conn)
		return strings.Contains(string(response), "token") && n.evictions(t, "displaced") == displaced
	})
}
