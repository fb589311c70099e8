package usedcluster

// Changes the membership, and records the changes.

import (
	"context"
	"crypto/sha1"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"

	"chorad.tests/api/harness"
)

// setFounders records the members of a new cluster, with the IDs that etcd derives for them.
func (l *lab) setFounders(names []string, token string) {
	l.members = l.named(names)
	for _, h := range l.members {
		sum := sha1.Sum([]byte(h.PeerURL + token))
		h.id, h.learner, h.Existing = binary.BigEndian.Uint64(sum[:]), false, false
	}
}

func (l *lab) found(names []string, s setup) {
	l.setFounders(names, "first")
	for _, h := range l.members {
		l.launch(h, s, "--initial-cluster-token=first")
	}
	l.awaitVersion(s.minor)
}

func (l *lab) listMembers(h *host) []*pb.Member {
	// etcd 3.4 has no linearizable MemberList.
	call(l, h, h.kv().Range, &pb.RangeRequest{Key: []byte(guardKey)})
	return call(l, h, h.cluster().MemberList, &pb.MemberListRequest{}).Members
}

// addMember looks for the member before each attempt. If an earlier attempt has added a second
// voter, there is no quorum to refuse another.
func (l *lab) addMember(name string, learner bool, viaName string) {
	h, via := l.host(name), l.host(viaName)
	add := func(ctx context.Context, request *pb.MemberAddRequest, _ ...grpc.CallOption) (*pb.Member, error) {
		list, err := via.cluster().MemberList(ctx, &pb.MemberListRequest{})
		if err != nil {
			return nil, err
		}
		for _, m := range list.Members {
			if slices.Equal(m.PeerURLs, request.PeerURLs) {
				return m, nil
			}
		}
		response, err := via.cluster().MemberAdd(ctx, request)
		return response.GetMember(), err
	}
	request := &pb.MemberAddRequest{PeerURLs: []string{h.PeerURL}, IsLearner: learner}
	added := call(l, via, add, request, rpctypes.ErrGRPCPeerURLExist, rpctypes.ErrGRPCMemberExist)
	if added == nil {
		added = call(l, via, add, request)
	}
	h.id, h.learner, h.Existing, h.published = added.ID, learner, true, false
	l.members = append(l.members, h)
}

// awaitMemberLists waits until every running member has applied the last change.
func (l *lab) awaitMemberLists() {
	for _, h := range l.running() {
		l.await(fmt.Sprint("the member list of ", h), func() error { return l.comparePeerMembers(h) })
	}
}

// join starts a member that has been added. It asks any one of the others for the member list.
func (l *lab) join(name string, s setup) {
	l.awaitMemberLists()
	h := l.host(name)
	l.launch(h, s)
	l.awaitServing(h)
	l.awaitPublished(h)
	l.countSnapshot(h, 0, "new")
}

func (l *lab) awaitPublished(h *host) {
	via := l.runningVoters()[0]
	l.await(fmt.Sprint("the name of ", h), func() error {
		if !slices.ContainsFunc(l.listMembers(via), func(m *pb.Member) bool { return m.Name == h.Name }) {
			return fmt.Errorf("%v does not list it", via)
		}
		return nil
	})
}

// promote asks the leader, because older etcd followers do not forward the token.
func (l *lab) promote(h, leader *host) {
	l.await(fmt.Sprint("the promotion of ", h), func() error {
		l.lead(leader)
		_, err := try(l, leader, leader.cluster().MemberPromote, &pb.MemberPromoteRequest{ID: h.id})
		if errors.Is(err, rpctypes.ErrGRPCMemberNotLearner) {
			return nil
		}
		return err
	})
	h.learner = false
	l.awaitMemberLists()
}

// remove moves the leadership away first. A removed leader can exit before the last of two voters
// has learned of the commit.
func (l *lab) remove(name string) {
	h := l.host(name)
	via := l.oneOf(without(l.runningVoters(), h))
	if !h.learner {
		l.lead(via)
	}
	l.members, l.removedID = without(l.members, h), h.id
	call(l, via, via.cluster().MemberRemove, &pb.MemberRemoveRequest{ID: h.id}, rpctypes.ErrGRPCMemberNotFound)
	l.discard(h)
}

// replace starts an empty member with the name, the URLs and the role of a stopped one.
func (l *lab) replace(h *host, s setup) {
	l.remove(h.Name)
	l.addMember(h.Name, h.learner, l.anyVoter().Name)
	l.join(h.Name, s)
}

// discard kills the hosts' processes and deletes their data.
func (l *lab) discard(hosts ...*host) {
	l.stop(kill, hosts...)
	for _, h := range hosts {
		for _, dir := range h.directories() {
			must(os.RemoveAll(dir))
		}
	}
}

func (l *lab) updatePeerURL(name string) {
	h, via := l.host(name), l.anyVoter()
	h.PeerURL = fmt.Sprint(l.peerPort.scheme(), "://127.0.0.1:", harness.FreePortWith(l.t))
	call(l, via, via.cluster().MemberUpdate, &pb.MemberUpdateRequest{ID: h.id, PeerURLs: []string{h.PeerURL}})
}

func (l *lab) move(name string) {
	l.updatePeerURL(name)
	if h := l.host(name); h.conn != nil {
		l.stop(terminate, h)
		l.start(h)
	}
}

func (l *lab) refuseLearner(name, viaName string) {
	via := l.host(viaName)
	refused(l, via, via.cluster().MemberAdd, &pb.MemberAddRequest{PeerURLs: []string{l.host(name).PeerURL}, IsLearner: true},
		rpctypes.ErrGRPCTooManyLearners)
	// An added member's ID depends on its URL and the current second. The next request of this host
	// must get another ID in every replay.
	time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(time.Second)))
}

// refuseAdd accepts two errors, because the owner may have been added in the same second.
func (l *lab) refuseAdd(owner string, learner bool) {
	via := l.anyVoter()
	refused(l, via, via.cluster().MemberAdd, &pb.MemberAddRequest{PeerURLs: []string{l.host(owner).PeerURL}, IsLearner: learner},
		rpctypes.ErrGRPCPeerURLExist, rpctypes.ErrGRPCMemberExist)
}

func (l *lab) refuseUpdate(name, owner string) {
	via := l.anyVoter()
	refused(l, via, via.cluster().MemberUpdate, &pb.MemberUpdateRequest{ID: l.host(name).id, PeerURLs: []string{l.host(owner).PeerURL}},
		rpctypes.ErrGRPCPeerURLExist)
}

func (l *lab) refuseRemoval() {
	via := l.anyVoter()
	refused(l, via, via.cluster().MemberRemove, &pb.MemberRemoveRequest{ID: max(l.removedID, 1)}, rpctypes.ErrGRPCMemberNotFound)
}

func (l *lab) forceNewCluster(name string, signal stopSignal) {
	h, old := l.host(name), l.members
	// The flag discards the entries after the WAL's commit index, which lags by one entry.
	l.appendEntries(h, 2)
	// etcd commits its database every 100 ms. If that is then ahead of the commit index, it misses
	// the first removal (etcd's bug 20339).
	time.Sleep(time.Duration(l.rng.IntN(2)) * 150 * time.Millisecond)
	l.stop(signal, old...)
	l.discard(without(old, h)...)
	l.members = []*host{h}
	l.launch(h, h.setup, "--force-new-cluster")
	// Before 3.5.25, the flag keeps the learners of the last Raft snapshot (etcd's bug 20896).
	for _, m := range l.listMembers(h) {
		if m.IsLearner {
			l.counts["learners that outlived --force-new-cluster"]++
			call(l, h, h.cluster().MemberRemove, &pb.MemberRemoveRequest{ID: m.ID}, rpctypes.ErrGRPCMemberNotFound)
		}
	}
}
