package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
)

// manySizes are how many of each kind come together.
type manySizes struct {
	clients, watchers, leases, waiters int
	streams                            int // that watchers or leases share
}

const (
	clientRate = 2000 // calls a second of all clients together
	// At most for a step, which then says how far it has come.
	stepLimit = 50 * time.Second
)

func manySized(short bool) manySizes {
	if short {
		return manySizes{clients: 2000, watchers: 100000, leases: 10000,
			waiters: 500, streams: 1000}
	}
	return manySizes{clients: 10000, watchers: 1000000, leases: 100000,
		waiters: 5000, streams: 1000}
}

// manyWorks are crowds: what a server needs for each of very many, and whether
// they hold up each other.
func manyWorks(many manySizes) []work {
	clients := amount(many.clients) + " connections that put and get now and " +
		"then, " + amount(clientRate) + " calls a second in all"
	watchers := amount(many.watchers) + " watchers of a range each on " +
		amount(many.streams) + " streams: "
	renewals := amount(many.leases) + " leases kept alive by " +
		amount(many.streams) + " streams"
	crowd := func(name string, run func(context.Context, *bench, *server) (
		samples, error), rows ...row) work {
		return work{name: name, group: "many", asked: true, run: run, rows: rows}
	}
	follower := crowd("leases-f-3", renewals3, row{name: "leases-f-3",
		title: "three members, at a follower: " + renewals,
		aims:  []aim{rateAtLeast(3)}})
	follower.members = 3
	return []work{
		crowd("clients", manyClients, row{name: "clients", title: clients},
			row{name: "client", title: "memory of each of them", unit: "B"}),
		crowd("watchers", manyRanges,
			row{name: "watcher-new", title: watchers + "created"},
			row{name: "watcher-each", title: watchers + "memory of each",
				unit: "B", aims: []aim{{of: "value", alone: 400}}},
			row{name: "watcher-all", title: watchers + "events that go to all",
				aims: []aim{rateAtLeast(3)}},
			row{name: "watcher-one", title: watchers + "a put and its event, " +
				"which goes to one"}),
		crowd("leases", renewals1, row{name: "leases", title: renewals,
			aims: []aim{rateAtLeast(3)}}),
		follower,
		crowd("lock", lockQueue, row{name: "lock", title: "a lock that " +
			amount(many.waiters) + " clients want at once, by etcd's " +
			"`concurrency` (latency from one to the next)"}),
		crowd("lock-call", lockCalls, row{name: "lock-call", title: "the same " +
			"by the Lock service"}),
	}
}

// raiseFiles lets this program and the servers open as many files as it may.
func raiseFiles() {
	limit := syscall.Rlimit{Cur: 1 << 16, Max: 1 << 16}
	if syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit) == nil {
		return
	}
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) == nil {
		limit.Cur = limit.Max
		_ = syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit)
	}
}

// fileLimit returns the limit of open files, which the servers inherit, or 0 if it is unknown.
func fileLimit() int {
	var limit syscall.Rlimit
	_ = syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit)
	return int(limit.Cur)
}

// enoughFiles says what is missing for that many connections.
func enoughFiles(conns int) error {
	const others = 1000 // of a server
	if need, limit := conns+others, fileLimit(); limit < need {
		return fmt.Errorf("%d connections need %d open files, and %d are "+
			"allowed: raise `ulimit -n`, or run this as root", conns, need, limit)
	}
	return nil
}

// step has f make up to n requests, for a limited time, and says what became of
// them; f returns how many there were.
func step(ctx context.Context, s *server, n int,
	f func(context.Context, *sample) (int, error)) (out sample, err error) {
	limited, cancel := context.WithTimeout(ctx, stepLimit)
	defer cancel()
	before, err := s.cpu()
	if err != nil {
		return out, err
	}
	began := time.Now()
	done, err := f(limited, &out)
	took := time.Since(began).Seconds()
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		err = nil
	}
	time.Sleep(settle)
	after, err2 := s.cpu()
	out.rate = float64(done) / took
	out.cpu = float64((after - before).Microseconds()) / float64(max(done, 1))
	if done < n {
		out.short = fmt.Sprintf("%d of %s in %.0f s", done, number(float64(n)),
			took)
	}
	return out, errors.Join(err, err2, ctx.Err())
}

// ---- clients ----

// openClients connects, and has each connection put once.
func openClients(ctx context.Context, addr string, n int) ([]*conn, error) {
	const atOnce = 50
	conns := make([]*conn, n)
	var failure error
	var once sync.Once
	var group sync.WaitGroup
	for worker := range atOnce {
		group.Go(func() {
			for i := worker; i < n; i += atOnce {
				c, err := dialSized(addr, 4<<10, 1<<10)
				if err == nil {
					conns[i] = c
					_, err = c.unary(ctx, pathPut, putRequest(nil, key(i),
						value(valueSize)))
				}
				if err != nil {
					once.Do(func() {
						failure = fmt.Errorf("connection %d: %w", i, err)
					})
					return
				}
			}
		})
	}
	group.Wait()
	if failure != nil {
		closeAll(slices.DeleteFunc(conns, func(c *conn) bool {
			return c == nil
		}))
	}
	return conns, failure
}

func manyClients(ctx context.Context, b *bench, s *server) (samples, error) {
	const warm = 100
	if err := enoughFiles(b.many.clients + warm); err != nil {
		return nil, err
	}
	first, err := openClients(ctx, s.addr, warm)
	if err != nil {
		return nil, err
	}
	defer closeAll(first)
	before, err := s.memory()
	if err != nil {
		return nil, err
	}
	conns, err := openClients(ctx, s.addr, b.many.clients)
	if err != nil {
		return nil, err
	}
	v := value(valueSize)
	var after float64
	out, err := measured(s, clientRate*int(b.steadyFor/time.Second),
		func() (sample, error) {
			calls := startOn(conns, clientRate, func(i int) (string, []byte) {
				// Each connection puts and gets by turns.
				k := key(i % len(conns))
				if (i+i/len(conns))%2 == 0 {
					return pathPut, putRequest(nil, k, v)
				}
				return pathRange, rangeRequest(k, false)
			})
			time.Sleep(b.steadyFor)
			lasted, failed := calls.take()
			memory, err := s.memory()
			after = memory
			if err2 := calls.finish(); err == nil {
				err = err2
			}
			return sample{rate: float64(len(lasted)-failed) /
				b.steadyFor.Seconds(), p: percentiles(lasted),
				failed: failed}, err
		})
	return samples{"clients": out, "client": {
		value: (after - before) / float64(b.many.clients)}}, err
}

// ---- watchers ----

// manyKey is where the i-th watcher's range begins; all end together, so that
// one key is in all of them, and the first one's in no other.
func manyKey(i int) []byte { return fmt.Appendf(nil, "many/%07d", i) }

func manyRanges(ctx context.Context, b *bench, s *server) (samples, error) {
	f, err := openFans(s.addr, b.many.streams)
	if err != nil {
		return nil, err
	}
	defer closeAll(f.conns)
	if err := f.add(ctx, []byte("quiet"), b.many.streams); err != nil {
		return nil, err
	}
	f.created.Store(0)
	before, err := s.memory()
	if err != nil {
		return nil, err
	}
	turns := longTurns(s)
	created, err := createRanges(ctx, b, s, f)
	if err != nil {
		return nil, err
	}
	// Those that were under way at the end, too.
	time.Sleep(time.Second)
	n := int(f.created.Load())
	after, err := s.memory()
	if err != nil {
		return nil, err
	}
	b.say("%s: creations%s", s.program, longTurns(s).since(turns))
	out := samples{"watcher-new": created, "watcher-each": {
		value: (after - before) / float64(n), short: created.short}}
	c, err := dial(s.addr)
	if err != nil {
		return out, err
	}
	defer c.close()
	turns = longTurns(s)
	if out["watcher-one"], err = eventToOne(ctx, b, s, f, c); err != nil {
		return out, err
	}
	b.say("%s: events to one%s", s.program, longTurns(s).since(turns))
	turns = longTurns(s)
	out["watcher-all"], err = eventsToAll(ctx, s, f, c, n)
	b.say("%s: events to all%s", s.program, longTurns(s).since(turns))
	return out, err
}

func createRanges(ctx context.Context, b *bench, s *server, f *fans) (sample,
	error) {
	n, end := b.many.watchers, []byte("many0")
	return step(ctx, s, n, func(limited context.Context, _ *sample) (int,
		error) {
		err := f.addEach(limited, n, func(left int) []byte {
			return appendBytes(nil, 1, appendBytes(appendBytes(nil, 1,
				manyKey(n-left)), 2, end))
		})
		return int(f.created.Load()), err
	})
}

func eventToOne(ctx context.Context, b *bench, s *server, f *fans,
	c *conn) (sample, error) {
	puts := b.lonePuts / 2
	body := putRequest(nil, manyKey(0), value(valueSize))
	return measured(s, puts, func() (sample, error) {
		var lasted []time.Duration
		began := time.Now()
		for range puts {
			select {
			case <-f.heard:
			default:
			}
			sent := time.Now()
			if _, err := c.unary(ctx, pathPut, body); err != nil {
				return sample{}, err
			}
			select {
			case <-f.heard:
			case err := <-f.failure:
				return sample{}, err
			case <-time.After(stepLimit):
				return sample{}, errors.New("no event comes")
			}
			lasted = append(lasted, time.Since(sent))
		}
		return sample{rate: float64(puts) / time.Since(began).Seconds(),
			p: percentiles(lasted)}, nil
	})
}

func eventsToAll(ctx context.Context, s *server, f *fans, c *conn,
	watchers int) (sample, error) {
	const puts = 3
	body := putRequest(nil, []byte("many/all"), value(valueSize))
	f.events.Store(0)
	return step(ctx, s, puts*watchers, func(limited context.Context,
		out *sample) (int, error) {
		var err error
		for i := 0; i < puts && err == nil; i++ {
			// One that isn't answered in time may bring events all the same.
			if _, err := c.unary(limited, pathPut, body); err != nil {
				out.failed++
			}
			err = f.wait(limited, "events", &f.events, int64((i+1)*watchers))
		}
		return int(f.events.Load()), err
	})
}

// ---- leases ----

func renewals1(ctx context.Context, b *bench, s *server) (samples, error) {
	out, err := renew(ctx, b, s, s.addr)
	return samples{"leases": out}, err
}

func renewals3(ctx context.Context, b *bench, s *server) (samples, error) {
	leader, err := leaderOf(ctx, s)
	if err != nil {
		return nil, err
	}
	out, err := renew(ctx, b, s, leader.others[0].addr)
	return samples{"leases-f-3": out}, err
}

// renew has each stream renew its leases one after the other, again and again.
func renew(ctx context.Context, b *bench, s *server, addr string) (sample,
	error) {
	const ttl = 600
	conns, err := dialAll(addr, watchConns)
	if err != nil {
		return sample{}, err
	}
	defer closeAll(conns)
	err = conns[0].all(ctx, pathLeaseGrant, b.many.leases, func(i int) []byte {
		return appendNumber(appendNumber(nil, 1, ttl), 2, uint64(i+1))
	})
	if err != nil {
		return sample{}, err
	}
	var renewed, gone atomic.Int64
	streams := b.many.streams
	start := func(i int) {
		c, id := conns[i%len(conns)], i+1
		k := &call{path: pathLeaseKeepAlive, onEnd: func(*call, error) {}}
		next := func() {
			c.submit(k, appendNumber(nil, 1, uint64(id)), false)
			if id += streams; id > b.many.leases {
				id = i + 1
			}
		}
		k.onMessage = func(answer []byte) {
			renewed.Add(1)
			if !isAlive(answer) {
				gone.Add(1)
			}
			next()
		}
		next()
	}
	for i := range streams {
		start(i)
	}
	for _, c := range conns {
		c.flush()
	}
	time.Sleep(time.Second)
	before, err := s.cpu()
	if err != nil {
		return sample{}, err
	}
	turns := longTurns(s)
	first, began := renewed.Load(), time.Now()
	time.Sleep(b.steadyFor)
	n, took := float64(renewed.Load()-first), time.Since(began)
	after, err := s.cpu()
	b.say("%s: renewals%s", s.program, longTurns(s).since(turns))
	if err == nil && n == 0 {
		err = errors.New("no lease is renewed")
	}
	return sample{rate: n / took.Seconds(), failed: int(gone.Load()),
		cpu: float64((after - before).Microseconds()) / n}, err
}

// isAlive says whether a renewed lease was there: it has time left.
func isAlive(answer []byte) (alive bool) {
	_ = fields(answer, func(field protowire.Number, v uint64, _ []byte) {
		alive = alive || field == 3 && v > 0
	})
	return alive
}
