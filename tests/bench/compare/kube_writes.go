package main

// Measures Kubernetes' write path on three members: conditional updates at a fixed rate,
// one watcher with prev_kv at a follower, and periodic compactions.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

const (
	writesValue       = 500
	writesConns       = 6
	writesInFlight    = 2000
	writesCompactions = 10
)

type kubeWrites struct {
	keys, rate int
	length     time.Duration
}

func kubeWritesWork(o overloadOptions) work {
	length := 10 * time.Minute
	if o.short {
		length = 10 * time.Second
	}
	k := kubeWrites{o.scaled(130000), o.scaled(13000), cmp.Or(o.duration, length)}
	w := work{name: "kube-writes", members: 3, figures: []figure{
		{"rate", fmt.Sprintf("%s conditional updates/s on %s keys of 500 B for %v: achieved rate",
			amount(k.rate), amount(k.keys), k.length), "99 % of the offered rate"},
		{"update", "from the scheduled send time: p99; maximum", ""},
		{"cpu", "CPU of the three members; per update", ""},
		{"generator", "CPU of the load generator", ""},
		{"events", "events that the watcher received in order and with `prev_kv`", "all"},
		{"lag", "from an update's response to its event: p99; maximum", ""},
		{"compaction", fmt.Sprintf("a compaction every %v: the first; the slowest other", k.length/writesCompactions), ""},
		{"size", "database size after the first, middle and last compaction", levelTarget},
	}}
	return withFigures(w, k.length+10*time.Minute, k.measure)
}

// A revisionLog holds the times of each update's response and event, indexed by revision.
// Each update creates exactly one revision. A time of 0 means that none has arrived.
type revisionLog struct {
	began               time.Time
	first               uint64
	responses, arrivals []time.Duration
	events              atomic.Int64
}

// watch counts events until one is out of order or has no prev_kv.
func (l *revisionLog) watch(ctx context.Context, addr string) (*fans, error) {
	f, err := openFans(addr, 1)
	if err != nil {
		return nil, err
	}
	f.streams[0].onMessage = func(b []byte) {
		now := time.Since(l.began)
		inside(b, func(event []byte) {
			var revision uint64
			hasPrevious, n := false, l.events.Load()
			inside(event, func(kv []byte) { revision = modRevision(kv) }, 2)
			inside(event, func(kv []byte) { hasPrevious = len(kv) > writesValue }, 3)
			if revision != l.first+uint64(n) || !hasPrevious || n == int64(len(l.arrivals)) {
				f.fail(fmt.Errorf("expected revision %d, received %d (prev_kv: %v)",
					l.first+uint64(n), revision, hasPrevious))
				return
			}
			l.arrivals[n] = now
			l.events.Add(1)
		}, 11)
		f.message(b)
	}
	prefix := appendBytes(appendBytes(nil, 1, []byte("/registry/")), 2, []byte("/registry0"))
	request := appendBytes(nil, 1, appendNumber(appendNumber(prefix, 3, l.first), 6, 1))
	if err = f.addEach(ctx, 1, func(int) []byte { return request }); err != nil {
		closeAll(f.conns)
	}
	return f, err
}

// offer sends the updates of each millisecond in one write, to save CPU. An update that
// waits for a slot is late, and one that is not sent within the run's length is omitted.
func (k kubeWrites) offer(ctx context.Context, a *apiServer, l *revisionLog) *timings {
	out := &timings{lasted: make([]time.Duration, 0, len(l.responses))}
	slots := make(chan struct{}, min(writesInFlight, k.keys))
	sent, began := 0, time.Now()
	for ms := 0; sent < len(l.responses) && time.Since(began) < k.length && ctx.Err() == nil; ms++ {
		due, c := began.Add(time.Duration(ms)*time.Millisecond), a.conns[ms%len(a.conns)]
		pause(time.Until(due))
		for ; sent < min(len(l.responses), (ms+1)*k.rate/1000); sent++ {
			if len(slots) == cap(slots) {
				c.flush()
			}
			slots <- struct{}{}
			i := sent % k.keys
			a.update(c, i, func(err error) {
				if at := a.revisions[i].Load() - l.first; err == nil && at < uint64(len(l.responses)) {
					l.responses[at] = time.Since(l.began)
				}
				out.add(err, time.Since(due))
				<-slots
			})
		}
		c.flush()
	}
	for range cap(slots) {
		slots <- struct{}{}
	}
	return out
}

func (k kubeWrites) measure(ctx context.Context, c column, s *server) error {
	leader, err := leaderOf(ctx, s)
	if err != nil {
		return err
	}
	a := &apiServer{revisions: make([]atomic.Uint64, k.keys), value: value(writesValue), neverStale: true}
	if a.conns, err = dialMembers(s, writesConns); err != nil {
		return err
	}
	defer closeAll(a.conns)
	if _, err = floodOn(ctx, a.conns, k.keys, 64, pathTxn, func(i int) []byte {
		return guardedPut(kubeKey(i), a.value, 0)
	}); err == nil {
		_, err = a.list(ctx, a.conns[0], "/registry/")
	}
	loaded, err2 := currentRevision(ctx, leader)
	if err = errors.Join(err, err2, calmAll(ctx, s.members())); err != nil {
		return fmt.Errorf("cannot load the keys: %w", err)
	}
	total := int(float64(k.rate) * k.length.Seconds())
	l := &revisionLog{began: time.Now(), first: loaded + 1,
		responses: make([]time.Duration, total), arrivals: make([]time.Duration, total)}
	f, err := l.watch(ctx, leader.others[0].addr)
	if err != nil {
		return fmt.Errorf("cannot create the watcher: %w", err)
	}
	defer closeAll(f.conns)

	var done compactions
	var compactErr error
	var compactor sync.WaitGroup
	compactor.Go(func() { done, compactErr = compactPeriodically(ctx, c, leader, k.length, writesCompactions) })
	cores, ownCores, began := countCores(pidsOf(s.members())...), countCores(os.Getpid()), time.Now()
	updates := k.offer(ctx, a, l)
	rate := float64(len(updates.lasted)-updates.failed) / time.Since(began).Seconds()
	if used, err := cores(); err == nil && rate > 0 {
		c.set("cpu", "%.2f cores; %.0f us", used, used/rate*1e6)
	}
	if used, err := ownCores(); err == nil {
		c.set("generator", "%.2f cores", used)
	}
	keptUp := rate >= 0.99*float64(k.rate)
	c.check("rate", keptUp, "%.0f/s", rate)
	last, err := currentRevision(ctx, leader)
	if err == nil {
		err = l.record(ctx, c, f, int64(last-loaded))
	}
	c.latency("update", math.Inf(1), updates.lasted, updates.failed)
	if !keptUp {
		// The backlog grows with the length of the run.
		c.set("update", "saturated; %d of %s failed", updates.failed, amount(len(updates.lasted)))
	}
	compactor.Wait()
	done.record(c, writesCompactions, func(all []float64) []float64 {
		return []float64{all[0], all[len(all)/2], all[len(all)-1]}
	})
	return errors.Join(compactErr, err)
}

// record waits for the remaining events and sets the watcher's figures.
func (l *revisionLog) record(ctx context.Context, c column, f *fans, revisions int64) error {
	err := f.wait(ctx, "events", &l.events, revisions)
	if err == nil && len(f.failure) > 0 {
		err = <-f.failure
	}
	events := l.events.Load()
	c.check("events", err == nil, "%s of %s", amount(int(events)), amount(int(revisions)))
	var lags []time.Duration
	for i, arrival := range l.arrivals[:events] {
		if l.responses[i] > 0 {
			lags = append(lags, max(0, arrival-l.responses[i]))
		}
	}
	if p := percentiles(lags); len(lags) > 0 {
		c.set("lag", "%.1f ms; %.1f ms", p[2], lags[len(lags)-1].Seconds()*1000)
	}
	if err != nil {
		err = fmt.Errorf("watcher: %w", err)
	}
	return err
}

func pidsOf(members []*server) (pids []int) {
	for _, m := range members {
		pids = append(pids, m.cmd.Process.Pid)
	}
	return pids
}

// countCores returns a function that returns the average number of cores that the
// processes have used since this call.
func countCores(pids ...int) func() (float64, error) {
	sum := func() (total time.Duration, err error) {
		for _, pid := range pids {
			used, err2 := processCPU(pid)
			total, err = total+used, errors.Join(err, err2)
		}
		return total, err
	}
	began := time.Now()
	before, err := sum()
	return func() (float64, error) {
		after, err2 := sum()
		return (after - before).Seconds() / time.Since(began).Seconds(), errors.Join(err, err2)
	}
}
