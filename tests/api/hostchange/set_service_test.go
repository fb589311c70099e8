package hostchange

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"chorad.tests/api/harness"
)

func TestSetChecksItsResult(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	r := harness.Command(t, 5*harness.Patience(), "", nil, "unshare", "--mount", "--net", "--pid", "--fork",
		"--mount-proc", "--kill-child", "bash", "testdata/service.sh", harness.Chorad(t), harness.Tool(t, "etcdctl"))
	outputs := map[string]string{}
	for _, part := range strings.Split("\n"+r.Stdout, "\n== ")[1:] {
		name, output, _ := strings.Cut(part, "\n")
		outputs[name] = output
	}
	const rolledBack = "m1 is healthy again with the old settings. With the new ones: "
	for name, want := range map[string]string{
		"init-latin1":    "Line 1 is not valid UTF-8.*exit 1",
		"init":           "exit 0",
		"no-writes":      rolledBack + "it refuses writes: .*too large.*exit 1",
		"forced-invalid": "nothing was changed.*exit 1",
		"forced-harm":    "Warning: .*m1 has restarted. Because of the warning.*exit 0",
		"forced-undo":    "m1 is healthy with the new settings.*exit 0",
		"port":           rolledBack + ".*its log reports: .*2380.*address already in use.*exit 1",
		"log-file":       rolledBack + ".*its log reports: [^\n]*address already in use[^\n]*\"}.*exit 1",
		"interrupt":      rolledBack + "the restart was interrupted.*exit 1",
		"override":       rolledBack + "it runs with another value of max-wals.*exit 1",
		"export":         `begins with "export".*nothing was changed.*no S3 credentials.*exit 1`,
		"export-other":   "nothing was changed.*no S3 credentials.*exit 1",
		"latin1":         "nothing was changed.*systemd ignores the whole file.*exit 1",
		"undo":           "m1 is healthy with the new settings.*exit 0",
		"alarm":          "m1 has restarted with the new settings.*An alarm is active.*exit 0.*C:\\\\\n\nETCD_MAX_WALS=7",
	} {
		if !regexp.MustCompile("(?s)" + want).MatchString(outputs[name]) {
			t.Errorf("%s: want %q, got:\n%s\n%s", name, want, outputs[name], r.Stderr)
		}
	}
}
