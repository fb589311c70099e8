package main

import (
	"context"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	keySize   = 32
	valueSize = 256
)

// key spreads the keys over the key space, as random ones would be.
func key(i int) []byte {
	b := make([]byte, keySize)
	r := rand.New(rand.NewPCG(uint64(i), 7))
	for at := 0; at < keySize; at += 8 {
		binary.BigEndian.PutUint64(b[at:], r.Uint64())
	}
	return b
}

func value(size int) []byte {
	b := make([]byte, size)
	r := rand.New(rand.NewPCG(1, 2))
	for i := range b {
		b[i] = byte(r.Uint32())
	}
	return b
}

// load puts n keys and returns how many a second went through.
func load(ctx context.Context, addr string, first, n, size int) (float64,
	error) {
	v := value(size)
	return flood(ctx, addr, n, 64, pathPut, func(i int) []byte {
		return putRequest(nil, key(first+i), v)
	})
}

// flood makes n calls, so many of them under way at any time on each of ten
// connections, and returns how many a second went through.
func flood(ctx context.Context, addr string, n, depth int, path string,
	body func(int) []byte) (float64, error) {
	all, err := dialAll(addr, 10)
	if err != nil {
		return 0, err
	}
	defer closeAll(all)
	return floodOn(ctx, all, n, depth, path, body)
}

// floodOn is flood on the given connections, which stay open.
func floodOn(ctx context.Context, all []*conn, n, depth int, path string,
	body func(int) []byte) (float64, error) {
	var next atomic.Int64
	var left sync.WaitGroup
	var failure error
	var once sync.Once
	var more func(c *conn)
	more = func(c *conn) {
		i := int(next.Add(1)) - 1
		if i >= n || ctx.Err() != nil {
			left.Done()
			return
		}
		c.submit(&call{path: path, onEnd: func(_ *call, err error) {
			if err != nil {
				once.Do(func() { failure = err })
				left.Done()
				return
			}
			more(c)
		}}, body(i), true)
	}
	left.Add(len(all) * depth)
	began := time.Now()
	for _, c := range all {
		for range depth {
			more(c)
		}
		c.flush()
	}
	left.Wait()
	if failure == nil {
		failure = ctx.Err()
	}
	return float64(n) / time.Since(began).Seconds(), failure
}

// steady makes calls at a fixed rate until stopped, and keeps each one's
// latency counted from when it was due: a server that stalls doesn't slow the
// clock.
type steady struct {
	conns   []*conn
	stop    chan struct{}
	stopped chan struct{}
	pending sync.WaitGroup
	mu      sync.Mutex
	timings []timing
	failed  int
	failure error
	slots   chan struct{} // one for each call in flight; nil: no limit
}

type timing struct {
	due    time.Time
	lasted time.Duration
	isPut  bool
}

func latencies(all []timing) (lasted []time.Duration) {
	for _, t := range all {
		lasted = append(lasted, t.lasted)
	}
	return lasted
}

// startSteady puts.
func startSteady(addr string, perSecond, keys int, token string) (*steady,
	error) {
	v := value(valueSize)
	return startCalls(addr, perSecond, token, pathPut, func() []byte {
		return putRequest(nil, key(rand.IntN(keys)), v)
	})
}

func startCalls(addr string, perSecond int, token, path string,
	body func() []byte) (*steady, error) {
	conns, err := dialAll(addr, 10)
	if err != nil {
		return nil, err
	}
	for _, c := range conns {
		c.token = token
	}
	return startOn(conns, perSecond, func(int) (string, []byte) {
		return path, body()
	}), nil
}

// startOn makes the calls on these connections, in turns, and closes them at
// the end.
func startOn(conns []*conn, perSecond int,
	next func(i int) (path string, body []byte)) *steady {
	s := newSteady(conns)
	go s.run(perSecond, next)
	return s
}

func newSteady(conns []*conn) *steady {
	return &steady{conns: conns, stop: make(chan struct{}), stopped: make(chan struct{})}
}

func (s *steady) run(perSecond int, next func(int) (string, []byte)) {
	defer close(s.stopped)
	began := time.Now()
	gap := time.Second / time.Duration(perSecond)
	for i := 0; ; i++ {
		due := began.Add(time.Duration(i) * gap)
		pause(time.Until(due))
		select {
		case <-s.stop:
			return
		default:
		}
		if s.slots != nil {
			s.slots <- struct{}{}
		}
		c := s.conns[i%len(s.conns)]
		s.pending.Add(1)
		path, body := next(i)
		c.submit(&call{path: path, began: due, onEnd: s.ended}, body, true)
		c.flush()
	}
}

func (s *steady) ended(k *call, err error) {
	s.mu.Lock()
	if err != nil {
		s.failed++
		s.failure = err
	}
	s.timings = append(s.timings, timing{k.began, time.Since(k.began), k.path == pathPut})
	s.mu.Unlock()
	if s.slots != nil {
		<-s.slots
	}
	s.pending.Done()
}

// take returns the latencies so far and starts over.
func (s *steady) take() (lasted []time.Duration, failed int) {
	all, failed := s.takeTimings()
	return latencies(all), failed
}

func (s *steady) takeTimings() (all []timing, failed int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	all, failed = s.timings, s.failed
	s.timings, s.failed = nil, 0
	return all, failed
}

// finish stops new calls and waits for those under way.
func (s *steady) finish() error {
	close(s.stop)
	<-s.stopped
	done := make(chan struct{})
	go func() {
		s.pending.Wait()
		close(done)
	}()
	defer closeAll(s.conns)
	select {
	case <-done:
		return nil
	case <-time.After(60 * time.Second):
		return errors.New("puts without an answer for 60 s")
	}
}

// percentiles are the p50, p95 and p99 in milliseconds.
func percentiles(lasted []time.Duration) (p [3]float64) {
	if len(lasted) == 0 {
		return p
	}
	slices.Sort(lasted)
	for i, q := range []float64{0.5, 0.95, 0.99} {
		at := min(int(q*float64(len(lasted))), len(lasted)-1)
		p[i] = float64(lasted[at]) / float64(time.Millisecond)
	}
	return p
}
