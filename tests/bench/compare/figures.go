package main

// Runs a workload that has its own table, with one figure per row and one column per
// program. A run that fails or times out keeps the figures that it has measured.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// A figure is one row. An empty target means that it has none.
type figure struct{ name, title, target string }

// A column collects the figures of one program.
type column struct {
	*bench
	program string
}

// set records a figure that has no target.
func (c column) set(name, format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	c.cells[name+" "+c.program] = text
	c.say("%s: %s: %s", c.program, name, text)
}

// check records a figure and whether it meets its target.
func (c column) check(name string, met bool, format string, args ...any) {
	c.set(name, format, args...)
	c.cells[name+" met "+c.program] = map[bool]string{true: "met", false: "**no**"}[met]
}

// latency records the p99 and the maximum of calls. The target is met if none failed and the p99 is below limitMS.
func (c column) latency(name string, limitMS float64, lasted []time.Duration, failed int) {
	if len(lasted) > 0 {
		p99 := percentiles(lasted)[2]
		c.check(name, p99 < limitMS && failed == 0, "%.1f ms; %s ms; %d of %s failed",
			p99, number(slices.Max(lasted).Seconds()*1000), failed, amount(len(lasted)))
	}
}

func amount(n int) string {
	if n < 1000 {
		return fmt.Sprint(n)
	}
	return number(float64(n))
}

// withFigures completes a workload. At the time limit, the members are killed, which
// fails all calls in flight. Only a failure of chorad changes the exit status.
func withFigures(w work, limit time.Duration, measure func(context.Context, column, *server) error) work {
	w.group, w.asked, w.once = w.name, true, true
	w.flags = []string{"--quota-backend-bytes", fmt.Sprint(64 << 30)}
	w.figures = append(w.figures, figure{name: "outcome", title: "outcome of the run"})
	w.run = func(ctx context.Context, b *bench, s *server) (samples, error) {
		ctx, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		defer context.AfterFunc(ctx, func() {
			for _, m := range s.members() {
				if cmd := m.cmd; cmd != nil {
					_ = cmd.Process.Kill()
				}
			}
		})()
		c := column{b, s.program}
		err := measure(ctx, c, s)
		if err == nil {
			c.set("outcome", "completed")
			return nil, nil
		}
		reason, _, _ := strings.Cut(err.Error(), "\n")
		if errors.Is(ctx.Err(), context.DeadlineExceeded) {
			reason = fmt.Sprintf("time limit of %v exceeded: %s", limit, reason)
		}
		for _, m := range s.members() {
			if m.cgroup.kills() > 0 {
				reason = "killed at the memory limit: " + reason
			}
		}
		c.set("outcome", "failed: %.200s", strings.ReplaceAll(reason, "|", "/"))
		if s.program != "chorad" {
			err = nil
		}
		return nil, err
	}
	return w
}

func figureTable(b *bench, w work) string {
	programs := []string{"chorad", "etcd"}
	if w.choradOnly {
		programs = programs[:1]
	}
	var t strings.Builder
	fmt.Fprintf(&t, "| %s | %s | target | met |\n|%s\n", cmp.Or(w.heading, "measurement"),
		strings.Join(programs, " | "), strings.Repeat("---|", len(programs)+3))
	for _, f := range w.figures {
		met := ""
		if f.target != "" {
			met = cmp.Or(b.cells[f.name+" met chorad"], "not measured")
		}
		fmt.Fprintf(&t, "| %s ", f.title)
		for _, program := range programs {
			fmt.Fprintf(&t, "| %s ", cmp.Or(b.cells[f.name+" "+program], "-"))
		}
		fmt.Fprintf(&t, "| %s | %s |\n", f.target, met)
	}
	return t.String()
}
