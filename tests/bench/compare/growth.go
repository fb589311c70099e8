package main

// Measures how the CPU time of an operation grows when its size grows tenfold.

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// growthRatioMax is the target for the CPU time at the larger size, divided by that at the smaller.
const growthRatioMax = 15

// A growthCase is one row of the table.
type growthCase struct {
	name, title string
	run         func(context.Context, *server, *growthData) error
}

// growthData describes the database that a group of cases shares.
type growthData struct {
	size int
	// For lists: the revision at which all keys exist.
	listRevision uint64
	// For watchers: the first revision that they have missed, and those of their events.
	firstMissed, sharedEvent uint64
	ownEvents                []uint64
	// The connections of the running case. They are closed after its CPU time is read.
	conns []*conn
}

// A growthGroup is a series of cases on one database, which `prepare` loads.
type growthGroup struct {
	size    int // the smaller one
	prepare func(context.Context, *server, *growthData) error
	cases   []growthCase
}

func growthWork(o overloadOptions) work {
	groups := []growthGroup{listGrowth(o.scaled(100000)), resumeGrowth(o.scaled(10000))}
	w := work{name: "growth", members: 3, choradOnly: true, choradFlags: []string{"--scrub-interval=0"},
		heading: fmt.Sprintf("CPU time with %s and %s keys, or %s and %s watchers", amount(groups[0].size),
			amount(10*groups[0].size), amount(groups[1].size), amount(10*groups[1].size))}
	for _, group := range groups {
		for _, k := range group.cases {
			w.figures = append(w.figures, figure{k.name, k.title, fmt.Sprint("ratio at most ", growthRatioMax)})
		}
	}
	return withFigures(w, 30*time.Minute, func(ctx context.Context, c column, s *server) error {
		for _, group := range groups {
			small, err := growthCosts(ctx, c, s, group, group.size)
			if err != nil {
				return err
			}
			large, err := growthCosts(ctx, c, s, group, 10*group.size)
			for i := range large {
				c.check(group.cases[i].name, large[i] <= growthRatioMax*small[i], "%s and %s ms; ratio %.1f",
					number(small[i]), number(large[i]), large[i]/small[i])
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// growthCosts loads an empty cluster, and returns the median CPU time of each case.
func growthCosts(ctx context.Context, c column, s *server, group growthGroup, size int) (medians []float64, err error) {
	data := &growthData{size: size}
	if err = restartWith(ctx, s, "", true); err == nil {
		err = group.prepare(ctx, s, data)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot load the database of size %d: %w", size, err)
	}
	for _, k := range group.cases {
		var used []float64
		for range c.reps {
			ms, err := growthCPU(ctx, s, k, data)
			if err != nil {
				return medians, fmt.Errorf("%s at size %d: %w", k.name, size, err)
			}
			used = append(used, ms)
		}
		c.say("%s: %s at size %d: %s ms", s.program, k.name, size, numbers(used))
		medians = append(medians, median(used))
	}
	return medians, nil
}

// growthCPU runs a case on an idle cluster, and returns the members' CPU time in milliseconds.
func growthCPU(ctx context.Context, s *server, k growthCase, data *growthData) (float64, error) {
	defer func() {
		closeAll(data.conns)
		data.conns = nil
	}()
	if err := s.calm(ctx); err != nil {
		return 0, err
	}
	before, err := membersCPU(s)
	if err = errors.Join(err, k.run(ctx, s, data)); err != nil {
		return 0, err
	}
	after, err := membersCPU(s)
	return (after - before).Seconds() * 1000, err
}

func membersCPU(s *server) (sum time.Duration, err error) {
	for _, m := range s.members() {
		used, err := processCPU(m.cmd.Process.Pid)
		if err != nil {
			return 0, err
		}
		sum += used
	}
	return sum, nil
}

// putNumbered puts the keys name(0) to name(n-1), `each` of them in one transaction.
func putNumbered(ctx context.Context, s *server, n, each int, name func(int) []byte) error {
	v := value(64)
	_, err := flood(ctx, s.addr, (n+each-1)/each, max(1, 64/each), pathTxn, func(i int) (body []byte) {
		for k := i * each; k < min(n, (i+1)*each); k++ {
			body = appendBytes(body, 2, appendBytes(nil, 2, putRequest(nil, name(k), v)))
		}
		return body
	})
	return err
}

// putOne puts a key, and returns the revision of that put.
func putOne(ctx context.Context, s *server, key []byte) (uint64, error) {
	c, err := s.dial()
	if err != nil {
		return 0, err
	}
	defer c.close()
	response, err := c.unary(ctx, pathPut, putRequest(nil, key, value(64)))
	if err != nil {
		return 0, err
	}
	return headerRevision(response)
}

// prefixRange returns the fields key and range_end, which Range and Watch number alike.
// The prefix must end with a slash.
func prefixRange(prefix []byte) []byte {
	return appendBytes(appendBytes(nil, 1, prefix), 2, fmt.Appendf(nil, "%s0", prefix[:len(prefix)-1]))
}
