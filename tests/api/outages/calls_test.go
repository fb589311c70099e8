package outages

// The calls that Go clients make during the outage.

import (
	"context"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"chorad.tests/api/harness"
)

// shortDeadline expires during a long outage. It outlasts a stall of a busy machine.
const shortDeadline = 12 * time.Second

// A wave is a set of calls that start together. None is in flight when the fault begins.
type wave struct {
	name   string
	offset time.Duration // from the beginning of the fault
	start  chan struct{}
}

type call struct {
	name     string
	op       clientv3.Op
	deadline time.Duration
	timeout  time.Duration // see outcome
}

// waves returns one wave before the target can have noticed the fault, and one after.
func (o outage) waves() []wave {
	waves := []wave{{"early", electionTimeout / 2, make(chan struct{})}}
	if o.length > requestTimeout {
		waves = append(waves, wave{"late", o.length * 5 / 8, make(chan struct{})})
	}
	return waves
}

func (o outage) calls(w wave) []call {
	long, putTimeout := o.length+harness.Patience(), requestTimeout
	if w.name == "late" && (o.event == cut || o.event == lostQuorum) {
		// By now the target knows no leader. etcd then returns DeadlineExceeded instead of
		// "request timed out", and the client retries even a write.
		putTimeout = max(requestTimeout, o.length-w.offset)
	}
	return []call{
		{"put", clientv3.OpPut("call", ""), long, putTimeout},
		// The client retries a read that has timed out on the server.
		{"read with a long deadline", clientv3.OpGet("call"), long, 0},
		{"read with a short deadline", clientv3.OpGet("call"), shortDeadline, shortDeadline},
		{"serializable read", clientv3.OpGet("call", clientv3.WithSerializable()), shortDeadline, shortDeadline},
	}
}

func (s *side) prepareCalls(connections []connection) []wave {
	waves := s.waves()
	for _, c := range connections {
		var client *clientv3.Client
		for _, w := range waves {
			for _, call := range s.calls(w) {
				// With three endpoints, another call would advance the client's round robin.
				if client == nil || c.three {
					client = s.dial(c.address)
					s.settle(client, c, nextAtTarget)
				}
				s.prepareCall(client, fmt.Sprintf("%s: %s %s", c.name, w.name, call.name), w, call)
			}
		}
	}
	return waves
}

func (s *side) prepareCall(client *clientv3.Client, name string, w wave, call call) {
	s.probes.start(name, func() outcome {
		<-w.start
		start := time.Now()
		ctx, cancel := context.WithTimeout(s.t.Context(), call.deadline)
		defer cancel()
		_, err := client.Do(ctx, call.op)
		return outcome{err: err, start: start, timeout: call.timeout}
	})
}
