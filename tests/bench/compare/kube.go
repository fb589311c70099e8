package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
)

// kubeSizes are of what API servers of Kubernetes keep and do.
type kubeSizes struct {
	objects, updates, lists int
	lasting                 time.Duration // of everything together
}

const (
	kubeObject   = 2048 // bytes
	kubeKinds    = 10
	kubeWatchers = 50
	kubePage     = 500
	// At a time, as by a few API servers.
	kubeUpdaters, kubeListers = 32, 3
	// A second, where everything happens together.
	kubeUpdateRate = 500
	// A node renews its lease, an object, every ten seconds.
	kubeNodes, kubeNodeEvery = 1000, 10 * time.Second
)

func kubeSized(short bool) kubeSizes {
	if short {
		return kubeSizes{objects: 10000, updates: 10000, lists: 20,
			lasting: 5 * time.Second}
	}
	return kubeSizes{objects: 10000, updates: 40000, lists: 40,
		lasting: 20 * time.Second}
}

// kubeWorks are the requests of tests/api/kubeload, each kind by itself and
// then all at a steady pace, so that both programs have the same to do.
func kubeWorks(kube kubeSizes) []work {
	objects := fmt.Sprintf("Kubernetes, %s objects of 2 KB, %d watchers with "+
		"the values before: ", number(float64(kube.objects)), kubeWatchers)
	return []work{{name: "kube", group: "kube", asked: true, run: kubernetes,
		rows: []row{
			{name: "kube-update", title: objects + "guaranteed updates"},
			{name: "kube-list", title: fmt.Sprintf("the same: pages of %d at "+
				"one revision", kubePage)},
			{name: "kube-all", title: fmt.Sprintf("the same: %d updates a "+
				"second, lists, leases and progress requests (latency of the "+
				"updates, CPU of all)", kubeUpdateRate)},
		}}}
}

// apiServer knows the revision each object was last seen at.
type apiServer struct {
	conns      []*conn
	revisions  []atomic.Uint64
	value      []byte
	neverStale bool // see update
}

func kubeKey(i int) []byte {
	return fmt.Appendf(nil, "/registry/kind%d/object-%06d", i%kubeKinds, i)
}

// guardedPut is a transaction that puts an object if it is as it was seen, and
// else reads it.
func guardedPut(key, value []byte, seen uint64) []byte {
	const modified = 2
	compare := appendNumber(appendBytes(appendNumber(nil, 2, modified), 3, key),
		6, seen)
	b := appendBytes(nil, 1, compare)
	b = appendBytes(b, 2, appendBytes(nil, 2, putRequest(nil, key, value)))
	return appendBytes(b, 3, appendBytes(nil, 1, appendBytes(nil, 1, key)))
}

// inside calls f for each submessage that a path of fields leads to.
func inside(b []byte, f func([]byte), path ...protowire.Number) {
	_ = fields(b, func(field protowire.Number, _ uint64, inner []byte) {
		if field != path[0] || inner == nil {
			return
		}
		if len(path) == 1 {
			f(inner)
			return
		}
		inside(inner, f, path[1:]...)
	})
}

// guardedAnswer says whether the object was put, and its revision.
func guardedAnswer(b []byte) (put bool, revision uint64) {
	_ = fields(b, func(field protowire.Number, v uint64, _ []byte) {
		put = put || field == 2 && v != 0
	})
	if put {
		revision, _ = headerRevision(b)
		return put, revision
	}
	inside(b, func(kv []byte) { revision = modRevision(kv) }, 3, 1, 2)
	return put, revision
}

func modRevision(kv []byte) (revision uint64) {
	_ = fields(kv, func(field protowire.Number, v uint64, _ []byte) {
		if field == 3 {
			revision = v
		}
	})
	return revision
}

// update reads and puts object i until nobody was faster. Of ten, one begins
// with an old revision, as an API server does whose cache is behind, unless
// neverStale is set.
func (a *apiServer) update(c *conn, i int, done func(error)) {
	key := kubeKey(i)
	seen := a.revisions[i].Load()
	if !a.neverStale && rand.IntN(10) == 0 {
		seen--
	}
	var try func()
	try = func() {
		put := false
		c.submit(&call{path: pathTxn, onMessage: func(b []byte) {
			put, seen = guardedAnswer(b)
		}, onEnd: func(_ *call, err error) {
			if err == nil && !put {
				try()
				return
			}
			if put {
				a.revisions[i].Store(seen)
			}
			done(err)
		}}, guardedPut(key, a.value, seen), true)
	}
	try()
}

// list reads all objects of a kind, or of all, in pages at the first one's
// revision, and says how long each took.
func (a *apiServer) list(ctx context.Context, c *conn, prefix string) (
	lasted []time.Duration, err error) {
	first, end := []byte(prefix), []byte(prefix)
	end[len(end)-1]++
	for revision, more := uint64(0), true; more; {
		body := appendNumber(appendBytes(appendBytes(nil, 1, first), 2, end), 3,
			kubePage)
		if revision > 0 {
			body = appendNumber(body, 4, revision)
		}
		began := time.Now()
		answer, err := c.unary(ctx, pathRange, body)
		if err != nil {
			return lasted, err
		}
		lasted = append(lasted, time.Since(began))
		if revision == 0 {
			revision, _ = headerRevision(answer)
		}
		more = false
		err = fields(answer, func(field protowire.Number, v uint64, kv []byte) {
			switch field {
			case 2:
				first = append(a.see(kv), 0)
			case 3:
				more = v != 0
			}
		})
		if err != nil {
			return lasted, err
		}
	}
	return lasted, nil
}

// see notes an object's revision and returns its key.
func (a *apiServer) see(kv []byte) (key []byte) {
	inside(kv, func(b []byte) { key = append(key, b...) }, 1)
	var kind, i int
	if n, _ := fmt.Sscanf(string(key), "/registry/kind%d/object-%d", &kind,
		&i); n == 2 && i < len(a.revisions) {
		a.revisions[i].Store(max(a.revisions[i].Load(), modRevision(kv)))
	}
	return key
}

// watch has the watchers, and asks for progress ten times a second, as API
// servers do whose clients wait for a cache.
func (a *apiServer) watch(ctx context.Context, addr string) (*fans, error) {
	f, err := openFans(addr, kubeWatchers)
	if err != nil {
		return nil, err
	}
	err = f.addEach(ctx, kubeWatchers, func(i int) []byte {
		kind := fmt.Sprintf("/registry/kind%d", i%kubeKinds)
		r := appendBytes(appendBytes(nil, 1, []byte(kind+"/")), 2,
			[]byte(kind+"0"))
		return appendBytes(nil, 1, appendNumber(r, 6, 1))
	})
	if err != nil {
		closeAll(f.conns)
		return nil, err
	}
	go func() {
		for ctx.Err() == nil {
			for i, k := range f.streams {
				f.conns[i%len(f.conns)].submit(k, appendBytes(nil, 3, nil), false)
			}
			for _, c := range f.conns {
				c.flush()
			}
			time.Sleep(100 * time.Millisecond)
		}
	}()
	return f, nil
}

func kubernetes(ctx context.Context, b *bench, s *server) (samples, error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	conns, err := dialAll(s.addr, kubeListers+kubeUpdaters/8)
	if err != nil {
		return nil, err
	}
	defer closeAll(conns)
	a := &apiServer{conns: conns, value: value(kubeObject),
		revisions: make([]atomic.Uint64, b.kube.objects)}
	if err = conns[0].all(ctx, pathPut, b.kube.objects, func(i int) []byte {
		return putRequest(nil, kubeKey(i), a.value)
	}); err != nil {
		return nil, err
	}
	if _, err = a.list(ctx, conns[0], "/registry/"); err != nil {
		return nil, err
	}
	f, err := a.watch(ctx, s.addr)
	if err != nil {
		return nil, err
	}
	defer closeAll(f.conns)
	out := samples{}
	for _, one := range []struct {
		name string
		run  func(context.Context, *bench, *server) (sample, error)
	}{{"kube-update", a.updates}, {"kube-list", a.lists},
		{"kube-all", a.together}} {
		turns := longTurns(s)
		if out[one.name], err = one.run(ctx, b, s); err != nil {
			return out, fmt.Errorf("%s: %w", one.name, err)
		}
		b.say("%s: %s%s", s.program, one.name, longTurns(s).since(turns))
	}
	select {
	case err = <-f.failure:
	default:
	}
	if err == nil && f.events.Load() == 0 {
		err = errors.New("no event has come")
	}
	return out, err
}

// timings gather latencies from several goroutines.
type timings struct {
	mu     sync.Mutex
	lasted []time.Duration
	failed int
}

func (t *timings) add(err error, lasted ...time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lasted = append(t.lasted, lasted...)
	if err != nil {
		t.failed++
	}
}

// put says how many were answered.
func (t *timings) put(out *sample) int {
	t.mu.Lock()
	defer t.mu.Unlock()
	out.p, out.failed = percentiles(t.lasted), t.failed
	return len(t.lasted)
}

// updates makes as many as it can.
func (a *apiServer) updates(ctx context.Context, b *bench, s *server) (sample,
	error) {
	n := b.kube.updates
	return step(ctx, s, n, func(limited context.Context, out *sample) (int,
		error) {
		var t timings
		var left sync.WaitGroup
		var begun atomic.Int64
		var more func(c *conn)
		more = func(c *conn) {
			if int(begun.Add(1)) > n || limited.Err() != nil {
				left.Done()
				return
			}
			sent := time.Now()
			a.update(c, rand.IntN(b.kube.objects), func(err error) {
				t.add(err, time.Since(sent))
				more(c)
			})
		}
		left.Add(kubeUpdaters)
		for i := range kubeUpdaters {
			c := a.conns[i%len(a.conns)]
			more(c)
			c.flush()
		}
		left.Wait()
		return t.put(out), nil
	})
}

func (a *apiServer) lists(ctx context.Context, b *bench, s *server) (sample,
	error) {
	pages := b.kube.lists * (b.kube.objects / kubePage)
	return step(ctx, s, pages, func(limited context.Context, out *sample) (int,
		error) {
		var t timings
		var group sync.WaitGroup
		var begun atomic.Int64
		for i := range kubeListers {
			group.Go(func() {
				for int(begun.Add(1)) <= b.kube.lists && limited.Err() == nil {
					lasted, err := a.list(limited, a.conns[i], "/registry/")
					if limited.Err() != nil {
						err = nil
					}
					t.add(err, lasted...)
				}
			})
		}
		group.Wait()
		return t.put(out), nil
	})
}

// every calls f at a steady pace until the context ends.
func every(ctx context.Context, group *sync.WaitGroup, pace time.Duration,
	f func(i int)) {
	group.Go(func() {
		began := time.Now()
		for i := 0; ctx.Err() == nil; i++ {
			pause(time.Until(began.Add(time.Duration(i) * pace)))
			f(i)
		}
	})
}

// together has all of it at a pace that both programs keep.
func (a *apiServer) together(ctx context.Context, b *bench, s *server) (sample,
	error) {
	n := kubeUpdateRate * int(b.kube.lasting/time.Second)
	return step(ctx, s, n/2, func(ctx context.Context, out *sample) (int,
		error) {
		var t, others timings
		var group, pending sync.WaitGroup
		limited, cancel := context.WithTimeout(ctx, b.kube.lasting)
		defer cancel()
		began := time.Now()
		every(limited, &group, time.Second/kubeUpdateRate, func(i int) {
			due := began.Add(time.Duration(i) * time.Second / kubeUpdateRate)
			c := a.conns[i%len(a.conns)]
			pending.Add(1)
			a.update(c, rand.IntN(b.kube.objects), func(err error) {
				t.add(err, time.Since(due))
				pending.Done()
			})
			c.flush()
		})
		every(limited, &group, kubeNodeEvery/kubeNodes, func(i int) {
			_, err := a.conns[1].unary(ctx, pathPut, putRequest(nil,
				fmt.Appendf(nil, "/registry/leases/node-%04d", i%kubeNodes),
				a.value[:300]))
			others.add(err)
		})
		every(limited, &group, 500*time.Millisecond, func(i int) {
			kind := fmt.Sprintf("/registry/kind%d/", i%kubeKinds)
			_, err := a.list(ctx, a.conns[2], kind)
			others.add(err)
		})
		every(limited, &group, time.Second, func(i int) {
			others.add(a.events(ctx, i))
		})
		group.Wait()
		pending.Wait()
		done := t.put(out)
		out.failed += others.failed
		return done, nil
	})
}

// events are objects that go by themselves, with a lease of ten seconds.
func (a *apiServer) events(ctx context.Context, i int) error {
	lease := uint64(time.Now().UnixNano())
	_, err := a.conns[3].unary(ctx, pathLeaseGrant,
		appendNumber(appendNumber(nil, 1, 10), 2, lease))
	if err != nil {
		return err
	}
	return a.conns[3].all(ctx, pathPut, 20, func(n int) []byte {
		return appendNumber(putRequest(nil, fmt.Appendf(nil,
			"/registry/events/%d-%d", i, n), a.value), 3, lease)
	})
}
