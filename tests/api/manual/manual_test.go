// Package manual runs the manual's commands, and checks its links, formats and alerts.
package manual

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"chorad.tests/api/harness"
)

// TestManual runs the commands of the README and the operators' pages as
// written, each page on simulated hosts of its own. The markup is described in
// docs/internals/testing.md, and the hosts in testdata/manual/sandbox.sh.
func TestManual(t *testing.T) {
	t.Parallel()
	if !harness.IsChorad(harness.Chorad(t)) {
		t.Skip("the manual describes chorad, and another server is under test")
	}
	for _, path := range markdownFiles(t, "README.md", "docs/*.md",
		"docs/reference/*.md") {
		// Its commands are benchmarks that run for hours.
		if path == "docs/performance.md" {
			continue
		}
		// The package "compose" runs its commands on containers.
		if path == "docs/compose.md" {
			continue
		}
		t.Run(strings.TrimSuffix(filepath.Base(path), ".md"), func(t *testing.T) {
			t.Parallel()
			dir := harness.Memory
			// A booted host's root is an overlay, which older kernels cannot keep on tmpfs.
			if os.Getenv("MANUAL_ROOT") != "" {
				dir = harness.Disk
			}
			script := &harness.ManualScript{T: t, Dir: dir(t)}
			script.Add(path, os.Getenv("MANUAL_SECTION"))
			if script.Blocks > 0 {
				script.Run()
			}
		})
	}
}
