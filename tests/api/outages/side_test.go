package outages

// Runs one cluster and its clients through an outage.

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"chorad.tests/api/harness"
)

// A side is the cluster of one of the two servers.
type side struct {
	outage
	t               *testing.T
	cluster         *harness.Cluster
	target, witness *harness.Server
	targetID        uint64
	links           *harness.Links   // only for a cut or a slow catch-up
	control         *clientv3.Client // writes and compacts at the witness; not a probe
	holders         []string         // the keys behind which the waiters queue
	probes          probes
	armed           chan struct{} // closed when the setup is complete
	recovered       chan struct{} // closed when all members are healthy again
}

func startSide(t *testing.T, binary string, o outage) *side {
	s := &side{outage: o, t: t, armed: make(chan struct{}), recovered: make(chan struct{})}
	s.cluster = harness.NewCluster(t, harness.Options{}, binary, binary, binary)
	s.target, s.witness = s.cluster.Members[0], s.cluster.Members[1]
	for _, member := range s.cluster.Members {
		// Also in the release tier: a busy disk would add outages of its own.
		member.DataDir = filepath.Join(harness.Memory(t), "data")
		if o.event == snapshot {
			member.AddArgs("--snapshot-count=5", "--snapshot-catchup-entries=5")
		}
	}
	if o.event == lostQuorum {
		s.witness = s.target
	}
	if o.event == cut || o.event == catchUp || o.event == snapshot {
		s.links = s.cluster.ProxyLinks()
	}
	harness.Must(t, s.cluster.Run())
	s.control = s.dial(s.witness.Endpoint)
	s.targetID = s.memberID(s.target)
	return s
}

func run(t *testing.T, binary string, o outage) *report {
	s := startSide(t, binary, o)
	connections := s.connections()
	python := s.startPython(connections)

	// The old watches cannot resume after the first compaction. The recent ones can, even after
	// the second. So neither outcome depends on when a member applies the second.
	var streams []*streams
	for _, c := range connections {
		streams = append(streams, s.openStreams(c))
	}
	for _, st := range streams {
		st.startOld()
	}
	python.await("ready")
	s.put("filler", "")
	s.compact(s.put("filler", ""))
	second := s.put("filler", "")
	for _, st := range streams {
		st.startRecent()
	}
	waves := s.prepareCalls(connections)
	for _, c := range connections {
		s.holdLock(c)
	}
	s.assignRole()
	stopWriting := s.keepWriting()
	close(s.armed)

	r := &report{faultBegan: time.Now()}
	heal := s.inject()
	injected := time.Now()
	for i, w := range waves {
		time.Sleep(time.Until(injected.Add(w.offset)))
		if i == 0 && o.event != lostQuorum {
			// This also waits for the election, which would otherwise race with short deadlines.
			s.compact(second)
		}
		close(w.start)
		python.startCalls(i)
	}
	time.Sleep(time.Until(injected.Add(o.length)))
	r.faultEnded = time.Now()
	heal()

	harness.Must(t, s.cluster.WaitReady())
	stopWriting()
	close(s.recovered)
	s.put(busyKey, lastValue)
	s.put(quietKey, lastValue)
	s.releaseWaiters()
	python.collect()
	r.outcomes = s.probes.collect()
	r.keptLeader = o.event == stall && o.role == follower &&
		!strings.Contains(s.target.Log(), "redirecting clients to other members")
	for _, st := range streams {
		st.report(r)
	}
	return r
}

// retry repeats a call of the test itself that an election has interrupted.
func (s *side) retry(call func(context.Context) error) (err error) {
	harness.Eventually(harness.Patience(), func() bool {
		ctx, cancel := context.WithTimeout(s.t.Context(), requestTimeout)
		defer cancel()
		err = call(ctx)
		return err == nil
	})
	return err
}

func (s *side) must(what string, call func(context.Context) error) {
	s.t.Helper()
	if err := s.retry(call); err != nil {
		s.t.Fatalf("%s: %v", what, err)
	}
}

// put returns the revision.
func (s *side) put(key, value string) (revision int64) {
	s.t.Helper()
	s.must("put "+key, func(ctx context.Context) error {
		response, err := s.control.Put(ctx, key, value)
		if err == nil {
			revision = response.Header.Revision
		}
		return err
	})
	return revision
}

func (s *side) compact(revision int64) {
	s.t.Helper()
	s.must("compact", func(ctx context.Context) error {
		// A read returns as soon as there is a leader, but a lost proposal has to time out.
		_, err := s.control.Get(ctx, quietKey)
		if err == nil {
			_, err = s.control.Compact(ctx, revision)
		}
		if errors.Is(err, rpctypes.ErrCompacted) {
			return nil
		}
		return err
	})
}

// keepWriting writes the busy key five times per second. The watchers check its versions, so a
// failed put does not matter.
func (s *side) keepWriting() (stop func()) {
	ctx, stop := context.WithCancel(s.t.Context())
	go func() {
		for ; ctx.Err() == nil; time.Sleep(200 * time.Millisecond) {
			_, _ = s.control.Put(ctx, busyKey, "")
		}
	}()
	return stop
}

func (s *side) memberID(member *harness.Server) (id uint64) {
	s.t.Helper()
	s.must("status of "+member.Name, func(ctx context.Context) error {
		status, err := s.control.Status(ctx, member.Endpoint)
		if err == nil {
			id = status.Header.MemberId
		}
		return err
	})
	return id
}

// assignRole moves leadership to the target, or away from it.
func (s *side) assignRole() {
	s.t.Helper()
	wanted := s.target
	if s.role == follower {
		wanted = s.cluster.Members[1]
	}
	id := s.memberID(wanted)
	clients := map[uint64]*clientv3.Client{}
	for _, member := range s.cluster.Members {
		clients[s.memberID(member)] = s.dial(member.Endpoint)
	}
	s.must("move leadership", func(ctx context.Context) error {
		status, err := s.control.Status(ctx, s.target.Endpoint)
		if err != nil || status.Leader == id {
			return err
		}
		if client := clients[status.Leader]; client != nil {
			_, err = client.MoveLeader(ctx, id)
		}
		return errors.Join(errors.New("the target does not follow "+wanted.Name), err)
	})
}
