package main

// Measures linearizable reads and puts on three members, with TLS for clients and peers.

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

const (
	mixedReads, mixedPuts = 10000, 5000 // per second
	mixedKeys             = 10000
	mixedConns            = 99
	mixedDepth            = 10 // calls in flight per connection, at saturation
)

// currentNames replaces the former names of these workloads, which -only still accepts.
func currentNames(names []string) []string {
	former := map[string]string{
		"mission":      "mixed-tls",
		"mission-rate": "mixed-tls-rate",
		"mission-peak": "mixed-tls-peak",
	}
	for i, name := range names {
		if current, ok := former[name]; ok {
			names[i] = current
		}
	}
	return names
}

func mixedTLSWorks() []work {
	cheap := cpuAtMost(0.15)
	return []work{
		mixedTLSWork(row{name: "mixed-tls-rate", title: "10,000 reads and 5,000 puts per second",
			aims: []aim{cheap}}, []aim{{of: "p95", alone: 10}}, []aim{{of: "p95", alone: 20}},
			func(conns []*conn) *steady { return offerRates(conns, mixedReads, mixedPuts) }),
		mixedTLSWork(row{name: "mixed-tls-peak", aims: []aim{cheap},
			title: fmt.Sprintf("saturation: 70 %% reads and 30 %% puts, %d in flight",
				mixedConns*mixedDepth)}, nil, nil,
			func(conns []*conn) *steady { return saturate(conns, mixedDepth, mixedCalls(0.3)) }),
	}
}

func mixedTLSWork(r row, readAims, putAims []aim, start func([]*conn) *steady) work {
	return work{name: r.name, group: "mixed-tls", asked: true, members: 3, tls: true,
		rows: []row{r, {name: r.name + "-reads", title: "its reads", aims: readAims},
			{name: r.name + "-puts", title: "its puts", aims: putAims}},
		run: func(ctx context.Context, b *bench, s *server) (samples, error) {
			if err := loadMixedKeys(ctx, s); err != nil {
				return nil, err
			}
			conns, err := dialMembers(s, mixedConns)
			if err != nil {
				return nil, err
			}
			defer closeAll(conns)
			return measureCalls(s, r.name, func() *steady { return start(conns) },
				func() error { return sleepUntil(ctx, time.Now().Add(b.steadyFor)) })
		}}
}

func loadMixedKeys(ctx context.Context, s *server) error {
	conns, err := dialMembers(s, mixedConns)
	if err != nil {
		return err
	}
	defer closeAll(conns)
	v := value(valueSize)
	if _, err := floodOn(ctx, conns, mixedKeys, 1, pathPut, func(i int) []byte {
		return putRequest(nil, key(i), v)
	}); err != nil {
		return fmt.Errorf("cannot load the keys: %w", err)
	}
	time.Sleep(settle)
	return nil
}

// dialMembers spreads n connections evenly over the cluster.
func dialMembers(s *server, n int) (conns []*conn, err error) {
	members := s.members()
	for i := range n {
		c, err := members[i%len(members)].dial()
		if err != nil {
			closeAll(conns)
			return nil, err
		}
		conns = append(conns, c)
	}
	return conns, nil
}

// mixedCalls returns a source of puts and linearizable reads of random keys.
func mixedCalls(putShare float64) func(int) (string, []byte) {
	v := value(valueSize)
	return func(int) (string, []byte) {
		k := key(rand.IntN(mixedKeys))
		if rand.Float64() < putShare {
			return pathPut, putRequest(nil, k, v)
		}
		return pathRange, rangeRequest(k, false)
	}
}

// offerRates limits the calls in flight, so that a server that cannot keep up runs
// at its saturation rate instead of timing out. A call that waits for a slot is late.
func offerRates(conns []*conn, reads, puts int) *steady {
	s := newSteady(conns)
	s.slots = make(chan struct{}, len(conns)*mixedDepth)
	go s.run(reads+puts, mixedCalls(float64(puts)/float64(reads+puts)))
	return s
}

// saturate keeps depth calls in flight on each connection. A failed call is not replaced.
func saturate(conns []*conn, depth int, next func(int) (string, []byte)) *steady {
	s := newSteady(conns)
	close(s.stopped) // No goroutine starts calls: each response starts the next one.
	var startCall func(c *conn, i int)
	startCall = func(c *conn, i int) {
		select {
		case <-s.stop:
			return
		default:
		}
		s.pending.Add(1)
		path, body := next(i)
		c.submit(&call{path: path, began: time.Now(), onEnd: func(k *call, err error) {
			if err == nil {
				startCall(c, i+1)
			}
			s.ended(k, err)
		}}, body, true)
	}
	for _, c := range conns {
		for range depth {
			startCall(c, 0)
		}
		c.flush()
	}
	return s
}

// measureCalls runs a load until `wait` returns. It then waits for the calls in flight.
// It returns samples for all calls, for the reads and for the puts.
func measureCalls(s *server, name string, start func() *steady, wait func() error) (samples, error) {
	var calls int
	parts := samples{}
	out, err := measured(s, 1, func() (sample, error) {
		began, load := time.Now(), start()
		if err := errors.Join(wait(), load.finish()); err != nil {
			return sample{}, err
		}
		took := time.Since(began)
		all, failed := load.takeTimings()
		if calls = len(all); failed == calls {
			return sample{}, fmt.Errorf("no call succeeded: %w", load.failure)
		}
		for suffix, isPut := range map[string]bool{"-reads": false, "-puts": true} {
			part := slices.DeleteFunc(slices.Clone(all), func(t timing) bool { return t.isPut != isPut })
			parts[name+suffix] = sample{rate: float64(len(part)) / took.Seconds(), p: percentiles(latencies(part)),
				failed: failed}
		}
		return sample{rate: float64(calls-failed) / took.Seconds(), p: percentiles(latencies(all)),
			failed: failed, took: took.Seconds()}, nil
	})
	out.cpu /= float64(max(calls, 1))
	parts[name] = out
	return parts, err
}
