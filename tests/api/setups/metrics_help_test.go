package setups

import (
	"strings"
	"testing"

	"chorad.tests/api/harness"
)

// These histograms get values when a snapshot arrives, so they are not placeholders.
func TestSnapshotMetricsHelp(t *testing.T) {
	t.Parallel()
	page := fetch(harness.Start(t, harness.Options{Binary: harness.Chorad(t)}), "/metrics", "")
	for _, name := range []string{"etcd_snap_db_fsync_duration_seconds", "etcd_snap_db_save_total_duration_seconds"} {
		_, rest, _ := strings.Cut(page, "# HELP "+name+" ")
		if help, _, _ := strings.Cut(rest, "\n"); !strings.Contains(help, "received database") {
			t.Errorf("the help of %s is %q", name, help)
		}
	}
}
