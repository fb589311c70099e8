package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"time"
)

const (
	tailGets  = 2000 // linearizable, a second
	tailValue = 1024
	tailPage  = 1000
	ownQuiet  = 5
	ofPuts    = ": p99 of puts"
	warmUp    = 500 * time.Millisecond
)

// tailWorks compare the latency of puts and of linearizable gets at a steady
// rate with and without something big beside them, in one run, since machines
// differ by the minute. The target is a p99 below etcd's.
func tailWorks() []work {
	var all []row
	for _, d := range disturbances() {
		all = append(all, tailRows(d.name, d.title)...)
	}
	return []work{
		{name: "tails", group: "tails", asked: true, rows: all,
			flags: []string{"--quota-backend-bytes", fmt.Sprint(8 << 30)},
			run:   runTails},
		{name: "tail-follower", group: "tails", asked: true,
			members: 3, rows: tailRows("follower",
				"three members: a follower receives a snapshot"),
			run: followerTail},
	}
}

func tailRows(name, title string) []row {
	aims := []aim{{of: "p99", atMost: 1}}
	return []row{
		{name: "tail-" + name + "-put", aims: aims,
			title: title + ofPuts},
		{name: "tail-" + name + "-get", aims: aims,
			title: title + ": of gets"},
	}
}

// smallRequests are the puts and gets beside which the big things happen.
type smallRequests struct {
	puts, gets *steady
}

func startSmall(b *bench, s *server, puts int) (small smallRequests, err error) {
	small.puts, err = startSteady(s.addr, puts, b.tailKeys, "")
	if err != nil {
		return small, err
	}
	small.gets, err = startCalls(s.addr, tailGets, "", pathRange,
		func() []byte { return rangeRequest(key(rand.IntN(b.tailKeys)), false) })
	if err != nil {
		_ = small.puts.finish()
	}
	return small, err
}

func (small smallRequests) take() (put, get sample) {
	puts, failedPuts := small.puts.takeTimings()
	gets, failedGets := small.gets.takeTimings()
	return small.sample(puts, failedPuts), small.sample(gets, failedGets)
}

func (small smallRequests) sample(all []timing, failed int) sample {
	return sample{p: percentiles(latencies(all)), failed: failed}
}

// quiet measures before the disturbance. One stall of the machine would make
// any aim easy, so one that has no others' quiet times to share gets the median of
// several.
func (small smallRequests) quiet(each time.Duration, d disturbance) (put, get sample) {
	times := 1
	if d.puts != 0 {
		times = ownQuiet
	}
	var puts, gets []sample
	for range times {
		time.Sleep(each)
		put, get = small.take()
		puts, gets = append(puts, put), append(gets, get)
	}
	return middle(puts), middle(gets)
}

func (small smallRequests) finish() error {
	err := small.puts.finish()
	if err2 := small.gets.finish(); err == nil {
		err = err2
	}
	return err
}

// besides measures the small requests while nothing else happens, and while f
// runs. Those that were due meanwhile count, whenever they are answered.
func besides(b *bench, s *server, d disturbance, f func() error) (samples,
	error) {
	// This program's own pauses would be most of a p99.
	runtime.GC()
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	small, err := startSmall(b, s, cmp.Or(d.puts, b.steadyRate))
	if err != nil {
		return nil, err
	}
	turns := longTurns(s)
	time.Sleep(warmUp)
	small.take()
	quietPut, quietGet := small.quiet(b.tailFor, d)
	began := time.Now()
	err = f()
	took := time.Since(began)
	err = errors.Join(err, small.finish())
	put, get := small.take()
	put.took = took.Seconds()
	put.quiet, get.quiet = quietPut.p[2], quietGet.p[2]
	b.say("%s: %s for %.1f s: puts %s ms, without %s; gets %s ms, without %s%s",
		s.program, d.name, took.Seconds(), latencyCell(put),
		latencyCell(quietPut), latencyCell(get), latencyCell(quietGet),
		longTurns(s).since(turns))
	return samples{"tail-" + d.name + "-put": put,
		"tail-" + d.name + "-get": get}, err
}

func runTails(ctx context.Context, b *bench, s *server) (samples, error) {
	if err := rewrite(ctx, b, s, b.tailKeys); err != nil {
		return nil, err
	}
	out := samples{}
	for _, d := range disturbances() {
		if !b.wants("tails", "tail-"+d.name) {
			continue
		}
		got, err := disturb(ctx, b, s, d)
		if ctx.Err() != nil {
			return out, ctx.Err()
		}
		if err != nil {
			// The others can still be measured: not every version of etcd has
			// all calls.
			b.say("%s: %s: %v", s.program, d.name, err)
			continue
		}
		maps.Copy(out, got)
	}
	return out, s.alive()
}

func disturb(ctx context.Context, b *bench, s *server, d disturbance) (samples,
	error) {
	err := s.calm(ctx)
	if err == nil && d.prepare != nil {
		err = d.prepare.at(ctx, b, s)
	}
	if err != nil {
		return nil, err
	}
	return besides(b, s, d, func() error { return d.elsewhere(ctx, s) })
}

// followerTail lets a follower fall so far behind that it needs a snapshot.
func followerTail(ctx context.Context, b *bench, s *server) (samples, error) {
	leader, err := leaderOf(ctx, s)
	if err != nil {
		return nil, err
	}
	follower := leader.others[0]
	follower.kill()
	follower.elsewhere = true
	// An entry each: far more than the log keeps for those who are behind.
	if _, err = load(ctx, leader.addr, 0, b.tailKeys, tailValue); err != nil {
		return nil, err
	}
	if err = leader.calm(ctx); err != nil {
		return nil, err
	}
	return besides(b, leader, disturbance{name: "follower", puts: b.steadyRate}, func() error {
		if err := follower.launch(); err != nil {
			return err
		}
		return follower.ready(ctx, time.Now().Add(300*time.Second))
	})
}

// tailTable has a line for each disturbance.
func tailTable(b *bench, all results) string {
	var t strings.Builder
	t.WriteString("| p99 in ms during (and before) | chorad puts | gets | duration | " +
		"etcd puts | gets | duration | below etcd |\n|---|---|---|---|---|---|---|---|\n")
	for _, w := range b.works {
		for rows := range slices.Chunk(w.rows, 2) {
			put, get := rows[0], rows[1]
			t.WriteString("| " + strings.TrimSuffix(put.title, ofPuts))
			for _, program := range []string{"chorad", "etcd"} {
				puts := middle(all[put.name][program])
				fmt.Fprintf(&t, " | %s | %s | %s s", tailCell(puts),
					tailCell(middle(all[get.name][program])), number(puts.took))
			}
			_, putMet := verdicts(put, all)
			_, getMet := verdicts(get, all)
			fmt.Fprintf(&t, " | %s; %s |\n", putMet, getMet)
		}
	}
	return t.String()
}

func tailCell(s sample) string {
	text := fmt.Sprintf("%s (%s)", number(s.p[2]), number(s.quiet))
	if s.failed > 0 {
		text += fmt.Sprintf(", %d failed", s.failed)
	}
	return text
}
