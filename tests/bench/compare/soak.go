package main

// Keeps three members overloaded for minutes, and checks throughput, memory, database
// size, elections and a renewed lease.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	soakConns = 200
	// Calls in flight for each connection: at saturation, and in overload. Ten
	// times the latter must fit the socket's buffers, or the generator blocks.
	soakPeakDepth, soakDepth = 10, 80
	// Puts per write to a socket. With one, the generator is slower than the server.
	soakBatch           = 10
	soakValue, soakKeys = 3500, 10000
	soakLease, soakTTL  = 9, 2
)

// soakPhase is one load and its result.
type soakPhase struct {
	title        string
	conns, depth int
	offered      float64 // puts per second; 0 for as many as complete
	length       time.Duration

	rate     float64
	failed   int64
	inFlight int64      // the peak
	memoryMB [2]float64 // the peak of any member, in each half of the phase
	dbMB     [2]float64 // the leader's database at the end of each half
}

func soakWork() work {
	return work{name: "soak", group: "soak", asked: true, once: true, choradOnly: true, members: 3,
		rows: []row{{name: "soak", title: "throughput in overload, of the peak", unit: "%"}},
		flags: []string{"--quota-backend-bytes", fmt.Sprint(64 << 30),
			"--auto-compaction-mode", "periodic", "--auto-compaction-retention", "5s"},
		run: soak}
}

// offer starts puts at the offered rate while fewer than conns*depth are in flight.
func (p *soakPhase) offer(ctx context.Context, conns []*conn) {
	var ended, failed atomic.Int64
	v, puts := value(soakValue), make([][]byte, soakKeys)
	for i := range puts {
		puts[i] = putRequest(nil, bulkKey(i), v)
	}
	began, started := time.Now(), int64(0)
	wake := make(chan struct{}, 1)
	onEnd := func(_ *call, err error) {
		if err != nil {
			failed.Add(1)
		}
		ended.Add(1)
		select {
		case wake <- struct{}{}:
		default:
		}
	}
	for time.Since(began) < p.length && ctx.Err() == nil {
		limit := ended.Load() + int64(p.conns*p.depth)
		if p.offered > 0 {
			limit = min(limit, int64(p.offered*time.Since(began).Seconds()))
		}
		for ; started+soakBatch <= limit && time.Since(began) < p.length; started += soakBatch {
			c := conns[started/soakBatch%int64(len(conns))]
			for range soakBatch {
				c.submit(&call{path: pathPut, onEnd: onEnd}, puts[rand.IntN(soakKeys)], true)
			}
			c.flush()
		}
		p.inFlight = max(p.inFlight, started-ended.Load())
		select {
		case <-wake:
		case <-time.After(time.Millisecond):
		}
	}
	p.rate = float64(ended.Load()-failed.Load()) / time.Since(began).Seconds()
	// A put that has no response a minute later has failed too.
	for ended.Load() < started && time.Since(began) < p.length+time.Minute && ctx.Err() == nil {
		time.Sleep(10 * time.Millisecond)
	}
	p.failed = started - ended.Load() + failed.Load()
}

func (p *soakPhase) run(ctx context.Context, leader *server) error {
	conns, err := openClients(ctx, leader.addr, p.conns)
	if err != nil {
		return err
	}
	defer closeAll(conns)
	status, err := leader.dial()
	if err != nil {
		return err
	}
	defer status.close()
	done := make(chan struct{})
	go func() { p.offer(ctx, conns); close(done) }()
	for began := time.Now(); ; {
		half := min(1, 2*time.Since(began)/p.length)
		if size, err := dbSize(ctx, status); err == nil {
			p.dbMB[half] = size / 1e6
		}
		peak := &p.memoryMB[half]
		for _, m := range leader.members() {
			bytes, _ := m.memory()
			*peak = max(*peak, bytes/1e6)
		}
		select {
		case <-done:
			return ctx.Err()
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// renewLease grants a short lease and renews it. The returned function stops
// that, and fails if the lease has expired.
func renewLease(ctx context.Context, s *server) (func() error, error) {
	grant := appendNumber(appendNumber(nil, 1, soakTTL), 2, soakLease)
	if _, err := s.request(ctx, pathLeaseGrant, grant); err != nil {
		return nil, err
	}
	c, err := dial(s.addr)
	if err != nil {
		return nil, err
	}
	stream := &call{path: pathLeaseKeepAlive, onEnd: func(*call, error) {}}
	renewing, stop := context.WithCancel(ctx)
	go func() {
		for ; renewing.Err() == nil; time.Sleep(soakTTL * time.Second / 3) {
			c.submit(stream, appendNumber(nil, 1, soakLease), false)
			c.flush()
		}
	}()
	return func() error {
		defer c.close()
		defer stop()
		_, err := c.unary(ctx, pathPut, appendNumber(putRequest(nil, key(0), nil), 3, soakLease))
		return err
	}, nil
}

// yieldToGenerator lowers the priority of all threads of the members. They would
// otherwise leave the generator too little CPU to exceed their rate.
func yieldToGenerator(members []*server) error {
	for _, m := range members {
		threads, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", m.cmd.Process.Pid))
		if err != nil {
			return err
		}
		for _, thread := range threads {
			id, _ := strconv.Atoi(thread.Name())
			// Fails for a thread that has exited or already has a lower priority.
			_ = syscall.Setpriority(syscall.PRIO_PROCESS, id, 10)
		}
	}
	return nil
}

func soak(ctx context.Context, b *bench, s *server) (samples, error) {
	leader, err := leaderOf(ctx, s)
	if err == nil {
		err = yieldToGenerator(s.members())
	}
	if err != nil {
		return nil, err
	}
	term, length := highestTerm(ctx, leader), cmp.Or(b.overload.duration, 5*time.Minute)
	leaseError, err := renewLease(ctx, leader)
	if err != nil {
		return nil, err
	}
	peak := &soakPhase{title: "saturation", conns: soakConns, depth: soakPeakDepth,
		length: max(length/10, 10*time.Second)}
	over := &soakPhase{title: "three times that rate", conns: soakConns, depth: soakDepth, length: length}
	wide := &soakPhase{title: "ten times the concurrency", conns: soakConns, depth: 10 * soakDepth,
		length: max(length/5, time.Minute)}
	for _, p := range []*soakPhase{peak, over, wide} {
		if p == over {
			p.offered = 3 * peak.rate
		}
		if err := p.run(ctx, leader); err != nil {
			return nil, errors.Join(err, leaseError())
		}
		b.say("%s: %.0f puts/s, %d failed, %d in flight, at most %.0f MB, then %.0f MB; database %.0f MB, then %.0f MB",
			p.title, p.rate, p.failed, p.inFlight, p.memoryMB[0], p.memoryMB[1], p.dbMB[0], p.dbMB[1])
	}
	var missed []string
	check := func(ok bool, problem string) {
		if !ok {
			missed = append(missed, problem)
		}
	}
	check(over.inFlight >= soakConns*soakDepth*9/10 && wide.inFlight >= 9*over.inFlight,
		"the generator did not reach its concurrency")
	check(over.rate >= 0.8*peak.rate, "throughput fell below 80 % of the peak")
	check(peak.failed+over.failed+wide.failed == 0, "puts failed")
	// The allocator and the size of a database commit vary that much.
	check(over.memoryMB[1] <= 1.25*over.memoryMB[0], "memory grew with time")
	check(wide.memoryMB[1] <= 1.25*max(over.memoryMB[0], over.memoryMB[1]), "memory grew with concurrency")
	check(over.dbMB[0] > 0 && wide.dbMB[1] > 0, "the database size is unknown")
	check(wide.dbMB[1] <= 1.25*over.dbMB[0], "the database grew")
	check(highestTerm(ctx, leader) == term, "there was an election")
	check(leaseError() == nil, "the lease expired")
	if len(missed) > 0 {
		err = errors.New(strings.Join(missed, "; "))
	}
	return samples{"soak": {value: 100 * over.rate / peak.rate}}, err
}
