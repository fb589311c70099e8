package harness

// Finds and moves the leader, and compares the members of a cluster.

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// ThreeMembers is a cluster of the server under test alone.
var ThreeMembers = []string{"", "", ""}

func MoveLeader(t *testing.T, cluster *Cluster, to *Server) {
	t.Helper()
	if !Eventually(Patience(), func() bool {
		from := Leader(t, cluster)
		if from != to {
			_, _ = NewClient(t, from).MoveLeader(Context(t), MemberID(t, to))
		}
		return from == to
	}) {
		t.Fatalf("%s does not become the leader", to.Name)
	}
}

// LeaderAmong waits until one of these members leads.
func LeaderAmong(t *testing.T, members []*Server) (found *Server) {
	t.Helper()
	if !Eventually(Patience(), func() bool {
		for _, found = range members {
			if status, err := MemberStatus(found); err == nil && status.Leader == status.Header.MemberId {
				return true
			}
		}
		return false
	}) {
		t.Fatal("no leader is elected")
	}
	return found
}

func MemberStatus(s *Server) (*clientv3.StatusResponse, error) {
	client, err := clientv3.New(clientv3.Config{
		Endpoints: []string{s.Endpoint}, TLS: s.TLS(), Logger: QuietLogger})
	if err != nil {
		return nil, err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	return client.Status(ctx, s.Endpoint)
}

// Leader waits until the living members agree on one, and gives it.
func Leader(t *testing.T, cluster *Cluster) *Server {
	t.Helper()
	var found *Server
	agreed := func() bool {
		found = nil
		leaders := map[uint64]bool{}
		for _, s := range cluster.Members {
			if !s.Alive() {
				continue
			}
			status, err := MemberStatus(s)
			if err != nil {
				return false
			}
			leaders[status.Leader] = true
			if status.Leader == status.Header.MemberId {
				found = s
			}
		}
		return found != nil && len(leaders) == 1
	}
	if !Eventually(Patience(), agreed) {
		for _, s := range cluster.Members {
			status, err := MemberStatus(s)
			t.Logf("%s: %v, %v", s.Name, status, err)
		}
		t.Fatal("the members agree on no leader")
	}
	return found
}

// Follower returns a member other than the leader.
func Follower(t *testing.T, cluster *Cluster) *Server {
	t.Helper()
	return cluster.Others(Leader(t, cluster))[0]
}

func MemberID(t *testing.T, s *Server) uint64 {
	t.Helper()
	var status *clientv3.StatusResponse
	var err error
	if !Eventually(Patience(), func() bool {
		status, err = MemberStatus(s)
		return err == nil
	}) {
		t.Fatal(err)
	}
	return status.Header.MemberId
}

// SameHashes waits until all living members are at the same revision, and
// wants the same hash of all that is stored of each.
func SameHashes(t *testing.T, cluster *Cluster) {
	t.Helper()
	type hash struct{ Revision, Compacted, Hash int64 }
	var hashes map[string]hash
	settled := func() bool {
		hashes = map[string]hash{}
		revisions := map[[2]int64]bool{}
		for _, s := range cluster.Members {
			if !s.Alive() {
				continue
			}
			client := NewClient(t, s)
			defer client.Close()
			got, err := client.HashKV(Context(t), s.Endpoint, 0)
			if err != nil {
				return false
			}
			hashes[s.Name] = hash{got.HashRevision, got.CompactRevision,
				int64(got.Hash)}
			revisions[[2]int64{got.HashRevision, got.CompactRevision}] = true
		}
		return len(revisions) == 1
	}
	if !Eventually(Patience(), settled) {
		t.Fatalf("the members don't get to one revision: %v", hashes)
	}
	different := map[hash]bool{}
	for _, h := range hashes {
		different[h] = true
	}
	if len(different) != 1 {
		t.Fatalf("the members differ: %v", hashes)
	}
}

// KindOf names the program of a member, for the logs of tests.
func KindOf(s *Server) string {
	_, name, _ := strings.Cut(s.Binary, "tools/")
	if name == "" {
		name = "chorad"
	}
	return s.Name + " (" + name + ")"
}

// MakeLeader makes a member the leader.
func MakeLeader(t *testing.T, cluster *Cluster, s *Server) {
	t.Helper()
	id := MemberID(t, s)
	var last error
	if !Eventually(Patience(), func() bool {
		from := Leader(t, cluster)
		if from == s {
			return true
		}
		_, last = NewClient(t, from).MoveLeader(Context(t), id)
		return false
	}) {
		t.Fatalf("%s doesn't become the leader: %v", KindOf(s), last)
	}
}

func SentSnapshot(t *testing.T, cluster *Cluster,
	leads, away *Server) {
	t.Helper()
	away.Kill()
	client := NewClient(t, leads)
	lease, err := client.Grant(Context(t), 600)
	if err != nil {
		t.Fatal(err)
	}
	_, err = client.Put(Context(t), "leased", "x", clientv3.WithLease(lease.ID))
	if err != nil {
		t.Fatal(err)
	}
	PutKeys(t, client, "away", 300, 1000)
	before := len(away.Log())
	away.Restart(t)
	if !Eventually(Patience(), func() bool {
		return strings.Contains(away.Log()[before:],
			"received and saved database snapshot")
	}) {
		t.Errorf("%s was sent no snapshot", KindOf(away))
	}
	if now := Leader(t, cluster); now != leads {
		t.Errorf("%s leads instead of %s", KindOf(now), KindOf(leads))
	}
	SameHashes(t, cluster)
	MakeLeader(t, cluster, away)
	client = NewClient(t, away)
	left, err := client.TimeToLive(Context(t), lease.ID,
		clientv3.WithAttachedKeys())
	if err != nil || left.GrantedTTL != 600 ||
		fmt.Sprintf("%s", left.Keys) != "[leased]" {
		t.Errorf("the lease after the snapshot: %v, %v", left, err)
	}
	PutKeys(t, client, "away", 100, 1000)
	if _, err := client.Revoke(Context(t), lease.ID); err != nil {
		t.Error(err)
	}
	got, err := NewClient(t, leads).Get(Context(t), "leased")
	if err != nil || len(got.Kvs) != 0 {
		t.Errorf("the key of the lease revoked: %v, %v", got, err)
	}
	t.Logf("%s sent a snapshot to %s", KindOf(leads), KindOf(away))
}

// AwaitStreams waits until every member receives on two streams from each peer.
func AwaitStreams(t *testing.T, cluster *Cluster) {
	t.Helper()
	for _, s := range cluster.Members {
		if !Eventually(2*Patience(), func() bool {
			return OpenStreams(s) == 2*(len(cluster.Members)-1)
		}) {
			t.Fatalf("%s has %d streams\n%s", s.Name, OpenStreams(s), s.LogTail(20))
		}
	}
}

func OpenStreams(s *Server) int {
	open := 0
	for line := range strings.Lines(s.Log()) {
		switch {
		case !strings.Contains(line, "stream-reader-type"):
		case strings.Contains(line, "established TCP streaming"):
			open++
		case strings.Contains(line, "lost TCP streaming"):
			open--
		}
	}
	return open
}

func LeadAt(t *testing.T, cluster *Cluster, s *Server) {
	t.Helper()
	if !Eventually(Patience(), func() bool {
		leads := Leader(t, cluster)
		if leads != s {
			_, _ = NewClient(t, leads).MoveLeader(Context(t), MemberID(t, s))
		}
		return leads == s
	}) {
		t.Fatalf("%s does not become the leader", s.Name)
	}
}
