package outages

// Injects the events that an operator causes: a slow catch-up, a replacement and a removal.

import (
	"context"
	"crypto/rand"
	"errors"
	"os"
	"strings"
	"syscall"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"chorad.tests/api/harness"
)

// At this rate, the missed writes take over two minutes to reach the target.
const (
	slowBytesPerSecond = 32 << 10
	missedMegabytes    = 4
)

// restartOnSlowLink returns as soon as the target's process runs again.
func (s *side) restartOnSlowLink() (heal func()) {
	// Whether the shutdown is clean does not matter here.
	_, _ = s.target.Stop(syscall.SIGTERM, harness.Patience())
	value := make([]byte, 1<<20)
	for range missedMegabytes {
		rand.Read(value)
		s.put("missed", string(value))
	}
	if s.event == snapshot {
		// Both servers compact their Raft logs in larger steps than the flags specify.
		for range 600 {
			s.put("filler", "")
		}
	}
	restoreSpeed := s.links.Throttle(s.target, s.targetID, slowBytesPerSecond)
	harness.Must(s.t, s.target.Launch())
	return func() {
		defer restoreSpeed()
		ctx, cancel := context.WithTimeout(s.t.Context(), electionTimeout)
		defer cancel()
		if _, err := s.dial(s.target.Endpoint).Get(ctx, quietKey); err == nil {
			s.t.Error("the test is broken: the target has caught up during the fault")
		}
		logs := s.cluster.Members[1].Log() + s.cluster.Members[2].Log()
		if s.event == snapshot && !strings.Contains(logs, "sending database snapshot") {
			s.t.Error("the test is broken: the leader has sent no snapshot")
		}
	}
}

// removeTarget waits until the other members have been connected for long enough, as etcd requires.
func (s *side) removeTarget() {
	s.must("remove the target", func(ctx context.Context) error {
		_, err := s.control.MemberRemove(ctx, s.targetID)
		if errors.Is(err, rpctypes.ErrMemberNotFound) {
			return nil
		}
		return pause(err)
	})
}

// pause delays the next attempt of a membership change that was refused.
func pause(err error) error {
	if err != nil {
		time.Sleep(200 * time.Millisecond)
	}
	return err
}

// remove returns once the target has learned of its removal, and has exited.
func (s *side) remove() (heal func()) {
	s.removeTarget()
	harness.Await(s.t, "the removed member to exit", func() bool { return !s.target.Alive() })
	s.cluster.Forget(s.target)
	return func() {}
}

// replace returns once a learner serves clients at the target's address.
func (s *side) replace() (heal func()) {
	s.target.Kill()
	s.removeTarget()
	harness.Must(s.t, os.RemoveAll(s.target.DataDir))
	var learner uint64
	s.must("add a learner", func(ctx context.Context) error {
		// The list also shows an earlier attempt that failed but was applied.
		_, added := s.control.MemberAddAsLearner(ctx, []string{s.target.PeerURL})
		list, err := s.control.MemberList(ctx)
		if err != nil {
			return err
		}
		for _, member := range list.Members {
			if member.IsLearner {
				learner = member.ID
				return nil
			}
		}
		return pause(errors.Join(errors.New("there is no learner"), added))
	})
	s.target.Existing = true
	client := s.dial(s.target.Endpoint)
	s.must("start the learner", func(ctx context.Context) error {
		// A new member exits if the member that it asks has not yet applied the change.
		if !s.target.Alive() {
			harness.Must(s.t, s.target.Launch())
		}
		_, err := client.Get(ctx, quietKey, clientv3.WithSerializable())
		return err
	})
	return func() {
		s.must("promote the learner", func(ctx context.Context) error {
			_, err := s.control.MemberPromote(ctx, learner)
			if errors.Is(err, rpctypes.ErrMemberNotLearner) {
				return nil
			}
			return pause(err)
		})
	}
}
