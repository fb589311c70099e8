package released

// Equivalents of helpers in the root folder that only this package needs.

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"chorad.tests/api/harness"
	"chorad.tests/api/ledger"
)

func living(cluster *harness.Cluster, but ...*harness.Server) []string {
	var endpoints []string
	for _, s := range cluster.Members {
		if s.Alive() && !slices.Contains(but, s) {
			endpoints = append(endpoints, s.Endpoint)
		}
	}
	return endpoints
}

// auditAll compares each running member with the ledger. A write that got no
// response may still commit, until a new leader has committed a write.
func auditAll(t *testing.T, cluster *harness.Cluster, book *ledger.Book,
	round int) {
	t.Helper()
	harness.Leader(t, cluster)
	for _, endpoint := range living(cluster) {
		if err := book.Verify(endpoint); err != nil {
			t.Fatalf("round %d, member %s: %v", round, endpoint, err)
		}
	}
	harness.SameHashes(t, cluster)
}

func dialAs(t *testing.T, endpoint, user, password string) *clientv3.Client {
	t.Helper()
	db, err := clientv3.New(clientv3.Config{Endpoints: []string{endpoint},
		Username: user, Password: password, DialTimeout: harness.Patience(),
		Logger: zap.NewNop()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	return db
}

// content is every key at some revisions, hashes, history, leases and alarms.
func content(t *testing.T, client *clientv3.Client, revs []int64) []string {
	t.Helper()
	var found []string
	note := func(what string, message any, err error) {
		t.Helper()
		text, bad := json.Marshal(message)
		if err = errors.Join(err, bad); err != nil {
			t.Fatalf("%s: %v", what, err)
		}
		found = append(found, what+": "+string(text))
	}
	for _, rev := range revs {
		all, err := client.Get(harness.Context(t), "", clientv3.WithPrefix(),
			clientv3.WithRev(rev))
		if err != nil {
			t.Fatal(err)
		}
		note(fmt.Sprintf("keys at %d", rev), all.Kvs, nil)
		hash, err := client.HashKV(harness.Context(t), client.Endpoints()[0], rev)
		if err != nil {
			t.Fatal(err)
		}
		note(fmt.Sprintf("hash at %d", rev), []int64{int64(hash.Hash),
			hash.HashRevision, hash.CompactRevision}, nil)
	}
	watched := client.Watch(harness.Context(t), "", clientv3.WithPrefix(),
		clientv3.WithRev(revs[0]))
	for last := int64(0); last < revs[len(revs)-1]; {
		batch := <-watched
		if batch.Err() != nil || len(batch.Events) == 0 {
			t.Fatalf("watch from %d: %v", revs[0], batch.Err())
		}
		for _, event := range batch.Events {
			note("event", event, nil)
			last = event.Kv.ModRevision
		}
	}
	leases, err := client.Leases(harness.Context(t))
	if err != nil {
		t.Fatal(err)
	}
	slices.SortFunc(leases.Leases, func(a, b clientv3.LeaseStatus) int {
		return int(a.ID>>1) - int(b.ID>>1)
	})
	for _, lease := range leases.Leases {
		left, err := client.TimeToLive(harness.Context(t), lease.ID,
			clientv3.WithAttachedKeys())
		if err != nil {
			t.Fatal(err)
		}
		slices.SortFunc(left.Keys, bytes.Compare)
		note("lease", []any{left.ID, left.GrantedTTL, left.Keys}, nil)
	}
	alarms, err := client.AlarmList(harness.Context(t))
	note("alarms", alarms.Alarms, err)
	return found
}

func sameContent(t *testing.T, before, after []string) {
	t.Helper()
	if len(before) != len(after) {
		t.Errorf("%d things before, %d after", len(before), len(after))
	}
	for i := range min(len(before), len(after)) {
		if before[i] != after[i] {
			t.Fatalf("there is\n%.300s\nand not\n%.300s", after[i], before[i])
		}
	}
}

func startLoad(t *testing.T, cluster *harness.Cluster) (*ledger.Book,
	*ledger.Steady) {
	t.Helper()
	book := ledger.NewBook(0, 0)
	load, err := ledger.StartSteady(book, 6, cluster.Endpoints()...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { load.Stop() })
	load.SetReliable(chorads(cluster.Members)...)
	return book, load
}

func chorads(members []*harness.Server) (endpoints []string) {
	for _, s := range members {
		if s.IsChorad() {
			endpoints = append(endpoints, s.Endpoint)
		}
	}
	return endpoints
}

// disrupting runs an action that stops a member (leaving, may be nil) or changes
// the leader. Calls at the other chorad members must not need a retry meanwhile,
// unless etcd is the leader: it drops forwarded proposals during a transfer.
func disrupting(t *testing.T, cluster *harness.Cluster, load *ledger.Steady,
	leaving *harness.Server, action func()) {
	t.Helper()
	if harness.Leader(t, cluster).IsChorad() {
		load.SetReliable(chorads(cluster.Others(leaving))...)
	} else {
		load.SetReliable()
	}
	action()
	harness.Leader(t, cluster)
	load.SetReliable(chorads(cluster.Members)...)
}

// endLoad checks that no write is lost, that no call failed twice, and that
// chorad needed no retry (see disrupting).
func endLoad(t *testing.T, cluster *harness.Cluster, book *ledger.Book,
	load *ledger.Steady) {
	t.Helper()
	if !harness.Eventually(harness.Patience(), func() bool {
		return book.Acknowledged() >= 200
	}) {
		t.Error("that is hardly any load")
	}
	report := load.Stop()
	t.Logf("%d calls, %d acknowledged writes, the longest took %v",
		report.Calls, book.Acknowledged(), report.Longest)
	for _, err := range report.Retried {
		t.Logf("tried again: %v", err)
	}
	for _, err := range report.Failed {
		t.Error(err)
	}
	auditAll(t, cluster, book, 0)
	// Each new leader gives the lease its time again, so that its keys would go
	// in the midst of whatever is compared next. It may have run out by now.
	_, _ = harness.NewClient(t, harness.Leader(t, cluster)).Revoke(harness.Context(t), load.Lease)
}

// sameHashesNow is harness.SameHashes under load: at one revision.
func sameHashesNow(t *testing.T, cluster *harness.Cluster) {
	t.Helper()
	revision := int64(0)
	hashes := map[string]uint32{}
	different := map[uint32]bool{}
	for _, s := range cluster.Members {
		client := harness.NewClient(t, s)
		if revision == 0 {
			revision = harness.HeadRevision(t, client)
		}
		harness.HeadRevision(t, client)
		got, err := client.HashKV(harness.Context(t), s.Endpoint, revision)
		if err != nil {
			t.Fatalf("%s: %v", harness.KindOf(s), err)
		}
		hashes[harness.KindOf(s)] = got.Hash
		different[got.Hash] = true
	}
	if len(different) != 1 {
		t.Fatalf("the members differ at %d: %v", revision, hashes)
	}
}
