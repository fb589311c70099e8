package main

// Measures what a half-broken member does to a Go client that has all three endpoints.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

const (
	degradedRate     = 100 // requests per second, half of them puts
	degradedOnset    = 5 * degradedRate
	degradedRequests = 1000 // after those of the onset
	degradedWatchers = 6
	degradedTimeout  = 5 * time.Second  // as in etcdctl
	degradedSilence  = 30 * time.Second // from the fault until silent watchers are counted
	hangs            = time.Hour
)

// A degradation is one row of the table. It returns its cell.
type degradation struct {
	name, title, target string
	measure             func(ctx context.Context, leader *server) (string, error)
}

// A fault lasts until ctx is done.
type fault func(ctx context.Context, victim, leader *server) error

func slowDisk(delay time.Duration) fault {
	return func(ctx context.Context, victim, _ *server) error {
		return victim.delaySyncs(ctx, delay)
	}
}

func allDisksSlow(ctx context.Context, victim, _ *server) (err error) {
	for _, m := range victim.members() {
		err = errors.Join(err, m.delaySyncs(ctx, 1300*time.Millisecond))
	}
	return err
}

func cutOff(_ context.Context, victim, _ *server) error {
	victim.cutLinks(victim.others...)
	return nil
}

func cutFromLeader(_ context.Context, victim, leader *server) error {
	victim.cutLinks(leader)
	return nil
}

func degradations() []degradation {
	const fast, served = "p95 under 30 ms", "none fails after 5 s; no silent watcher after 30 s"
	slow, hung := slowDisk(200*time.Millisecond), slowDisk(hangs)
	return []degradation{
		{"slow-follower", "a follower's syncs take 200 ms", fast, slow.atFollower},
		{"slow-leader", "the leader's syncs take 200 ms", fast, slow.atLeader},
		{"hung-follower", "a follower's disk hangs", served, hung.atFollower},
		{"hung-leader", "the leader's disk hangs", served, hung.atLeader},
		{"cut-follower", "a follower loses its peers", served, fault(cutOff).atFollower},
		{"cut-leader", "the leader loses its peers", served, fault(cutOff).atLeader},
		{"cut-link", "the link between the leader and a follower is cut", served,
			fault(cutFromLeader).atFollower},
		{"all-slow", "all syncs take 1.3 s", "as etcd or better", fault(allDisksSlow).atLeader},
		{"store", "the leader's database file hangs; 100 puts of 1 MB at a follower",
			"slowest put under 5 s", stalledStore},
		{"lease", "an abandoned lease of 10 s; leadership moves every 4 s",
			"gone after 10 to 13 s", abandonedLease},
	}
}

// goClient is closed when ctx is done.
func goClient(ctx context.Context, endpoints string) (*clientv3.Client, error) {
	client, err := clientv3.New(clientv3.Config{Endpoints: strings.Split(endpoints, ","),
		DialTimeout: degradedTimeout, Logger: zap.NewNop()})
	if err == nil {
		context.AfterFunc(ctx, func() { _ = client.Close() })
	}
	return client, err
}

func timedOp(ctx context.Context, client *clientv3.Client, op clientv3.Op) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, degradedTimeout)
	defer cancel()
	began := time.Now()
	_, err := client.Do(ctx, op)
	return time.Since(began), err
}

// startWatchers spreads watchers over the members. The result counts those that have seen
// no event.
func startWatchers(ctx context.Context, s *server, key string) (*atomic.Int64, error) {
	var silent atomic.Int64
	for i := range degradedWatchers {
		client, err := goClient(ctx, s.members()[i%3].addr)
		if err != nil {
			return nil, err
		}
		events := client.Watch(ctx, key)
		client.SetEndpoints(strings.Split(s.endpoints(), ",")...)
		silent.Add(1)
		go func() {
			if response := <-events; len(response.Events) > 0 {
				silent.Add(-1)
			}
		}()
	}
	return &silent, nil
}

func (f fault) atLeader(ctx context.Context, leader *server) (string, error) {
	return f.underLoad(ctx, leader, leader)
}

func (f fault) atFollower(ctx context.Context, leader *server) (string, error) {
	return f.underLoad(ctx, leader.others[0], leader)
}

func (f fault) underLoad(ctx context.Context, victim, leader *server) (string, error) {
	client, err := goClient(ctx, leader.endpoints())
	silent, watchErr := startWatchers(ctx, leader, "late")
	if err := errors.Join(err, watchErr, f(ctx, victim, leader)); err != nil {
		return "", err
	}
	var requests sync.WaitGroup
	var early, late atomic.Int64
	lasted := make([]time.Duration, degradedOnset+degradedRequests)
	began := time.Now()
	for i := range lasted {
		time.Sleep(time.Until(began.Add(time.Duration(i) * time.Second / degradedRate)))
		key, failed := "early", &early
		if i >= degradedOnset {
			key, failed = "late", &late
		}
		op := []clientv3.Op{clientv3.OpPut(key, ""), clientv3.OpGet(key)}[i%2]
		requests.Go(func() {
			var err error
			if lasted[i], err = timedOp(ctx, client, op); err != nil {
				failed.Add(1)
			}
		})
	}
	requests.Wait()
	for silent.Load() > 0 && time.Since(began) < degradedSilence {
		time.Sleep(50 * time.Millisecond)
	}
	return fmt.Sprintf("%d, then %d failed; p95 %s ms; %d silent", early.Load(), late.Load(),
		number(percentiles(lasted[degradedOnset:])[1]), silent.Load()), nil
}

func stalledStore(ctx context.Context, leader *server) (string, error) {
	file := map[string]string{"chorad": "kv/data.mdb", "etcd": "snap/db"}[leader.program]
	client, err := goClient(ctx, leader.others[0].addr)
	if err == nil {
		err = leader.delaySyncs(ctx, hangs, filepath.Join(leader.dir, "data/member", file))
	}
	if err != nil {
		return "", err
	}
	var slowest time.Duration
	for i := range 100 {
		took, err := timedOp(ctx, client, clientv3.OpPut("large", string(value(1<<20))))
		if err != nil {
			return fmt.Sprintf("put %d failed", i+1), nil
		}
		slowest = max(slowest, took)
	}
	return fmt.Sprintf("slowest put %.2f s", slowest.Seconds()), nil
}

func abandonedLease(ctx context.Context, leader *server) (string, error) {
	const limit, moveEvery = 40 * time.Second, 4 * time.Second
	client, err := goClient(ctx, leader.addr)
	began := time.Now()
	if err == nil {
		_, err = client.Grant(ctx, 10)
	}
	for moved := began; err == nil && time.Since(began) < limit; time.Sleep(50 * time.Millisecond) {
		var list *clientv3.LeaseLeasesResponse
		if list, err = client.Leases(ctx); err == nil && len(list.Leases) == 0 {
			return fmt.Sprintf("gone after %.1f s", time.Since(began).Seconds()), nil
		}
		if err == nil && time.Since(moved) >= moveEvery {
			moved, leader = time.Now(), leader.others[0]
			if _, err = client.MoveLeader(ctx, leader.id); err == nil {
				client, err = goClient(ctx, leader.addr)
			}
		}
	}
	return fmt.Sprintf("still there after %.0f s", limit.Seconds()), err
}

func learnIDs(ctx context.Context, s *server) error {
	client, err := goClient(ctx, s.addr)
	if err != nil {
		return err
	}
	for _, m := range s.members() {
		status, err := client.Status(ctx, m.addr)
		if err != nil {
			return err
		}
		m.id = status.Header.MemberId
	}
	return nil
}

func (d degradation) run(ctx context.Context, b *bench, s *server) (samples, error) {
	leader, err := leaderOf(ctx, s)
	faulty, heal := context.WithTimeout(ctx, 2*time.Minute)
	defer heal()
	if err := errors.Join(err, learnIDs(faulty, s)); err != nil {
		return nil, err
	}
	term := highestTerm(ctx, s)
	cell, err := d.measure(faulty, leader)
	if err != nil {
		return nil, err
	}
	heal()
	cell += fmt.Sprintf("; term +%d", highestTerm(ctx, s)-term)
	b.say("%s %s: %s", d.name, s.program, cell)
	b.cells[d.name+" "+s.program] = cell
	// A clean shutdown would wait for the members that are cut off.
	for _, m := range s.members() {
		m.kill()
	}
	return nil, nil
}

func degradedWorks() (all []work) {
	for _, d := range degradations() {
		all = append(all, work{name: "degraded-" + d.name, group: "degraded", asked: true,
			once: true, members: 3, proxied: true, run: d.run})
	}
	return all
}

func degradedTable(b *bench) string {
	var t strings.Builder
	t.WriteString("| event | chorad | etcd | target |\n|---|---|---|---|\n")
	for _, d := range degradations() {
		if b.wants("degraded", "degraded-"+d.name) {
			fmt.Fprintf(&t, "| %s | %s | %s | %s |\n", d.title,
				cmp.Or(b.cells[d.name+" chorad"], "-"), cmp.Or(b.cells[d.name+" etcd"], "-"),
				d.target)
		}
	}
	return t.String()
}
