package requests

// Equivalents of helpers in the root folder that only this package needs.

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"chorad.tests/api/harness"
)

// gate is a connection that isn't read while it is shut.
type gate struct {
	net.Conn
	shut *atomic.Bool
}

func (g gate) Read(p []byte) (int, error) {
	for g.shut.Load() {
		time.Sleep(time.Millisecond)
	}
	return g.Conn.Read(p)
}

func gatedClient(t *testing.T, s *harness.Server) (pb.KVClient, *atomic.Bool) {
	t.Helper()
	var shut atomic.Bool
	conn, err := grpc.NewClient("passthrough:///"+s.Endpoint,
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDisableRetry(), grpc.WithInitialWindowSize(1<<20),
		grpc.WithInitialConnWindowSize(1<<20),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(1<<30)),
		grpc.WithContextDialer(func(ctx context.Context, addr string) (net.Conn, error) {
			c, err := (&net.Dialer{}).DialContext(ctx, "tcp", addr)
			if err != nil {
				return nil, err
			}
			_ = c.(*net.TCPConn).SetReadBuffer(16 << 10)
			return gate{c, &shut}, nil
		}))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return pb.NewKVClient(conn), &shut
}

// fillLong puts what ranges of many and of long values need; some 30 MB.
func fillLong(t *testing.T, kv pb.KVClient) {
	t.Helper()
	put := func(key, value string) {
		_, err := kv.Put(harness.Context(t), &pb.PutRequest{Key: []byte(key),
			Value: []byte(value)})
		if err != nil {
			t.Fatal(err)
		}
	}
	for i := range 3000 {
		put(fmt.Sprintf("many/%05d", i), strings.Repeat("m", i%400))
	}
	for i := range 40 {
		put(fmt.Sprintf("long/%02d", i), strings.Repeat("l", 700_000+i))
	}
}
