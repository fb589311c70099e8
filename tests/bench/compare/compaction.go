package main

// Measures the CPU time of a compaction that drops the same number of revisions from a
// small database and from one with ten times the live keys.

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

const (
	compactionValue = 2048
	droppedMetric   = "etcd_debugging_mvcc_db_compaction_keys_total"
)

// A garbageKind is one row of the table. `key` returns the i-th key that a round overwrites.
type garbageKind struct {
	name, title, target string
	key                 func(round, i, stride int) int
}

func firstKeys(_, i, _ int) int { return i }

// The kinds run in this order, and the first has only one round.
var garbageKinds = []garbageKind{
	{"first", "first compaction after startup", "", firstKeys},
	{"recent", "the revisions are from the previous interval", "ratio at most 2", firstKeys},
	{"old", "the revisions are old, and spread over the file", "ratio at most 2",
		func(round, i, stride int) int { return i*stride + round%stride }},
}

func compactionWork(o overloadOptions) work {
	if o.short {
		o.size /= 10
	}
	live := []int{o.scaled(150000), 10 * o.scaled(150000)}
	garbage := min(20000, live[0])
	w := work{name: "compaction", choradFlags: []string{"--scrub-interval=0", "--auto-defrag=false"},
		heading: fmt.Sprintf("CPU time to drop %s revisions, with %s and %s live keys of 2 KB",
			amount(garbage), amount(live[0]), amount(live[1]))}
	for _, kind := range garbageKinds {
		w.figures = append(w.figures, figure{kind.name, kind.title, kind.target})
	}
	return withFigures(w, 30*time.Minute, func(ctx context.Context, c column, s *server) error {
		small, err := compactionCosts(ctx, c, s, live[0], garbage)
		if err != nil {
			return err
		}
		large, err := compactionCosts(ctx, c, s, live[1], garbage)
		for i := range large {
			c.check(garbageKinds[i].name, large[i] <= 2*small[i], "%s and %s ms; ratio %.1f",
				number(small[i]), number(large[i]), large[i]/small[i])
		}
		return err
	})
}

// compactionCosts loads an empty server, and returns the median CPU time of each garbageKind.
func compactionCosts(ctx context.Context, c column, s *server, keys, garbage int) (medians []float64, err error) {
	if err = restartWith(ctx, s, "", true); err == nil {
		_, err = dbSizes{keys, compactionValue}.put(ctx, c.bench, s, keys)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot load %d keys: %w", keys, err)
	}
	rounds := 1
	for _, kind := range garbageKinds {
		var used []float64
		for round := range rounds {
			ms, err := compactionCPU(ctx, s, garbage, func(i int) int { return kind.key(round, i, keys/garbage) })
			if err != nil {
				return medians, fmt.Errorf("compaction with %d keys: %w", keys, err)
			}
			used = append(used, ms)
		}
		c.say("%s: %d keys: %s: %s ms", s.program, keys, kind.name, numbers(used))
		medians, rounds = append(medians, median(used)), c.reps
	}
	return medians, nil
}

// compactionCPU overwrites keys and compacts. It returns the server's CPU time in
// milliseconds, from an idle server until it is idle again.
func compactionCPU(ctx context.Context, s *server, garbage int, keyOf func(int) int) (float64, error) {
	v := value(compactionValue)
	if _, err := flood(ctx, s.addr, garbage, 64, pathPut, func(i int) []byte {
		return putRequest(nil, key(keyOf(i)), v)
	}); err != nil {
		return 0, err
	}
	conn, err := s.dial()
	if err != nil {
		return 0, err
	}
	defer conn.close()
	dropped, err := s.metric(ctx, droppedMetric)
	time.Sleep(time.Second)
	if err = errors.Join(err, calmAll(ctx, s.members())); err != nil {
		return 0, err
	}
	before, err := processCPU(s.cmd.Process.Pid)
	if err = errors.Join(err, compactAll(ctx, nil, s, conn), s.calm(ctx)); err != nil {
		return 0, err
	}
	after, err := processCPU(s.cmd.Process.Pid)
	total, err2 := s.metric(ctx, droppedMetric)
	if err = errors.Join(err, err2); err == nil && int(total-dropped) != garbage {
		err = fmt.Errorf("the server dropped %.0f revisions instead of %d", total-dropped, garbage)
	}
	return (after - before).Seconds() * 1000, err
}

// processCPU reads the clock of clock_getcpuclockid(3). It counts nanoseconds and
// includes threads that have exited.
func processCPU(pid int) (time.Duration, error) {
	const schedulerClock = 2
	var t unix.Timespec
	err := unix.ClockGettime(int32(^pid<<3|schedulerClock), &t)
	return time.Duration(t.Nano()), err
}

// metric returns the value of a metric without labels.
func (s *server) metric(ctx context.Context, name string) (n float64, err error) {
	var found [][]byte
	if err = awaitPageTLS(ctx, s.url(s.addr)+"/metrics", s.certs, func(page []byte) bool {
		found = regexp.MustCompile(`\n` + name + ` (\S+)`).FindSubmatch(page)
		return true
	}); err != nil {
		return 0, err
	}
	if found == nil {
		return 0, fmt.Errorf("%s has no metric %s", s.program, name)
	}
	return strconv.ParseFloat(string(found[1]), 64)
}
