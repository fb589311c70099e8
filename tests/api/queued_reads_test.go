package api

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"chorad.tests/api/harness"
)

// seriesValue sums the series of the metrics page whose line starts with prefix.
func seriesValue(t *testing.T, s *harness.Server, prefix string) (sum float64) {
	t.Helper()
	response, err := http.Get(s.ClientURL + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	page, _ := io.ReadAll(response.Body)
	for line := range strings.Lines(string(page)) {
		if fields := strings.Fields(line); strings.HasPrefix(line, prefix) {
			value, _ := strconv.ParseFloat(fields[len(fields)-1], 64)
			sum += value
		}
	}
	return sum
}

func putManyKeys(t *testing.T, client *clientv3.Client, count int) {
	t.Helper()
	for i := 0; i < count; i += 125 {
		var puts []clientv3.Op
		for j := i; j < i+125; j++ {
			puts = append(puts, clientv3.OpPut(fmt.Sprint("k", j), fmt.Sprint(j*7919%count)))
		}
		if _, err := client.Txn(timeout(t)).Then(puts...).Commit(); err != nil {
			t.Fatal(err)
		}
	}
}

// sortAllKeys is a long read with a small response.
func sortAllKeys(ctx context.Context, client *clientv3.Client) error {
	_, err := client.Get(ctx, "k", clientv3.WithPrefix(), clientv3.WithLimit(1),
		clientv3.WithSerializable(),
		clientv3.WithSort(clientv3.SortByValue, clientv3.SortDescend))
	return err
}

// TestCancelledReadsAreSkipped checks that queued long reads do not run after
// their calls were cancelled. Shutdown relies on that.
func TestCancelledReadsAreSkipped(t *testing.T) {
	t.Parallel()
	const reads = 1000
	s := harness.Start(t, harness.Options{})
	client := httpClient(t, s)
	putManyKeys(t, client, 50000)
	before := seriesValue(t, s, "etcd_mvcc_range_total")
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	var readers sync.WaitGroup
	for range reads {
		readers.Go(func() { _ = sortAllKeys(ctx, client) })
	}
	if !harness.Eventually(harness.Patience(), func() bool {
		return seriesValue(t, s, `grpc_server_started_total{grpc_method="Range"`) >= reads
	}) {
		t.Fatal("the reads did not arrive")
	}
	cancel()
	readers.Wait()
	// This one is queued after all of them.
	if err := sortAllKeys(t.Context(), client); err != nil {
		t.Fatal(err)
	}
	ran := seriesValue(t, s, "etcd_mvcc_range_total") - before
	t.Logf("%v of %d reads ran", ran, reads)
	if ran < 1 || ran > reads*9/10 {
		t.Error("cancelled reads were not skipped")
	}
}
