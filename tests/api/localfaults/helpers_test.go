// Package localfaults tests that a fault of one member stays on that member, and that sound
// data is not reported as damaged.
package localfaults

import (
	"context"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"chorad.tests/api/harness"
)

// member is a server with a connection that does not retry calls.
type member struct {
	*harness.Server
	t     *testing.T
	ctx   context.Context
	kv    pb.KVClient
	admin pb.MaintenanceClient
}

func connect(t *testing.T, s *harness.Server) member {
	t.Helper()
	conn, err := grpc.NewClient(s.Endpoint, grpc.WithTransportCredentials(insecure.NewCredentials()))
	harness.Must(t, err)
	ctx, cancel := context.WithTimeout(context.Background(), 3*harness.Patience())
	t.Cleanup(func() {
		cancel()
		conn.Close()
	})
	return member{s, t, ctx, pb.NewKVClient(conn), pb.NewMaintenanceClient(conn)}
}

// retry repeats a call that an election has interrupted.
func retry[Q, R any](m member, call func(context.Context, Q, ...grpc.CallOption) (R, error), request Q) (response R, err error) {
	m.t.Helper()
	harness.Await(m.t, "a response of "+m.Name, func() bool {
		response, err = call(m.ctx, request)
		return status.Code(err) != codes.Unavailable
	})
	return response, err
}

func must[Q, R any](m member, call func(context.Context, Q, ...grpc.CallOption) (R, error), request Q) R {
	m.t.Helper()
	response, err := retry(m, call, request)
	harness.Must(m.t, err)
	return response
}

func (m member) put(value []byte) error {
	m.t.Helper()
	_, err := retry(m, m.kv.Put, &pb.PutRequest{Key: []byte("key"), Value: value})
	return err
}

// revision waits until the member has applied all acknowledged writes.
func (m member) revision() int64 {
	m.t.Helper()
	return must(m, m.kv.Range, &pb.RangeRequest{Key: []byte("none")}).Header.Revision
}

// compact compacts at the current revision. A repeated call finds it compacted.
func (m member) compact() {
	m.t.Helper()
	_, err := retry(m, m.kv.Compact, &pb.CompactionRequest{Revision: m.revision(), Physical: true})
	if status.Code(err) != codes.OutOfRange {
		harness.Must(m.t, err)
	}
}

func (m member) alarms() []*pb.AlarmMember {
	m.t.Helper()
	return must(m, m.admin.Alarm, &pb.AlarmRequest{}).Alarms
}
