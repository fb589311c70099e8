package main

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// targetColumns are printed, but not written to the manual.
var targetColumns = []string{" target ", " met ", " below etcd "}

// release names the measured version. Until the changelog's newest entry is a release, the
// program still has the version of the previous one.
func (b *bench) release() string {
	out, _ := exec.Command(b.chorad, "--version").Output()
	_, version, _ := strings.Cut(string(out), "chorad Version: ")
	version, _, _ = strings.Cut(version, "\n")
	if changes, _ := os.ReadFile(filepath.Join(b.root, "CHANGELOG.md")); bytes.Contains(changes, []byte("\n## Unreleased\n")) {
		return "after " + version
	}
	return version
}

// forManual drops the target columns from the tables in a report. The manual describes
// the machine once, so the first line names only what differs between runs.
func (b *bench) forManual(results string, share float64) string {
	var t strings.Builder
	fmt.Fprintf(&t, "- chorad %s (build %s), %s; fdatasync %s; other programs %.0f %%",
		b.release(), b.commit, b.began.UTC().Format("2006-01-02"), syncTime(b.dir), share*100)
	if reps := b.repetitions(); reps > 1 {
		fmt.Fprintf(&t, "; %s of %d repetitions", b.statistic(), reps)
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
