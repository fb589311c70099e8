package main

// Implements an agent of the fleet. It has its own etcd client, a watch, a lease and one key.
// A heartbeat renews the lease and puts the key. The agent repeats a failed heartbeat after
// about a second, and gets a new lease if its lease has expired.

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/stats"
)

const (
	fleetConfigPrefix = "/fleet/config/"
	fleetAgentsPrefix = "/fleet/agents/" // each agent has a folder below it
	heartbeatTimeout  = 5 * time.Second
	// A heartbeat is late if it has not succeeded this long after it was due.
	heartbeatSlack = time.Second
)

// An agentQuery asks for the agents' state relative to a fault.
type agentQuery struct {
	FaultTime time.Time // late heartbeats count from here
	FaultEnd  time.Time // only a heartbeat that began later proves that the lease has survived
	Revision  uint64    // of the event that each watch must deliver
}

// agentEvents are what has happened since the previous query.
type agentEvents struct {
	Lost, Failed int
	LongestGap   time.Duration // without a successful heartbeat
}

// An agentStatus is the response to a query. It counts agents.
type agentStatus struct {
	agentEvents
	Connected int             // to all members
	Watching  int             // have received the query's revision
	Back      int             // have proved their lease, and are not late now
	Late      []time.Duration // for those that are back, from the fault to the end of their last late heartbeat
}

func (s *agentStatus) add(other agentStatus) {
	s.Lost += other.Lost
	s.Failed += other.Failed
	s.LongestGap = max(s.LongestGap, other.LongestGap)
	s.Connected += other.Connected
	s.Watching += other.Watching
	s.Back += other.Back
	s.Late = append(s.Late, other.Late...)
}

type fleetAgent struct {
	key string

	mu           sync.Mutex
	events       agentEvents
	connections  int
	revision     uint64    // of the latest watch event
	began, ended time.Time // of the latest successful heartbeat
	lateEnded    time.Time // of the latest one that was late; the first one always is
	due          time.Time // of the next one
}

// status responds to a query, and resets the events.
func (a *fleetAgent) status(q agentQuery, members int, now time.Time) (s agentStatus) {
	a.mu.Lock()
	defer a.mu.Unlock()
	s.agentEvents, a.events = a.events, agentEvents{}
	if !a.ended.IsZero() {
		s.LongestGap = max(s.LongestGap, now.Sub(a.ended))
	}
	if a.connections >= members {
		s.Connected = 1
	}
	if a.revision >= q.Revision {
		s.Watching = 1
	}
	if a.began.After(q.FaultEnd) && now.Sub(a.due) <= heartbeatSlack {
		s.Back = 1
		if a.lateEnded.After(q.FaultTime) {
			s.Late = []time.Duration{a.lateEnded.Sub(q.FaultTime)}
		}
	}
	return s
}

// record notes the outcome of a heartbeat, and returns the time to wait before the next.
func (a *fleetAgent) record(began, ended time.Time, err error, interval time.Duration) time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	if errors.Is(err, rpctypes.ErrLeaseNotFound) {
		a.events.Lost++
		return 0
	}
	if err != nil {
		a.events.Failed++
		return time.Second/2 + rand.N(time.Second)
	}
	if a.ended.IsZero() {
		// Agents that start together spread their heartbeats over the interval.
		interval = rand.N(interval)
	} else {
		a.events.LongestGap = max(a.events.LongestGap, ended.Sub(a.ended))
	}
	if ended.Sub(a.due) > heartbeatSlack {
		a.lateEnded = ended
	}
	a.began, a.ended, a.due = began, ended, ended.Add(interval)
	return interval
}

// run never returns.
func (a *fleetAgent) run(client *clientv3.Client, ttl, interval time.Duration) {
	go a.watch(client)
	for lease := clientv3.NoLease; ; {
		began := time.Now()
		err := a.heartbeat(client, &lease, ttl)
		if errors.Is(err, rpctypes.ErrLeaseNotFound) {
			lease = clientv3.NoLease
		}
		time.Sleep(a.record(began, time.Now(), err, interval))
	}
}

func (a *fleetAgent) heartbeat(client *clientv3.Client, lease *clientv3.LeaseID, ttl time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), heartbeatTimeout)
	defer cancel()
	if *lease == clientv3.NoLease {
		granted, err := client.Grant(ctx, int64(ttl.Seconds()))
		if err != nil {
			return err
		}
		*lease = granted.ID
	} else if _, err := client.KeepAliveOnce(ctx, *lease); err != nil {
		return err
	}
	_, err := client.Put(ctx, a.key, time.Now().Format(time.RFC3339), clientv3.WithLease(*lease))
	return err
}

// watch starts at revision 1, so that it receives an event that precedes its creation.
// The client resumes it after a reconnect. If the server cancels it, that is a failed call.
func (a *fleetAgent) watch(client *clientv3.Client) {
	for {
		for response := range client.Watch(context.Background(), fleetConfigPrefix,
			clientv3.WithPrefix(), clientv3.WithRev(a.nextRevision())) {
			a.mu.Lock()
			for _, event := range response.Events {
				a.revision = uint64(event.Kv.ModRevision)
			}
			a.mu.Unlock()
		}
		a.mu.Lock()
		a.events.Failed++
		a.mu.Unlock()
		time.Sleep(time.Second)
	}
}

func (a *fleetAgent) nextRevision() int64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return int64(a.revision) + 1
}

// HandleConn counts the client's connections. It and the methods below implement stats.Handler.
func (a *fleetAgent) HandleConn(_ context.Context, event stats.ConnStats) {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch event.(type) {
	case *stats.ConnBegin:
		a.connections++
	case *stats.ConnEnd:
		a.connections--
	}
}

func (*fleetAgent) HandleRPC(context.Context, stats.RPCStats) {}

func (*fleetAgent) TagConn(ctx context.Context, _ *stats.ConnTagInfo) context.Context { return ctx }

func (*fleetAgent) TagRPC(ctx context.Context, _ *stats.RPCTagInfo) context.Context { return ctx }
