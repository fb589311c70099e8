package requests

import (
	"context"
	"fmt"
	"sync"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"chorad.tests/api/harness"
)

func putManyKeys(t *testing.T, client *clientv3.Client, count int) {
	t.Helper()
	for i := 0; i < count; i += 125 {
		var puts []clientv3.Op
		for j := i; j < i+125; j++ {
			puts = append(puts, clientv3.OpPut(fmt.Sprint("k", j), "v"))
		}
		if _, err := client.Txn(harness.Context(t)).Then(puts...).Commit(); err != nil {
			t.Fatal(err)
		}
	}
}

// scanAllKeys is a long read with an empty response. Without a limit it runs on
// a worker thread.
func scanAllKeys(ctx context.Context, client *clientv3.Client) error {
	_, err := client.Get(ctx, "k", clientv3.WithPrefix(),
		clientv3.WithSerializable(), clientv3.WithMinModRev(1<<40))
	return err
}

// TestCancelledReadsAreSkipped checks that queued long reads do not run after
// their calls were cancelled. Shutdown relies on that.
func TestCancelledReadsAreSkipped(t *testing.T) {
	t.Parallel()
	const reads = 1000
	const completed = `etcd_server_request_duration_seconds_count{success="true",type="Range"}`
	s := harness.Start(t, harness.Options{})
	client := harness.NewClient(t, s)
	putManyKeys(t, client, 50000)
	before := harness.SeriesValue(t, s, completed)
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	var readers sync.WaitGroup
	for range reads {
		readers.Go(func() { _ = scanAllKeys(ctx, client) })
	}
	if !harness.Eventually(harness.Patience(), func() bool {
		return harness.SeriesValue(t, s, `grpc_server_started_total{grpc_method="Range"`) >= reads
	}) {
		t.Fatal("the reads did not arrive")
	}
	cancel()
	readers.Wait()
	// This one is queued after all of them.
	if err := scanAllKeys(t.Context(), client); err != nil {
		t.Fatal(err)
	}
	ran := harness.SeriesValue(t, s, completed) - before
	t.Logf("%v of %d reads ran", ran, reads)
	if ran < 1 || ran > reads*9/10 {
		t.Error("cancelled reads were not skipped")
	}
}
