package main

import (
	"fmt"
	"slices"
	"strings"
)

// targetColumns are printed, but not written to the manual.
var targetColumns = []string{" target ", " met ", " below etcd "}

// forManual drops the target columns from the tables in a report. The manual describes
// the machine once, so the first line names only what differs between runs.
func (b *bench) forManual(results string, share float64) string {
	var t strings.Builder
	fmt.Fprintf(&t, "- chorad %s, %s; fdatasync %s; other programs %.0f %%",
		b.commit, b.began.UTC().Format("2006-01-02"), syncTime(b.dir), share*100)
	if reps := b.repetitions(); reps > 1 {
		fmt.Fprintf(&t, "; medians of %d repetitions", reps)
	}
	t.WriteString("\n")
	kept := 0 // cells of the current table's rows; 0 outside a table
	for line := range strings.Lines(results) {
		cells := strings.Split(line, "|")
		if !strings.HasPrefix(line, "|") {
			kept = 0
		} else if kept == 0 {
			kept = slices.IndexFunc(cells, func(cell string) bool {
				return slices.Contains(targetColumns, cell)
			})
		}
		if kept > 0 {
			line = strings.Join(cells[:min(kept, len(cells)-1)], "|") + "|\n"
		}
		t.WriteString(line)
	}
	return t.String()
}
