package requests

import (
	"context"
	"sync"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"chorad.tests/api/harness"
)

// A request often arrives before the stream's thread has seen the latest write. The response must
// then follow that write, although the write does not concern the stream.
func TestProgressRequestDuringUnrelatedWrites(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Options{})
	conn := harness.DialPlain(t, s)
	stream, err := pb.NewWatchClient(conn).Watch(harness.Context(t))
	harness.Must(t, err)
	exchange := func(request *pb.WatchRequest) *pb.WatchResponse {
		harness.Must(t, stream.Send(request))
		response, err := stream.Recv()
		harness.Must(t, err)
		return response
	}
	exchange(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{
		CreateRequest: &pb.WatchCreateRequest{Key: []byte("quiet")}}})

	writing, stop := context.WithCancel(t.Context())
	var writers sync.WaitGroup
	defer writers.Wait()
	defer stop()
	for range 16 {
		writers.Go(func() {
			for writing.Err() == nil {
				_, _ = pb.NewKVClient(conn).Put(writing, &pb.PutRequest{Key: []byte("busy")}) // only the load matters
			}
		})
	}
	for revision := int64(0); revision < 5000; {
		response := exchange(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_ProgressRequest{
			ProgressRequest: &pb.WatchProgressRequest{}}})
		if response.WatchId != -1 || response.Header.Revision < revision {
			t.Fatalf("the progress response after revision %d is %v", revision, response)
		}
		revision = response.Header.Revision
	}
}
