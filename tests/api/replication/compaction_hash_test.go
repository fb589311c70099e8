package replication

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"chorad.tests/api/harness"
)

// TestCompactionHashesEqualEtcds compares the hashes that successive compactions store in
// a mixed cluster. chorad computes most of them without reading the older records.
func TestCompactionHashesEqualEtcds(t *testing.T) {
	t.Parallel()
	etcd := harness.Tool(t, "etcd")
	cluster := harness.StartCluster(t, harness.ShortLog, etcd, etcd, "")
	reference, own := cluster.Members[0], cluster.Members[2]
	harness.MakeLeader(t, cluster, reference)
	client, random := harness.NewClient(t, reference), rand.New(rand.NewPCG(harness.Seed(t), 2))
	commit := func(ops ...clientv3.Op) int64 {
		response, err := client.Txn(harness.Context(t)).Then(ops...).Commit()
		return harness.RequireOK(t, response, err).Header.Revision
	}
	change := func(n int) int64 {
		var ops []clientv3.Op
		for _, i := range random.Perm(300)[:n] {
			op := clientv3.OpPut(fmt.Sprint("k", i), strings.Repeat("v", random.IntN(3000)))
			if random.IntN(4) == 0 {
				op = clientv3.OpDelete(fmt.Sprint("k", i))
			}
			ops = append(ops, op)
		}
		return commit(append(ops, clientv3.OpPut("last", "v"))...)
	}
	previous := int64(-1)
	compact := func(what string, revision int64) {
		response, err := client.Compact(harness.Context(t), revision)
		harness.RequireOK(t, response, err)
		want := compactionHash(t, reference, revision, previous)
		if got := compactionHash(t, own, revision, previous); got != want {
			t.Fatalf("%s: chorad's hash at revision %d is %d, etcd's is %d", what, revision, got, want)
		}
		previous = revision
	}
	for _, event := range []struct {
		name string
		run  func()
	}{
		{"startup", func() {}},
		{"all keys deleted", func() {
			commit(clientv3.OpDelete("", clientv3.WithPrefix()))
			commit(clientv3.OpPut("later", "v"))
			compact("no live key", commit(clientv3.OpDelete("later")))
		}},
		{"restart", func() { own.Kill(); own.Restart(t) }},
		{"snapshot", func() { harness.SentSnapshot(t, cluster, reference, own) }},
	} {
		event.run()
		change(120)
		compact(event.name+", first compaction", change(120))
		compact(event.name+", at a tombstone", commit(clientv3.OpDelete("last")))
		compact(event.name+", after a tombstone", change(20))
		revision := change(20)
		change(20)
		compact(event.name+", below newer revisions", revision)
	}
}

// compactionHash waits for the member's compaction, and returns the hash that it stored.
func compactionHash(t *testing.T, s *harness.Server, revision, previous int64) uint32 {
	t.Helper()
	stored := regexp.MustCompile(fmt.Sprintf(`storing new hash.*"revision":%d,`, revision))
	if !harness.Eventually(harness.Patience(), func() bool { return stored.MatchString(s.Log()) }) {
		t.Fatalf("%s stored no hash at revision %d", harness.KindOf(s), revision)
	}
	client := harness.NewClient(t, s)
	defer client.Close()
	var response *clientv3.HashKVResponse
	var err error
	// A member logs the hash just before it stores it.
	if !harness.Eventually(harness.Patience(), func() bool {
		response, err = client.HashKV(harness.Context(t), s.Endpoint, revision)
		return err == nil && response.CompactRevision == previous
	}) {
		t.Fatalf("%s returns %v, %v; want compact revision %d", harness.KindOf(s), response, err, previous)
	}
	return response.Hash
}
