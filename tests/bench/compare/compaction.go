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

func compactionWork(o overloadOptions) work {
	if o.short {
		o.size /= 10
	}
	live := []int{o.scaled(150000), 10 * o.scaled(150000)}
	garbage := min(20000, live[0])
	w := work{name: "compaction", choradFlags: []string{"--scrub-interval=0", "--auto-defrag=false"},
		figures: []figure{
			{"cpu0", fmt.Sprintf("CPU time to drop %s revisions, with %s live keys of 2 KB",
				amount(garbage), amount(live[0])), ""},
			{"cpu1", fmt.Sprintf("the same with %s live keys", amount(live[1])), ""},
			{"ratio", "ratio of the CPU times", "at most 2"},
		}}
	return withFigures(w, 30*time.Minute, func(ctx context.Context, c column, s *server) error {
		var cpu [2]float64
		for i, keys := range live {
			err := restartWith(ctx, s, "", true)
			if err == nil {
				_, err = dbSizes{keys, compactionValue}.put(ctx, c.bench, s, keys)
			}
			if err != nil {
				return fmt.Errorf("cannot load %d keys: %w", keys, err)
			}
			var used []float64
			for range 1 + c.reps {
				ms, err := compactionCPU(ctx, s, garbage)
				if err != nil {
					return fmt.Errorf("compaction with %d keys: %w", keys, err)
				}
				used = append(used, ms)
			}
			c.say("%s: compactions used %s ms", s.program, numbers(used))
			// The first compaction is a warm-up.
			cpu[i] = median(used[1:])
			c.set(fmt.Sprint("cpu", i), "%s ms", number(cpu[i]))
		}
		c.check("ratio", cpu[1] <= 2*cpu[0], "%.2f", cpu[1]/cpu[0])
		return nil
	})
}

// compactionCPU overwrites keys and compacts. It returns the server's CPU time in
// milliseconds, from an idle server until it is idle again.
func compactionCPU(ctx context.Context, s *server, garbage int) (float64, error) {
	if _, err := load(ctx, s.addr, 0, garbage, compactionValue); err != nil {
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
	if err = awaitPage(ctx, s.url(s.addr)+"/metrics", func(page []byte) bool {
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
