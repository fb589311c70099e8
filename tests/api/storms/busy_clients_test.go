package storms

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/connectivity"

	"chorad.tests/api/harness"
)

const (
	// busyPause is the time between two steps of a busy client. A member at its limit searches for
	// idle connections several times meanwhile.
	busyPause = 60 * time.Millisecond
	// A client that makes no progress for gracePeriod may be evicted.
	gracePeriod  = time.Second
	fillingSteps = 8
	busySteps    = fillingSteps + 40
)

// whileFull repeats a client's step from before the member is full until well after the grace
// period of a new connection has ended. It also returns the longest time for two steps in a row.
func whileFull(t *testing.T, s *harness.Server, step func() error) (longest time.Duration, err error) {
	t.Helper()
	previous := time.Now()
	for i := 0; i < busySteps && err == nil; i++ {
		start := time.Now()
		err = step()
		longest, previous = max(longest, time.Since(previous)), start
		if i < fillingSteps {
			send(t, s.Endpoint, watchRequest, crowd/fillingSteps)
		} else {
			time.Sleep(busyPause)
		}
	}
	return longest, err
}

// expectNoEviction runs a client on a full member. A failure proves nothing if the test itself
// has paused for the grace period, so it then starts again.
func expectNoEviction(t *testing.T, connect func(*harness.Server) (step func() error)) {
	t.Helper()
	harness.Await(t, "a run without a long pause", func() bool {
		s := harness.Start(t, harness.Options{Wrap: fewDescriptors})
		longest, err := whileFull(t, s, connect(s))
		if err != nil && longest >= gracePeriod {
			return false
		}
		harness.Must(t, err)
		s.AwaitLog(t, limitWarning)
		return true
	})
}

func readOK(reader *bufio.Reader) error {
	response, err := http.ReadResponse(reader, nil)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", response.Status, body)
	}
	return err
}

func dial(t *testing.T, s *harness.Server, text string) net.Conn {
	t.Helper()
	conn := send(t, s.Endpoint, text, 1)[0]
	harness.Must(t, conn.SetDeadline(time.Now().Add(harness.Patience())))
	return conn
}

func TestBusyGRPCClientIsNotEvicted(t *testing.T) {
	t.Parallel()
	expectNoEviction(t, func(s *harness.Server) func() error {
		conn := harness.DialPlain(t, s)
		calls := 0
		return func() error {
			if state := conn.GetState(); calls > 0 && state != connectivity.Ready {
				return fmt.Errorf("the connection is %v after %d calls", state, calls)
			}
			calls++
			_, err := pb.NewKVClient(conn).Range(harness.Context(t), &pb.RangeRequest{Key: []byte("k")})
			return err
		}
	})
}

func TestBusyHTTPClientIsNotEvicted(t *testing.T) {
	t.Parallel()
	expectNoEviction(t, func(s *harness.Server) func() error {
		conn := dial(t, s, "")
		reader := bufio.NewReader(conn)
		return func() error {
			if _, err := io.WriteString(conn, "GET /version HTTP/1.1\r\nHost: a\r\n\r\n"); err != nil {
				return err
			}
			return readOK(reader)
		}
	})
}

// The last step sends the end of the body, which is shorter than a piece.
func TestUploadIsNotEvicted(t *testing.T) {
	t.Parallel()
	const piece = 16 << 10
	expectNoEviction(t, func(s *harness.Server) func() error {
		body := strings.NewReader(`{"key":"aw==","value":"` + strings.Repeat("A", (busySteps-1)*piece) + `"}`)
		conn := dial(t, s, fmt.Sprintf("POST /v3/kv/put HTTP/1.1\r\nHost: a\r\nContent-Length: %d\r\n\r\n", body.Len()))
		return func() error {
			_, err := io.CopyN(conn, body, piece)
			if body.Len() == 0 && err == io.EOF {
				return readOK(bufio.NewReader(conn))
			}
			return err
		}
	})
}

func TestBusyConnectionsDoNotBlockAProbe(t *testing.T) {
	t.Parallel()
	metrics := harness.FreeAddress(t)
	s := harness.Start(t, harness.Options{
		Wrap: fewDescriptors, Args: []string{"--listen-metrics-urls", "http://" + metrics}})
	fill(t, s)
	keepSending(t, send(t, metrics, probe, 32), probe, busyPause)
	requireOK(t, send(t, metrics, probe, 1))
}
