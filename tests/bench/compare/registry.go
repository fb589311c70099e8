package main

// Measures a service registry on three members. Each agent has a lease and five keys
// under the prefix of its service, and each service has one watcher. In each of two
// phases, 1 % of the agents stop renewing. The second phase also kills the leader.

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"time"
)

const (
	agentKeys      = 5
	agentValue     = 100
	agentsPerBatch = 1000 // registered together
	registryConns  = 99
	renewalTick    = 100 * time.Millisecond
	reconnectDelay = 500 * time.Millisecond // clientv3's retryConnWait
)

// An agent's lease ID is its index plus 1. Its expiry counts from `sent`, so a delay
// includes the latency of the last renewal.
type agent struct {
	due           time.Time // of the next renewal; zero before the grant
	sent          time.Time // of the latest grant or renewal
	deleted       time.Time // when the watcher received the latest delete event
	deletes       int
	pending       bool // a renewal has no response yet
	stopped, lost bool
}

type registry struct {
	ttl time.Duration

	mu        sync.Mutex
	agents    []agent
	revisions []uint64 // of the latest event of each service
	failure   error    // of a watcher
}

func registryWork(o overloadOptions) work {
	ttl := 30 * time.Second
	if o.short {
		o.size, ttl = o.size/10, 3*time.Second
	}
	agents, services := max(o.scaled(100000), 100), o.scaled(1000)
	w := work{name: "registry", members: 3, figures: []figure{
		{"register", fmt.Sprintf("register %s agents with a %v lease and five keys each, and %s watchers, on %d connections",
			amount(agents), ttl, amount(services), registryConns), ""}}}
	for phase, title := range []string{"no fault", "leader killed"} {
		add := func(name, what, target string) {
			w.figures = append(w.figures, figure{fmt.Sprint(name, phase), title + ": " + what, target})
		}
		add("cpu", "CPU of the "+[]string{"three", "two remaining"}[phase]+" members", "")
		add("memory", "peak anonymous memory of the largest member", "")
		add("lost", "live leases lost", "0")
		add("events", "stopped agents with exactly five delete events", "all")
		add("delay", "from expiry to the delete events: p99; maximum", []string{"at most 1 s", ""}[phase])
	}
	return withFigures(w, 10*time.Minute+20*ttl, func(ctx context.Context, c column, s *server) error {
		r := &registry{ttl: ttl, agents: make([]agent, agents), revisions: make([]uint64, services)}
		return r.measure(ctx, c, s)
	})
}

func servicePrefix(service int) []byte { return fmt.Appendf(nil, "/services/%05d/", service) }

func (r *registry) measure(ctx context.Context, c column, s *server) error {
	var clients sync.WaitGroup
	defer clients.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	members := s.members()
	for client := range registryConns {
		clients.Go(func() {
			// After a failure, the client continues with the next member.
			for try := client; ctx.Err() == nil; try++ {
				if conn, err := dialSized(members[try%len(members)].addr, 16<<10, 4<<10); err == nil {
					r.serve(ctx, conn, client)
					_ = sleepUntil(ctx, time.Now().Add(reconnectDelay))
				} else {
					time.Sleep(10 * time.Millisecond)
				}
			}
		})
	}
	began := time.Now()
	if err := r.register(ctx, s); err != nil {
		return fmt.Errorf("cannot register the agents: %w", err)
	}
	c.set("register", "%.1f s", time.Since(began).Seconds())
	err := sleepUntil(ctx, time.Now().Add(r.ttl/3))
	for phase := 0; phase < 2 && err == nil; phase++ {
		err = r.phase(ctx, c, s, phase)
	}
	return err
}

func (r *registry) register(ctx context.Context, s *server) error {
	conns, err := dialMembers(s, 6)
	if err != nil {
		return err
	}
	defer closeAll(conns)
	v := value(agentValue)
	for first := 0; first < len(r.agents) && err == nil; first += agentsPerBatch {
		n, sent := min(agentsPerBatch, len(r.agents)-first), time.Now()
		if _, err = floodOn(ctx, conns, n, 64, pathLeaseGrant, func(i int) []byte {
			return appendNumber(appendNumber(nil, 1, uint64(r.ttl.Seconds())), 2, uint64(first+i+1))
		}); err != nil {
			break
		}
		r.mu.Lock()
		for i, now := first, time.Now(); i < first+n; i++ {
			r.agents[i] = agent{sent: sent, due: now.Add(rand.N(r.ttl / 3))}
		}
		r.mu.Unlock()
		_, err = floodOn(ctx, conns, n, 32, pathTxn, func(i int) (body []byte) {
			for k := range agentKeys {
				// The quotient spreads the agents that stop together over all services.
				service := (first + i + (first+i)/len(r.revisions)) % len(r.revisions)
				name := fmt.Appendf(servicePrefix(service), "%d/%09d", k, first+i)
				put := appendNumber(putRequest(nil, name, v), 3, uint64(first+i+1))
				body = appendBytes(body, 2, appendBytes(nil, 2, put))
			}
			return body
		})
	}
	return err
}

// serve runs one client's share of the watchers and renewals until a stream fails. Like
// clientv3, it resumes each watcher after its latest event and repeats unanswered renewals.
func (r *registry) serve(ctx context.Context, conn *conn, client int) {
	defer conn.close()
	ctx, fail := context.WithCancel(ctx)
	defer fail()
	onEnd := func(*call, error) { fail() }
	watch := &call{path: pathWatch, onMessage: r.onEvents, onEnd: onEnd}
	for service := client; service < len(r.revisions); service += registryConns {
		first, end := servicePrefix(service), servicePrefix(service)
		end[len(end)-1]++
		r.mu.Lock()
		request := appendNumber(appendBytes(appendBytes(nil, 1, first), 2, end), 3, r.revisions[service]+1)
		r.mu.Unlock()
		conn.submit(watch, appendBytes(nil, 1, appendNumber(request, 7, uint64(service+1))), false)
	}
	keepAlive := &call{path: pathLeaseKeepAlive, onMessage: r.onRenewal, onEnd: onEnd}
	for resend := true; ctx.Err() == nil; resend = false {
		var leases []uint64
		r.mu.Lock()
		for i, now := client, time.Now(); i < len(r.agents); i += registryConns {
			a := &r.agents[i]
			if !a.due.IsZero() && a.due.Before(now) && !a.stopped && !a.lost && (resend || !a.pending) {
				a.sent, a.pending, leases = now, true, append(leases, uint64(i+1))
			}
		}
		r.mu.Unlock()
		for _, id := range leases {
			conn.submit(keepAlive, appendNumber(nil, 1, id), false)
		}
		conn.flush()
		_ = sleepUntil(ctx, time.Now().Add(renewalTick/2+rand.N(renewalTick)))
	}
}

func (r *registry) onRenewal(response []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	a := &r.agents[numberField(response, 2)-1]
	a.due, a.pending = time.Now().Add(r.ttl/3), false
	a.lost = a.lost || !isAlive(response)
}

func (r *registry) onEvents(response []byte) {
	const deleteEvent = 1
	now := time.Now()
	_, _, err := watchResponse(response)
	r.mu.Lock()
	defer r.mu.Unlock()
	if err != nil {
		r.failure = err
	}
	service := numberField(response, 2) - 1
	inside(response, func(event []byte) {
		inside(event, func(kv []byte) { r.revisions[service] = modRevision(kv) }, 2)
		if numberField(event, 1) != deleteEvent {
			return
		}
		inside(event, func(name []byte) {
			i, _ := strconv.Atoi(string(name[len(name)-9:]))
			a := &r.agents[i]
			a.deleted, a.deletes = now, a.deletes+1
			a.lost = a.lost || !a.stopped || now.Before(a.sent.Add(r.ttl))
		}, 2, 1)
	}, 11)
}

// A registryTally counts lost leases since the start, and the rest for one phase.
type registryTally struct {
	stopped, exact, lost, live int
	delays                     []time.Duration
}

func (r *registry) tally(phase int) (t registryTally, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i, a := range r.agents {
		switch {
		case a.lost:
			t.lost++
		case !a.stopped:
			t.live++
		case i%100 == phase:
			t.stopped++
			if a.deletes >= agentKeys {
				t.delays = append(t.delays, a.deleted.Sub(a.sent.Add(r.ttl)))
			}
			if a.deletes == agentKeys {
				t.exact++
			}
		}
	}
	return t, r.failure
}

// phase stops agents, whose leases then expire during the last third of one TTL. Phase 1
// kills the leader in the middle of those expiries.
func (r *registry) phase(ctx context.Context, c column, s *server, phase int) error {
	r.mu.Lock()
	for i := phase; i < len(r.agents); i += 100 {
		r.agents[i].stopped = true
	}
	r.mu.Unlock()
	members := s.members()
	if phase == 1 {
		err := sleepUntil(ctx, time.Now().Add(r.ttl*5/6))
		leader, err2 := leaderOf(ctx, s)
		if err = errors.Join(err, err2); err != nil {
			return err
		}
		leader.kill()
		members = leader.others
	}
	// A live lease that is no longer renewed needs one TTL to expire. After an election,
	// etcd also spreads the expiries of many leases over minutes.
	cores, began := countCores(pidsOf(members)...), time.Now()
	var t registryTally
	var used, largest float64
	var err error
	for time.Since(began) < r.ttl*4/3 || len(t.delays) < t.stopped && time.Since(began) < 8*r.ttl {
		counts := time.Since(began) < r.ttl*4/3 // the same period for both programs
		if err = sleepUntil(ctx, time.Now().Add(500*time.Millisecond)); err == nil {
			t, err = r.tally(phase)
		}
		if err == nil && counts {
			used, err = cores()
		}
		for _, m := range members {
			bytes, err2 := m.memory()
			largest, err = max(largest, bytes), errors.Join(err, err2)
		}
		if err != nil {
			return err
		}
	}
	countOnly := appendNumber(fromKey([]byte{0}, 0), 9, 1)
	reply, err := members[0].request(ctx, pathRange, countOnly)
	if err != nil {
		return err
	}
	name := func(figure string) string { return fmt.Sprint(figure, phase) }
	c.set(name("cpu"), "%.2f cores", used)
	c.set(name("memory"), "%s MB", number(largest/1e6))
	// The number of keys reveals a loss that no watcher or renewal has reported yet.
	lost := t.lost + max(0, t.live-int(numberField(reply, 4))/agentKeys)
	c.check(name("lost"), lost == 0, "%d", lost)
	c.check(name("events"), t.exact == t.stopped, "%s of %s", amount(t.exact), amount(t.stopped))
	if p := percentiles(t.delays); len(t.delays) > 0 {
		worst := t.delays[len(t.delays)-1]
		c.check(name("delay"), worst <= time.Second && len(t.delays) == t.stopped,
			"%.2f s; %.2f s", p[2]/1000, worst.Seconds())
	}
	return nil
}
