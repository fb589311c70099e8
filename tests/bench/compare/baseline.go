package main

// Compares chorad with an earlier build, and has the workloads that delayed requests would
// slow down: few clients that each wait for their response, and no clients at all.

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
)

const baselineProgram = "baseline"

func waitingWorks() (all []work) {
	for _, clients := range []int{4, 16, 64} {
		for _, members := range []int{1, 3} {
			all = append(all, waitingWork("put", clients, members, func(b *bench) (int, []string) {
				return b.lonePuts * 4, append([]string{"put"}, sized(b)...)
			}))
		}
		all = append(all, waitingWork("range", clients, 3, func(b *bench) (int, []string) {
			return b.loneRanges * 3, []string{"range", string(key(0)), "--consistency=l"}
		}))
	}
	all = append(all, afterBurstWork(4), afterBurstWork(32))
	return append(all, work{name: "idle", group: "waiting", asked: true, members: 3, run: idleCPU,
		rows: []row{{name: "idle", title: "three idle members: CPU", unit: "ms/s"}}})
}

func waitingWork(call string, clients, members int, load func(*bench) (total int, args []string)) work {
	w := benchWork(fmt.Sprintf("%s-%d-of-%d", call, clients, members),
		fmt.Sprintf("%d member(s), %d clients: %s", members, clients, call), nil,
		func(ctx context.Context, b *bench, s *server) (sample, error) {
			total, args := load(b)
			return benchmark(ctx, b, s, clients, clients, total, args...)
		})
	w.group, w.asked, w.members = "waiting", true, members
	return w
}

// afterBurstWork shows whether a few clients pay for the batching that many clients caused.
func afterBurstWork(clients int) work {
	w := benchWork(fmt.Sprintf("put-%d-after-burst", clients),
		fmt.Sprintf("3 members, %d clients right after 1,000: put", clients), nil,
		func(ctx context.Context, b *bench, s *server) (sample, error) {
			put := append([]string{"put"}, sized(b)...)
			if _, err := benchmark(ctx, b, s, 100, 1000, b.puts/10, put...); err != nil {
				return sample{}, err
			}
			return benchmark(ctx, b, s, clients, clients, b.lonePuts*2, put...)
		})
	w.group, w.asked, w.members = "waiting", true, 3
	return w
}

func idleCPU(ctx context.Context, b *bench, s *server) (samples, error) {
	var used time.Duration
	add := func(sign time.Duration) (err error) {
		for _, m := range s.members() {
			cpu, readErr := processCPU(m.cmd.Process.Pid)
			used, err = used+sign*cpu, errors.Join(err, readErr)
		}
		return err
	}
	err := errors.Join(calmAll(ctx, s.members()), add(-1), sleepUntil(ctx, time.Now().Add(b.steadyFor)), add(1))
	return samples{"idle": {value: 1000 * used.Seconds() / b.steadyFor.Seconds()}}, err
}

// baselineTable has the ratios of all rows that both builds have measured.
func baselineTable(b *bench, all results) string {
	var t strings.Builder
	t.WriteString("| workload | chorad | baseline | chorad/baseline |\n|---|---|---|---|\n")
	for _, w := range b.works {
		for _, r := range w.rows {
			if r.title == "" || len(all[r.name]["chorad"]) == 0 || len(all[r.name][baselineProgram]) == 0 {
				continue
			}
			now, before := middle(all[r.name]["chorad"]), middle(all[r.name][baselineProgram])
			fmt.Fprintf(&t, "| %s | %s | %s | %s |\n", r.title, rateCell(r, now), rateCell(r, before), ratios(r, now, before))
		}
	}
	return t.String()
}
