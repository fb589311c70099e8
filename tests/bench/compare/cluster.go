package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"syscall"
	"time"
)

// clusterWorks are those of three members on this one machine. Clients spread
// over all of them; the processor time is that of all.
func clusterWorks() []work {
	crowd := "three members, 100 connections, 1000 clients: "
	alone := "three members, 1 connection, 1 client: "
	find := []string{"range", string(key(0))}
	put := func(b *bench) []string { return append([]string{"put"}, sized(b)...) }
	get := func(consistency string) func(*bench) []string {
		return func(*bench) []string {
			return append(find[:2:2], "--consistency="+consistency)
		}
	}
	return []work{
		clusterWork("put-3", crowd+"put", []aim{cpuAtMost(0.25), rateAtLeast(2)},
			100, 1000, func(b *bench) int { return b.puts }, put),
		clusterWork("range-l-3", crowd+"range, linearizable",
			[]aim{cpuAtMost(0.3)}, 100, 1000,
			func(b *bench) int { return b.ranges }, get("l")),
		clusterWork("range-s-3", crowd+"range, serializable", nil, 100, 1000,
			func(b *bench) int { return b.ranges }, get("s")),
		clusterWork("put-1-3", alone+"put", nil, 1, 1,
			func(b *bench) int { return b.lonePuts / 2 }, put),
		clusterWork("range-1-3", alone+"range, linearizable", nil, 1, 1,
			func(b *bench) int { return b.loneRanges / 2 }, get("l")),
		ofCluster(benchWork("range-f-3", "three members, 1 connection, 1 client "+
			"at a follower: range, linearizable",
			[]aim{{of: "p50", atMost: 0.4}, cpuAtMost(0.35)},
			func(ctx context.Context, b *bench, s *server) (sample, error) {
				leader, err := leaderOf(ctx, s)
				if err != nil {
					return sample{}, err
				}
				return benchmarkAt(ctx, b, s, leader.others[0].addr, 1, 1,
					b.loneRanges/2, get("l")(b)...)
			})),
		{name: "failover", group: "cluster", members: 3, once: true,
			run: failover, rows: []row{
				{name: "failover", unit: "s", aims: []aim{{of: "value", alone: 0.15}},
					title: "three members: from the leader's `kill -9` until " +
						"another member commits a put, median"},
				{name: "failover-worst", unit: "s", aims: []aim{{of: "value", alone: 0.5}},
					title: "the same, worst case"},
				{name: "failover-put", unit: "s",
					title: "the slowest of 200 puts/s during those failovers"},
			}},
		{name: "handover", group: "cluster", members: 3, once: true,
			run: handover, rows: []row{{name: "handover", unit: "s",
				aims: []aim{{of: "value", alone: 0.1}},
				title: "three members: the slowest put at another member " +
					"when the leader gets SIGTERM"}}},
	}
}

func clusterWork(name, title string, aims []aim, conns, clients int,
	total func(*bench) int, args func(*bench) []string) work {
	return ofCluster(benchWork(name, title, aims, func(ctx context.Context,
		b *bench, s *server) (sample, error) {
		return benchmark(ctx, b, s, conns, clients, total(b), args(b)...)
	}))
}

func ofCluster(w work) work {
	w.group, w.members = "cluster", 3
	return w
}

// slowestPut marks a put that ran into the servers' default request timeout.
func slowestPut(seconds []float64) sample {
	const requestTimeout = 7
	s := sample{value: slices.Max(seconds)}
	if s.value >= requestTimeout {
		s.short = "timed out"
	}
	return s
}

// failover kills the leader again and again.
func failover(ctx context.Context, b *bench, s *server) (samples, error) {
	took, slowest, err := endLeaders(ctx, b, s, os.Kill)
	if err != nil {
		return nil, err
	}
	b.say("%s: took a put again after %s s", s.program, numbers(took))
	b.note(s.program, "failover", fmt.Sprintf("had its leader killed %d times",
		len(took)))
	return samples{"failover": {value: median(took)},
		"failover-worst": {value: slices.Max(took)},
		"failover-put":   slowestPut(slowest)}, nil
}

// handover is the same with leaders that stop in order.
func handover(ctx context.Context, b *bench, s *server) (samples, error) {
	_, slowest, err := endLeaders(ctx, b, s, syscall.SIGTERM)
	if err != nil {
		return nil, err
	}
	b.say("%s: the slowest puts took %s s", s.program, numbers(slowest))
	b.note(s.program, "handover", fmt.Sprintf("had its leader stopped %d times; "+
		"the median of the slowest puts is %s s", len(slowest),
		number(median(slowest))))
	return samples{"handover": slowestPut(slowest)}, nil
}

// endLeaders says how long each time another member took no put, and how long
// the slowest of the puts took that a third one was sent meanwhile.
func endLeaders(ctx context.Context, b *bench, s *server,
	signal os.Signal) (took, slowest []float64, err error) {
	for range b.failovers {
		leader, err := leaderOf(ctx, s)
		if err != nil {
			return nil, nil, err
		}
		other := leader.others[0]
		c, err := dial(other.addr)
		if err != nil {
			return nil, nil, err
		}
		puts, err := startSteady(leader.others[1].addr, 200, 1000, "")
		if err != nil {
			return nil, nil, err
		}
		time.Sleep(time.Second)
		began := time.Now()
		_ = leader.cmd.Process.Signal(signal)
		err = putUntilTaken(ctx, c)
		took = append(took, time.Since(began).Seconds())
		c.close()
		<-leader.exited
		if err == nil {
			err = puts.finish()
		}
		if err != nil {
			return nil, nil, err
		}
		slowest = append(slowest, slices.Max(latencies(puts.timings)).Seconds())
		if err := leader.launch(); err != nil {
			return nil, nil, err
		}
		if err := leader.ready(ctx, time.Now().Add(30*time.Second)); err != nil {
			return nil, nil, fmt.Errorf("%s doesn't come back: %w\n%s", s.program,
				err, leader.logTail())
		}
		// It shall have caught up before the next one falls.
		time.Sleep(time.Second)
	}
	return took, slowest, nil
}

func leaderOf(ctx context.Context, s *server) (*server, error) {
	for deadline := time.Now().Add(20 * time.Second); ; {
		for _, m := range s.members() {
			leads, err := m.leads(ctx)
			if err != nil {
				return nil, err
			}
			if leads {
				return m, nil
			}
		}
		if time.Now().After(deadline) {
			return nil, fmt.Errorf("no member leads")
		}
		time.Sleep(50 * time.Millisecond)
	}
}

func (s *server) leads(ctx context.Context) (bool, error) {
	c, err := s.dial()
	if err != nil {
		return false, err
	}
	defer c.close()
	reply, err := c.unary(ctx, pathStatus, nil)
	if err != nil {
		return false, err
	}
	return statusLeads(reply)
}

// putUntilTaken asks every 10 ms, as what was asked before the member knew of
// its leader's end may be answered late or never.
func putUntilTaken(ctx context.Context, c *conn) error {
	taken := make(chan struct{}, 4096)
	for began := time.Now(); time.Since(began) < 30*time.Second; {
		c.submit(&call{path: pathPut, onEnd: func(_ *call, err error) {
			if err == nil {
				taken <- struct{}{}
			}
		}}, putRequest(nil, key(0), value(valueSize)), true)
		c.flush()
		select {
		case <-taken:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(10 * time.Millisecond):
		}
	}
	return fmt.Errorf("no put was taken within 30 s")
}
