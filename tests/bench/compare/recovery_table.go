package main

// Lists the parts of the recovery benchmark and the rows of its table.

import (
	"context"
	"fmt"
	"strings"
)

const recoveryGrowthAtMost = 12 // of the time, with ten times the data

var recoverySteps = []struct{ name, title string }{
	{"log", "catch-up by the Raft log"},
	{"snapshot", "catch-up by a snapshot"},
	{"restore", "restore"},
}

func recoveryWorks(o overloadOptions) []work {
	megabytes := o.scaled(200)
	defrag, keys := onVolume("recovery-defrag", megabytes)
	defrag.rows = recoveryDefragRows(amount(megabytes) + " MB")
	defrag.run = func(ctx context.Context, b *bench, s *server) (samples, error) {
		return measureVolumeDefrag(ctx, b, s, keys)
	}
	return []work{recoveryWork("recovery-small", megabytes), recoveryWork("recovery-large", 10*megabytes), defrag}
}

// onVolume returns a work whose first member is on a volume, and the number of its keys.
func onVolume(name string, megabytes int) (w work, keys int) {
	const pageBytes, walBytes = 4096, 2 << 30
	bytes := int64(megabytes) * 1e6
	return work{name: name, group: "recovery", asked: true,
		flags: []string{"--quota-backend-bytes", fmt.Sprint(64 << 30)},
		disk:  diskKind{volumeBytes: 3*bytes + walBytes, firstOnly: true}}, int(bytes / pageBytes)
}

func recoveryWork(name string, megabytes int) work {
	w, keys := onVolume(name, megabytes)
	w.members = 3
	size := amount(megabytes) + " MB: "
	for _, step := range recoverySteps {
		w.rows = append(w.rows,
			row{name: name + "-" + step.name, title: size + step.title, unit: "s", aims: []aim{{of: "value", atMost: 1}}},
			row{name: name + "-" + step.name + "-memory", title: "its peak anonymous memory", unit: "MB"})
	}
	w.rows = append(w.rows, row{name: name + "-file", title: "size of the restored snapshot file", unit: "MB"})
	w.run = func(ctx context.Context, b *bench, s *server) (samples, error) {
		r := recovery{b, name, keys, s, samples{}}
		return r.out, r.measure(ctx)
	}
	return w
}

// recoveryTable ends with the growth of the medians, if both sizes were measured.
func recoveryTable(b *bench, all results) string {
	var t strings.Builder
	t.WriteString(valueTable(b, all))
	for _, step := range recoverySteps {
		growth := func(program, suffix string) float64 {
			small := middle(all["recovery-small-"+step.name+suffix][program]).value
			if small == 0 {
				return 0
			}
			return middle(all["recovery-large-"+step.name+suffix][program]).value / small
		}
		cell := func(program string) string {
			return number(growth(program, "")) + "; " + number(growth(program, "-memory"))
		}
		if factor := growth("chorad", ""); factor > 0 {
			met := map[bool]string{true: "met", false: "**no**"}[factor <= recoveryGrowthAtMost]
			fmt.Fprintf(&t, "| growth of time and memory with 10 times the data: %s | %s | %s | | time at most %d | %s |\n",
				step.title, cell("chorad"), cell("etcd"), recoveryGrowthAtMost, met)
		}
	}
	return t.String()
}
