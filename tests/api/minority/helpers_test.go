// Package minority tests that an unreachable, unstable or lagging member does not harm the
// other members.
package minority

import (
	"context"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"chorad.tests/api/harness"
)

// call runs one request on a connection of its own, because members restart in between.
func call(t *testing.T, s *harness.Server, request func(context.Context, *grpc.ClientConn) error) error {
	t.Helper()
	conn, err := grpc.NewClient("passthrough:///"+s.Endpoint, grpc.WithTransportCredentials(insecure.NewCredentials()))
	harness.Must(t, err)
	defer conn.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	return request(ctx, conn)
}

func put(t *testing.T, s *harness.Server) error {
	return call(t, s, func(ctx context.Context, conn *grpc.ClientConn) error {
		_, err := pb.NewKVClient(conn).Put(ctx, &pb.PutRequest{Key: []byte("key")})
		return err
	})
}

// statusOf returns nil if the member does not respond.
func statusOf(t *testing.T, s *harness.Server) (status *pb.StatusResponse) {
	_ = call(t, s, func(ctx context.Context, conn *grpc.ClientConn) (err error) {
		status, err = pb.NewMaintenanceClient(conn).Status(ctx, &pb.StatusRequest{})
		return err
	})
	return status
}
