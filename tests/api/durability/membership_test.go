// Package durability tests that a member keeps what it has acknowledged when it is killed.
package durability

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"chorad.tests/api/harness"
)

type member struct {
	server *harness.Server
	*clientv3.Client
	id uint64
}

// pair is a cluster of two voters, so neither can commit a change again on its own.
type pair struct {
	*harness.Cluster
	t            *testing.T
	asked, other member
}

func patient(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), harness.Patience())
	t.Cleanup(cancel)
	return ctx
}

func connect(t *testing.T, s *harness.Server) member {
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{s.Endpoint}, Logger: zap.NewNop()})
	harness.Must(t, err)
	t.Cleanup(func() { _ = client.Close() })
	status, err := client.Status(patient(t), s.Endpoint)
	harness.Must(t, err)
	return member{s, client, status.Header.MemberId}
}

func startVoters(t *testing.T, size int) (*harness.Cluster, *harness.Links) {
	// The strict check would delay every change by five seconds.
	c := harness.NewCluster(t, harness.Options{Args: []string{"--strict-reconfig-check=false"}},
		slices.Repeat([]string{harness.Chorad(t)}, size)...)
	links := c.ProxyLinks()
	harness.Must(t, c.Run())
	return c, links
}

// pick returns the leader among the servers, or a follower.
func pick(t *testing.T, servers []*harness.Server, wantsLeader bool) (m member) {
	harness.Await(t, "a member in that role", func() bool {
		return slices.ContainsFunc(servers, func(s *harness.Server) bool {
			m = connect(t, s)
			status, err := m.Status(patient(t), s.Endpoint)
			return err == nil && (status.Leader == m.id) == wantsLeader
		})
	})
	return m
}

func startPair(t *testing.T, asksLeader bool) pair {
	c, _ := startVoters(t, 2)
	asked := pick(t, c.Members, asksLeader)
	return pair{c, t, asked, connect(t, c.Others(asked.server)[0])}
}

func (p pair) add() []*pb.Member {
	response, err := p.asked.MemberAddAsLearner(patient(p.t), []string{"http://" + harness.FreeAddress(p.t)})
	harness.Must(p.t, err)
	return response.Members
}

func (p pair) remove() []*pb.Member {
	response, err := p.asked.MemberRemove(patient(p.t), p.other.id)
	harness.Must(p.t, err)
	return response.Members
}

func (p pair) update() []*pb.Member {
	urls := []string{p.other.server.PeerURL, "http://" + harness.FreeAddress(p.t)}
	response, err := p.asked.MemberUpdate(patient(p.t), p.other.id, urls)
	harness.Must(p.t, err)
	return response.Members
}

func (p pair) promote() []*pb.Member {
	learner := p.Join(harness.Chorad(p.t))
	added, err := p.asked.MemberAddAsLearner(patient(p.t), []string{learner.PeerURL})
	harness.Must(p.t, err)
	harness.Must(p.t, learner.Launch())
	learner.AwaitLog(p.t, "published local member")
	var response *clientv3.MemberPromoteResponse
	harness.Await(p.t, "the promotion", func() bool {
		response, err = p.asked.MemberPromote(patient(p.t), added.Member.ID)
		return err == nil
	})
	return response.Members
}

func describe(members []*pb.Member) (lines []string) {
	for _, m := range members {
		lines = append(lines, fmt.Sprintf("%x %v learner=%t", m.ID, m.PeerURLs, m.IsLearner))
	}
	slices.Sort(lines)
	return lines
}

func TestMembershipChangeSurvivesKill(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name       string
		change     func(pair) []*pb.Member
		asksLeader bool
	}{
		{"add", pair.add, false},
		{"update", pair.update, false},
		// A follower would only relay the leader's response.
		{"promote", pair.promote, true},
		{"remove the follower", pair.remove, true},
		{"remove the leader", pair.remove, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			p := startPair(t, c.asksLeader)
			want := describe(c.change(p))
			p.asked.server.Kill()
			p.Kill()

			harness.Must(t, p.asked.server.Launch())
			var list *clientv3.MemberListResponse
			var err error
			harness.Await(t, "the member list", func() bool {
				list, err = p.asked.MemberList(patient(t), clientv3.WithSerializable())
				return err == nil
			})
			if got := describe(list.Members); !slices.Equal(got, want) {
				t.Fatalf("the member acknowledged %q, but restarts with %q", want, got)
			}
			if len(want) == 1 {
				_, err = p.asked.Put(patient(t), "key", "value")
				harness.Must(t, err)
			}
		})
	}
}

// On a slow link, the kill overtakes a commit that the removed member sends with its response.
// The members that then restart are no quorum of the previous voters.
func TestOwnRemovalSurvivesKillOfTheOtherMembers(t *testing.T) {
	t.Parallel()
	for _, size := range []int{2, 4} {
		for _, asksLeader := range []bool{true, false} {
			t.Run(fmt.Sprintf("%d voters, leader %t", size, asksLeader), func(t *testing.T) {
				t.Parallel()
				c, links := startVoters(t, size)
				asked := pick(t, c.Members, asksLeader)
				remaining := c.Others(asked.server)
				if size == 4 {
					down := pick(t, remaining, false).server
					down.Kill()
					remaining = slices.DeleteFunc(remaining, func(s *harness.Server) bool { return s == down })
				}
				defer links.Throttle(asked.server, asked.id, 2000)()
				_, err := asked.MemberRemove(patient(t), asked.id)
				harness.Must(t, err)
				c.Kill()

				for _, s := range remaining {
					harness.Must(t, s.Launch())
				}
				harness.Await(t, "a put", func() bool { return remaining[0].Etcdctl("put", "key", "value").Code == 0 })
			})
		}
	}
}

// The learner is the first to refuse the removed leader, but cannot pass the commit on.
func TestOwnRemovalWaitsForAVoter(t *testing.T) {
	t.Parallel()
	c, links := startVoters(t, 2)
	asked := pick(t, c.Members, true)
	other := connect(t, c.Others(asked.server)[0])
	learner := c.Join(harness.Chorad(t))
	_, err := asked.MemberAddAsLearner(patient(t), []string{learner.PeerURL})
	harness.Must(t, err)
	harness.Must(t, learner.Launch())
	learner.AwaitLog(t, "published local member")
	defer links.Throttle(other.server, other.id, 300)()
	_, err = asked.MemberRemove(patient(t), asked.id)
	harness.Must(t, err)
	c.Kill()

	harness.Must(t, other.server.Launch())
	harness.Await(t, "a put", func() bool { return other.server.Etcdctl("put", "key", "value").Code == 0 })
}

// The cluster works over the connections that the other member opens, but no refusal can arrive.
func TestOwnRemovalWithAWrongPeerURL(t *testing.T) {
	t.Parallel()
	for _, asksLeader := range []bool{true, false} {
		t.Run(fmt.Sprint("leader ", asksLeader), func(t *testing.T) {
			t.Parallel()
			p := startPair(t, asksLeader)
			_, err := p.other.MemberUpdate(patient(t), p.other.id, []string{"http://" + harness.FreeAddress(t)})
			harness.Must(t, err)
			p.asked.server.AwaitLog(t, "prober detected unhealthy status")
			time.Sleep(5 * time.Second)
			_, err = p.asked.MemberRemove(patient(t), p.asked.id)
			harness.Must(t, err)
			p.asked.server.AwaitLog(t, "its data-dir cannot be used in that cluster again")
		})
	}
}
