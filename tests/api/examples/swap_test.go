package examples

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"chorad.tests/api/harness"
)

// unreliableKV forwards reads and transactions to a member. A rival writes the key just before
// the first transaction, and one whose comparison holds is reported as timed out. It serves no
// leases, so an agent's only transactions are those of its compare-and-swap.
type unreliableKV struct {
	pb.UnimplementedKVServer
	member pb.KVClient

	mu             sync.Mutex
	rivalWritten   bool
	written        bool // a transaction was reported as timed out
	readSinceWrite bool
}

// forwarding ignores the agent's deadline, so that the flags match the store.
func forwarding() (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.Background(), harness.Patience())
}

func (kv *unreliableKV) Range(_ context.Context, request *pb.RangeRequest) (*pb.RangeResponse, error) {
	kv.mu.Lock()
	defer kv.mu.Unlock()
	ctx, cancel := forwarding()
	defer cancel()
	if string(request.Key) == enabledKey {
		kv.readSinceWrite = kv.written
	}
	return kv.member.Range(ctx, request)
}

func (kv *unreliableKV) Txn(_ context.Context, request *pb.TxnRequest) (*pb.TxnResponse, error) {
	kv.mu.Lock()
	defer kv.mu.Unlock()
	ctx, cancel := forwarding()
	defer cancel()
	if !kv.rivalWritten {
		if _, err := kv.member.Put(ctx, &pb.PutRequest{Key: []byte(enabledKey), Value: []byte(`["rival"]`)}); err != nil {
			return nil, err
		}
		kv.rivalWritten = true
	}
	response, err := kv.member.Txn(ctx, request)
	if err == nil && !response.Succeeded {
		return response, nil
	}
	kv.written, kv.readSinceWrite = true, false
	return nil, rpctypes.ErrGRPCTimeout
}

// testCompareAndSwap takes an update through a conflict and an unknown outcome, without TLS.
func testCompareAndSwap(t *testing.T, command []string) {
	member := harness.Start(t, harness.Options{})
	connection, err := grpc.NewClient(member.Endpoint, grpc.WithTransportCredentials(insecure.NewCredentials()))
	harness.Must(t, err)
	defer connection.Close()
	kv := &unreliableKV{member: pb.NewKVClient(connection)}
	listener, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", harness.FreePorts(t, 1)[0]))
	harness.Must(t, err)
	server := grpc.NewServer()
	pb.RegisterKVServer(server, kv)
	go func() { _ = server.Serve(listener) }()
	defer server.Stop()

	startAgent(t, "agent", command, "--endpoints", listener.Addr().String())
	var names []string
	read := func() bool {
		response, err := kv.member.Range(t.Context(), &pb.RangeRequest{Key: []byte(enabledKey)})
		return err == nil && len(response.Kvs) > 0 && json.Unmarshal(response.Kvs[0].Value, &names) == nil
	}
	harness.Await(t, "the agent to write the key, and to read it again", func() bool {
		kv.mu.Lock()
		defer kv.mu.Unlock()
		return kv.readSinceWrite && read() && slices.Contains(names, "agent")
	})
	// A second write would follow that read at once. A slow machine can only hide it.
	time.Sleep(time.Second)
	harness.Await(t, "a read of the key", read)
	if !slices.Equal(names, []string{"rival", "agent"}) {
		t.Fatalf("%s is %q", enabledKey, names)
	}
}
