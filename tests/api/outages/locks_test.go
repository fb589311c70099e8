package outages

// The sessions, locks and elections of the Go client.

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"google.golang.org/grpc"

	"chorad.tests/api/harness"
)

// A waiter's lease outlasts the test, so that only its watch and its calls decide its outcome.
const waiterTTL = 3600

func (s *side) newSession(client *clientv3.Client, ttl int) (session *concurrency.Session) {
	s.t.Helper()
	s.must("open a session", func(context.Context) (err error) {
		session, err = concurrency.NewSession(client, concurrency.WithTTL(ttl))
		return err
	})
	return session
}

// untilArmed starts a probe again if an election interrupts it during the setup.
func (s *side) untilArmed(probe func() error) error {
	for {
		err := probe()
		select {
		case <-s.armed:
			return err
		case <-s.t.Context().Done():
			return err
		case <-time.After(10 * time.Millisecond):
		}
	}
}

// startWaiters queues for a lock and an election, behind keys that releaseWaiters deletes.
func (st *streams) startWaiters(age string, start func(string, func() error)) {
	ctx, session := st.t.Context(), st.newSession(st.client, waiterTTL)
	lock, election := st.queue(age, "lock"), st.queue(age, "election")
	start("lock waiter", func() error {
		return st.untilArmed(func() error { return concurrency.NewMutex(session, lock).Lock(ctx) })
	})
	start("candidate", func() error {
		return st.untilArmed(func() error { return concurrency.NewElection(session, election).Campaign(ctx, lastValue) })
	})
	start("observer", func() error {
		for response := range concurrency.NewElection(session, election).Observe(ctx) {
			if string(response.Kvs[0].Value) == lastValue {
				return nil
			}
		}
		return errors.New("the observation has ended")
	})
}

// queue returns the name of a lock or election that has a holder.
func (st *streams) queue(age, kind string) string {
	name := fmt.Sprintf("%s/%s/%s", st.name, age, kind)
	st.holders = append(st.holders, name+"/holder")
	st.put(name+"/holder", "")
	return name
}

func (s *side) releaseWaiters() {
	var deletes []clientv3.Op
	for _, key := range s.holders {
		deletes = append(deletes, clientv3.OpDelete(key))
	}
	s.must("release the locks", func(ctx context.Context) error {
		_, err := s.control.Txn(ctx).Then(deletes...).Commit()
		return err
	})
}

// holdLock holds a lock with a session, which has to renew its lease during a long outage.
func (s *side) holdLock(c connection) {
	var renewing atomic.Bool
	client := s.dial(c.address, grpc.WithChainStreamInterceptor(func(ctx context.Context, desc *grpc.StreamDesc,
		conn *grpc.ClientConn, method string, open grpc.Streamer, options ...grpc.CallOption) (grpc.ClientStream, error) {
		defer renewing.Store(true)
		return open(ctx, desc, conn, method, options...)
	}))
	session := s.newSession(client, s.leaseTTL())
	mutex := concurrency.NewMutex(session, c.name+"/held")
	s.must("lock", mutex.Lock)
	harness.Await(s.t, "the session's stream", renewing.Load)
	s.settle(client, c, nextAfterTarget)
	s.probes.start(c.name+": session with a lock", func() outcome {
		select {
		case <-session.Done():
			return outcome{err: errors.New("the session has ended")}
		case <-s.recovered:
			return outcome{err: s.exists(mutex.Key())}
		}
	})
}

// exists checks a key that is attached to a lease.
func (s *side) exists(key string) error {
	response, err := s.control.Get(s.t.Context(), key)
	if err == nil && response.Count == 0 {
		return errors.New("the lease has expired")
	}
	return err
}
