package audit

import (
	"fmt"
	"regexp"
	"testing"

	"chorad.tests/api/harness"
)

// The table names limits and revocations, while JSON keeps the method of their roles.
func TestHistoryNamesRules(t *testing.T) {
	t.Parallel()
	s := start(t, 1).Members[0]
	for _, args := range [][]string{{"/jobs/", "100MB"}, {"/jobs/", "200MB"}, {"/agents/", "1MB", "--each"}} {
		harness.Run(t, harness.Chorad(t), append([]string{"space", "limit", "--endpoints", s.ClientURL,
			"--command-timeout", harness.Patience().String()}, args...)...).Expect(t, 0, "")
	}
	for _, role := range []string{"revoked-client:agent7:17", "reader"} {
		s.Etcdctl("role", "add", role).Expect(t, 0, "")
	}
	want := regexp.MustCompile(`limit set +/jobs/ 100 MB\n.* limit set +/jobs/ 200 MB\n` +
		`.* limit replaced +/jobs/ 100 MB, now .*\n.* limit set +each folder under /agents/ 1 MB\n` +
		`.* certificates revoked +user agent7\n.* RoleAdd +name:"reader"\n`)
	var table string
	if !harness.Eventually(harness.Patience(), func() bool {
		table = runHistory(t, s, "--since", "1h").Expect(t, 0, "")
		return want.MatchString(table)
	}) {
		t.Fatalf("the table does not match %s:\n%s", want, table)
	}
	harness.Await(t, "the methods in JSON", func() bool {
		return fmt.Sprint(history(t, s, "--since", "1h").Changes) == "[RoleAdd ok RoleAdd ok RoleDelete ok RoleAdd ok RoleAdd ok RoleAdd ok]"
	})
}
