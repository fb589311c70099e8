package main

// Formats the table of workloads whose rows each have one value instead of a load's figures.

import (
	"fmt"
	"strings"
)

func valueTable(b *bench, all results) string {
	var t strings.Builder
	t.WriteString("| measurement | chorad | etcd | chorad/etcd | target | met |\n|---|---|---|---|---|---|\n")
	for _, w := range b.works {
		for _, r := range w.rows {
			cell := func(program string) string {
				if len(all[r.name][program]) == 0 {
					return "-"
				}
				return rateCell(r, middle(all[r.name][program]))
			}
			aims, met := verdicts(r, all)
			fmt.Fprintf(&t, "| %s | %s | %s | %s | %s | %s |\n", r.title, cell("chorad"), cell("etcd"),
				ratios(r, middle(all[r.name]["chorad"]), middle(all[r.name]["etcd"])), aims, met)
		}
	}
	return t.String()
}
