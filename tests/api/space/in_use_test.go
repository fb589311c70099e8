package space

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"chorad.tests/api/harness"
)

const (
	objects       = 8000
	objectBytes   = 1100
	defragStarted = "starting automatic defragmentation"
)

var autoDefrag = []string{"--auto-defrag", "--auto-defrag-threshold-megabytes=1"}

func putObjects(t *testing.T, client *clientv3.Client, keys []int, bytes func(key int) int) (revision int64) {
	t.Helper()
	for ; len(keys) > 0; keys = keys[min(50, len(keys)):] {
		var puts []clientv3.Op
		for _, key := range keys[:min(50, len(keys))] {
			puts = append(puts, clientv3.OpPut(fmt.Sprintf("/objects/%08d", key), strings.Repeat("v", bytes(key))))
		}
		response, err := client.Txn(ctx(t)).Then(puts...).Commit()
		harness.Must(t, err)
		revision = response.Header.Revision
	}
	return revision
}

func sizes(t *testing.T, client *clientv3.Client) (size, inUse int64) {
	t.Helper()
	status, err := client.Status(ctx(t), client.Endpoints()[0])
	harness.Must(t, err)
	return status.DbSize, status.DbSizeInUse
}

// overwrite replaces a quarter of the objects in each round, and then compacts up to the round
// before, as Kubernetes does. It returns the largest size of the database.
func overwrite(t *testing.T, s *harness.Server, afterRound func(*clientv3.Client)) (peak int64) {
	client := connect(t, s)
	random := rand.New(rand.NewPCG(1, 1))
	bytes := func(int) int { return objectBytes }
	previous := putObjects(t, client, random.Perm(objects), bytes)
	for range 12 {
		revision := putObjects(t, client, random.Perm(objects)[:objects/4], bytes)
		_, err := client.Compact(ctx(t), previous, clientv3.WithCompactPhysical())
		harness.Must(t, err)
		previous = revision
		size, _ := sizes(t, client)
		peak = max(peak, size)
		afterRound(client)
	}
	return peak
}

func TestPeakSize(t *testing.T) {
	t.Parallel()
	nothing := func(*clientv3.Client) {}
	etcd := overwrite(t, harness.Start(t, harness.Options{Binary: harness.Tool(t, "etcd")}), nothing)

	plain := harness.Start(t, harness.Options{})
	without := overwrite(t, plain, nothing)
	client := connect(t, plain)
	_, inUse := sizes(t, client)
	_, err := client.Defragment(ctx(t), plain.Endpoint)
	harness.Must(t, err)
	if left, _ := sizes(t, client); inUse < left*96/100 || inUse > left*104/100 {
		t.Errorf("%d bytes were in use, and the defragmentation left %d", inUse, left)
	}

	// Rounds are minutes apart in a real cluster, so a defragmentation has time to finish. Beside
	// the slack that it tolerates, the free pages of one round remain.
	with := overwrite(t, harness.Start(t, harness.Options{Args: autoDefrag}), func(client *clientv3.Client) {
		harness.Await(t, "a defragmentation", func() bool {
			size, inUse := sizes(t, client)
			return size-inUse < inUse*3/10
		})
	})
	live := float64(objects * (objectBytes + 17))
	t.Logf("peak sizes as multiples of the live data: etcd %.2f, chorad %.2f, with --auto-defrag %.2f",
		float64(etcd)/live, float64(without)/live, float64(with)/live)
	if with > etcd {
		t.Errorf("the peak is %d bytes, and %d in etcd", with, etcd)
	}
}

// Each page has room for only one of the large values, although it is less than half a page. A
// defragmentation cannot fill these pages any better.
func TestNoDefragmentationWithoutGain(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Options{Args: autoDefrag})
	client := connect(t, s)
	keys := make([]int, 3*2000)
	for i := range keys {
		keys[i] = i
	}
	revision := putObjects(t, client, keys, func(key int) int { return []int{1950, 40, 40}[key%3] })
	_, err := client.Compact(ctx(t), revision, clientv3.WithCompactPhysical())
	harness.Must(t, err)
	s.Restart(t)
	if size, inUse := sizes(t, client); size < 8_000_000 || inUse < size*98/100 || strings.Contains(s.Log(), defragStarted) {
		t.Errorf("%d of %d bytes are in use:\n%s", inUse, size, s.LogTail(10))
	}
}
