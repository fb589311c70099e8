package harness

// Connects clients to members, and writes keys.

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
)

// ShortLog lets a member fall behind the log quickly.
var ShortLog = Options{Args: []string{"--snapshot-count", "100",
	"--snapshot-catchup-entries", "20"}}

// HTTPPage is what one HTTP request gave, in the form that can be compared.
type HTTPPage struct {
	Status int
	Header map[string]string
	Body   string
}

var ComparedHeaders = []string{"Content-Type", "Allow",
	"X-Content-Type-Options", "Access-Control-Allow-Methods",
	"Access-Control-Allow-Origin", "Access-Control-Allow-Headers"}

// QuietLogger keeps the client library from logging.
var QuietLogger = zap.NewNop()

// FillStore writes up to n values of 256 KiB and returns the first error.
func FillStore(t *testing.T, client *clientv3.Client, n int) error {
	t.Helper()
	for i := range n {
		if _, err := client.Put(Context(t), fmt.Sprint("fill/", i), strings.Repeat("x", 256<<10)); err != nil {
			return err
		}
	}
	return nil
}

// FreeStore deletes those values and compacts them away.
func FreeStore(t *testing.T, client *clientv3.Client) {
	t.Helper()
	deleted, err := client.Delete(Context(t), "fill/", clientv3.WithPrefix())
	if err == nil {
		_, err = client.Compact(Context(t), deleted.Header.Revision, clientv3.WithCompactPhysical())
	}
	if err != nil {
		t.Fatal(err)
	}
}

func PutKeys(t *testing.T, client *clientv3.Client, prefix string, n, size int,
) {
	t.Helper()
	var group sync.WaitGroup
	for w := range 4 {
		group.Go(func() {
			for i := range n / 4 {
				_, err := client.Put(Context(t), fmt.Sprintf("%s/%d/%d",
					prefix, w, i%20), strings.Repeat("x", size))
				if err != nil {
					t.Errorf("put: %v", err)
					return
				}
			}
		})
	}
	group.Wait()
}

func Fetch(t *testing.T, method, url string, header ...string) HTTPPage {
	t.Helper()
	request, err := http.NewRequest(method, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	for i := 0; i+1 < len(header); i += 2 {
		if header[i] == "Host" {
			request.Host = header[i+1]
		}
		request.Header.Set(header[i], header[i+1])
	}
	client := &http.Client{Timeout: Patience(),
		Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Do(request)
	if err != nil {
		t.Fatalf("%s %s: %v", method, url, err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatalf("%s %s: %v", method, url, err)
	}
	p := HTTPPage{response.StatusCode, map[string]string{}, string(body)}
	for _, name := range ComparedHeaders {
		if value := response.Header.Get(name); value != "" {
			p.Header[name] = value
		}
	}
	return p
}

// NewClient returns a client of the member that is closed with the test.
func NewClient(t *testing.T, s *Server) *clientv3.Client {
	t.Helper()
	client, err := clientv3.New(clientv3.Config{
		Endpoints: []string{s.Endpoint}, DialTimeout: Patience(),
		TLS: s.TLS(), Logger: QuietLogger})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	return client
}

// Context returns a context that ends after Patience, or with the test.
func Context(t *testing.T) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), Patience())
	t.Cleanup(cancel)
	return ctx
}

func RequireKey(t *testing.T, s *Server, key string) {
	t.Helper()
	client := NewClient(t, s)
	var got *clientv3.GetResponse
	var err error
	if !Eventually(Patience(), func() bool {
		got, err = client.Get(Context(t), key)
		return err == nil
	}) || len(got.Kvs) != 1 {
		t.Fatalf("%s at %s: %v, %v", key, s.Name, got, err)
	}
}

// DialPlain is a connection on which nothing is tried again.
func DialPlain(t *testing.T, s *Server) *grpc.ClientConn {
	t.Helper()
	creds := insecure.NewCredentials()
	if s.TLS() != nil {
		creds = credentials.NewTLS(s.TLS())
	}
	conn, err := grpc.NewClient("passthrough:///"+s.Endpoint,
		grpc.WithTransportCredentials(creds),
		grpc.WithDisableRetry())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

// FlushStore returns once the member's WAL and store have every entry that it has applied.
// Hash flushes the store, and a flush waits for the WAL.
func FlushStore(t *testing.T, conn *grpc.ClientConn) {
	t.Helper()
	MustCall(t)(pb.NewMaintenanceClient(conn).Hash(Context(t), &pb.HashRequest{}))
}

// PutOnce waits until the member has acknowledged the write.
func PutOnce(t *testing.T, s *Server, key string) {
	t.Helper()
	client := NewClient(t, s)
	var err error
	if !Eventually(Patience(), func() bool {
		_, err = client.Put(Context(t), key, "yes")
		return err == nil
	}) {
		t.Fatal(err)
	}
}

// PutDurably also waits until this member has synced the write, which it may acknowledge
// as soon as two others have.
func PutDurably(t *testing.T, s *Server, key string) {
	t.Helper()
	PutOnce(t, s, key)
	FlushStore(t, NewClient(t, s).ActiveConnection())
}

// EnableAuth creates the user root and enables authentication.
func EnableAuth(t *testing.T, s *Server) {
	t.Helper()
	client := NewClient(t, s)
	_, err := client.UserAdd(Context(t), "root", "secret")
	if err == nil {
		_, err = client.UserGrantRole(Context(t), "root", "root")
	}
	if err == nil {
		_, err = client.AuthEnable(Context(t))
	}
	if err != nil {
		t.Fatal(err)
	}
}

func ClientWithTLS(t *testing.T, config *tls.Config, endpoints ...string) *clientv3.Client {
	t.Helper()
	client, err := clientv3.New(clientv3.Config{Endpoints: endpoints, TLS: config, Logger: QuietLogger})
	MustCall(t)(client, err)
	t.Cleanup(func() { client.Close() })
	return client
}

// ClientPage gets a path of the client URL. Status 0 means that there was no response.
func ClientPage(s *Server, path string) (status int, body string) {
	client := s.HTTP(Patience())
	defer client.CloseIdleConnections()
	response, err := client.Get(s.ClientURL + path)
	if err != nil {
		return 0, err.Error()
	}
	defer response.Body.Close()
	data, _ := io.ReadAll(response.Body)
	return response.StatusCode, string(data)
}

func HeadRevision(t *testing.T, client *clientv3.Client) int64 {
	t.Helper()
	head, err := client.Get(Context(t), "x")
	if err != nil {
		t.Fatal(err)
	}
	return head.Header.Revision
}
