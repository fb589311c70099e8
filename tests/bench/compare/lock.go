package main

import (
	"bytes"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"
)

// lockers are the sessions that want the lock: by etcd's own package, since
// how it waits is what is measured.
type lockers struct {
	clients  []*clientv3.Client
	sessions []*concurrency.Session

	held     atomic.Bool
	had      atomic.Int64
	failed   atomic.Int64 // and tried again
	mu       sync.Mutex
	released time.Time
	lasted   []time.Duration // from one to the next
	failure  error
}

func openLockers(addr string, n int) (*lockers, error) {
	const clients, ttl = 20, 600
	l := &lockers{sessions: make([]*concurrency.Session, n)}
	for range clients {
		c, err := clientv3.New(clientv3.Config{Endpoints: []string{addr},
			DialTimeout: 20 * time.Second, Logger: zap.NewNop()})
		if err != nil {
			l.close()
			return nil, err
		}
		l.clients = append(l.clients, c)
	}
	var group sync.WaitGroup
	for i, c := range l.clients {
		group.Go(func() {
			for at := i; at < n; at += clients {
				session, err := concurrency.NewSession(c,
					concurrency.WithTTL(ttl))
				if err != nil {
					l.fail(err)
					return
				}
				l.sessions[at] = session
			}
		})
	}
	group.Wait()
	if l.failure != nil {
		l.close()
	}
	return l, l.failure
}

func (l *lockers) close() {
	for _, c := range l.clients {
		_ = c.Close()
	}
}

func (l *lockers) fail(err error) {
	l.mu.Lock()
	if l.failure == nil {
		l.failure = err
	}
	l.mu.Unlock()
}

// once has the lock and gives it back at once.
func (l *lockers) once(ctx context.Context, s *concurrency.Session) error {
	lock := concurrency.NewMutex(s, "lock")
	if err := lock.Lock(ctx); err != nil {
		return err
	}
	if l.held.Swap(true) {
		l.fail(errors.New("two have the lock"))
	}
	l.passed()
	l.had.Add(1)
	l.held.Store(false)
	for lock.Unlock(ctx) != nil && ctx.Err() == nil {
		l.failed.Add(1)
	}
	return nil
}

// passed notes how long it took from the one before.
func (l *lockers) passed() {
	l.mu.Lock()
	if !l.released.IsZero() {
		l.lasted = append(l.lasted, time.Since(l.released))
	}
	l.released = time.Now()
	l.mu.Unlock()
}

// measure says how fast the lock went through the hands of n.
func (l *lockers) measure(ctx context.Context, b *bench, s *server, row string,
	n int, run func(context.Context)) (samples, error) {
	turns := longTurns(s)
	out, err := step(ctx, s, n, func(limited context.Context,
		out *sample) (int, error) {
		run(limited)
		l.mu.Lock()
		defer l.mu.Unlock()
		out.p, out.failed = percentiles(l.lasted), int(l.failed.Load())
		return int(l.had.Load()), l.failure
	})
	b.say("%s: %s%s", s.program, row, longTurns(s).since(turns))
	return samples{row: out}, err
}

func lockQueue(ctx context.Context, b *bench, s *server) (samples, error) {
	l, err := openLockers(s.addr, b.many.waiters)
	if err != nil {
		return nil, err
	}
	defer l.close()
	return l.measure(ctx, b, s, "lock", b.many.waiters,
		func(limited context.Context) {
			var group sync.WaitGroup
			for _, session := range l.sessions {
				group.Go(func() {
					for l.once(limited, session) != nil && limited.Err() == nil {
						l.failed.Add(1)
					}
				})
			}
			group.Wait()
		})
}

// lockCalls is the same by the Lock service, where the server waits: whoever is
// given the lock gives it back at once.
func lockCalls(ctx context.Context, b *bench, s *server) (samples, error) {
	const ttl = 600
	n := b.many.waiters
	conns, err := dialAll(s.addr, watchConns)
	if err != nil {
		return nil, err
	}
	defer closeAll(conns)
	if err = conns[0].all(ctx, pathLeaseGrant, n, func(i int) []byte {
		return appendNumber(appendNumber(nil, 1, ttl), 2, uint64(i+1))
	}); err != nil {
		return nil, err
	}
	var l lockers
	done := make(chan struct{})
	finish := sync.OnceFunc(func() { close(done) })
	// Its key may be in the queue, and nobody would get past it. That etcd
	// doesn't get through is a result; of chorad it is a failure.
	refused := func(err error) {
		if s.program == "chorad" {
			l.fail(err)
		}
		if l.failed.Add(1) == 1 {
			b.say("%s: lock-call: %v", s.program, err)
		}
		finish()
	}
	want := func(i int) {
		c := conns[i%len(conns)]
		var key []byte
		release := &call{path: pathUnlock, onEnd: func(_ *call, err error) {
			if err != nil {
				refused(err)
			} else if int(l.had.Add(1)) == n {
				finish()
			}
		}}
		c.submit(&call{path: pathLock, onMessage: func(answer []byte) {
			inside(answer, func(b []byte) { key = bytes.Clone(b) }, 2)
		}, onEnd: func(_ *call, err error) {
			if err != nil {
				refused(err)
				return
			}
			l.passed()
			c.submit(release, appendBytes(nil, 1, key), true)
		}}, appendNumber(appendBytes(nil, 1, []byte("lock")), 2, uint64(i+1)),
			true)
	}
	return l.measure(ctx, b, s, "lock-call", n, func(limited context.Context) {
		for i := range n {
			want(i)
		}
		for _, c := range conns {
			c.flush()
		}
		select {
		case <-done:
		case <-limited.Done():
		}
	})
}
