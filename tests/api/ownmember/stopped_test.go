package ownmember

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"chorad.tests/api/harness"
)

func TestCommandsWhileTheMemberIsDown(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	out := harness.Command(t, 8*harness.Patience(), "", nil, "unshare", "--mount", "--net", "--pid", "--fork",
		"--mount-proc", "--kill-child", "bash", "testdata/stopped.sh", harness.Chorad(t), harness.TempDir(t)).Expect(t, 0, "")
	steps := map[string]string{}
	for _, step := range strings.Split("\n"+out, "\n== ") {
		name, text, _ := strings.Cut(step, "\n")
		steps[name] = text
	}
	const viaPeer = `so the command uses https://127.0.0.[23]:[23]479\.\n`
	for name, want := range map[string]string{
		"running": `status 0`,
		// Status 3 reports that m1 could not confirm the change.
		"frozen":           viaPeer + `.*m1.*status 3`,
		"stopped":          viaPeer + `.*m1.*status 3`,
		"dir":              viaPeer + `.*now has its certificate.*status 0`,
		"certs":            viaPeer + `.*status 0`,
		"variables":        viaPeer + `.*shop.*status 0`,
		"invalid settings": viaPeer + `.*shop.*status 0`,
		"remove":           viaPeer + `.*certificates are revoked.*status 0`,
		"enable-auth":      viaPeer + `.*authentication failed.*status 1`,
		"removed":          viaPeer + `.*to have been removed from the cluster.*status 1`,
		"other error":      viaPeer + `Error: [^\n]*\nstatus 1`,
		"other endpoint":   `^Error: .*status 1`,
		"other server":     `status 0`,
		"no other member":  `run the command on another member's host.*status 1`,
	} {
		if !regexp.MustCompile(`(?s)` + want).MatchString(steps[name]) {
			t.Errorf("%s: want %q, got:\n%s", name, want, steps[name])
		}
	}
	if strings.Contains(steps["other server"], "shop") {
		t.Errorf("the command has not used the server at etcdctl's default endpoint:\n%s", steps["other server"])
	}
}

func TestAdviceInAContainerWithoutItsMember(t *testing.T) {
	t.Parallel()
	c := newContainer(t)
	for _, variable := range []string{"", "ETCDCTL_ENDPOINTS=" + c.url("http", "127.0.0.1")} {
		c.exec(variable+" chorad app revoke shop --command-timeout 1s").Expect(t, 1,
			`No member listens at .* in a running member's container`)
	}
}
