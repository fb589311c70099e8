package doctor

// Plants problems on a managed cluster, and pastes the doctor's remedies.

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"chorad.tests/api/harness"
)

type finding struct{ Check, Member, Problem, Remedy, Command string }

// shell runs a script on the host, after sourcing its etcdctl.env.
func shell(h *harness.ManagedHost, script string) harness.Result {
	h.T.Helper()
	path := fmt.Sprintf("PATH=%s:%s:%s", filepath.Dir(h.Binary),
		filepath.Dir(harness.Tool(h.T, "etcdctl")), os.Getenv("PATH"))
	return harness.Command(h.T, 3*harness.Patience(), "", []string{path},
		"sh", "-ec", `. "$0/etcdctl.env"; `+script, h.Dir)
}

func paste(h *harness.ManagedHost, script string) {
	h.T.Helper()
	if r := shell(h, script); script == "" || r.Code != 0 {
		h.T.Fatalf("%q: %+v", script, r)
	}
}

// await runs the doctor until "CHECK MEMBER: PROBLEM" of some finding matches the pattern,
// or, unless present, of none.
func await(h *harness.ManagedHost, pattern string, present bool) (found finding) {
	h.T.Helper()
	var r harness.Result
	var pause time.Duration // between runs, to save CPU time
	if !harness.Eventually(2*harness.Patience(), func() bool {
		var report struct{ Findings []finding }
		time.Sleep(pause)
		pause = 500 * time.Millisecond
		r = shell(h, "chorad doctor -w json")
		if json.Unmarshal([]byte(r.Stdout), &report) != nil {
			return false
		}
		for _, found = range report.Findings {
			if regexp.MustCompile(pattern).MatchString(found.Check + " " + found.Member + ": " + found.Problem) {
				return present
			}
		}
		return !present
	}) {
		h.T.Fatalf("want %q present: %v, got %+v", pattern, present, r)
	}
	return found
}

func cure(h *harness.ManagedHost, pattern string) {
	h.T.Helper()
	paste(h, await(h, pattern, true).Command)
	await(h, pattern, false)
}

func TestHostDoctorRevokesRemovedHost(t *testing.T) {
	t.Parallel()
	m1 := harness.StartManaged(t, 1, "--cert-lifetime", "7d")[0]
	m2 := harness.NewManagedHost(t, "m2")
	m2.Run("join", m1.Invite("m2"))
	await(m1, `^(removed-hosts|setup|authentication|service|\S*certificate)`, false)
	absent := await(m1, "^quorum ", true)
	if !strings.HasPrefix(absent.Command, "chorad cluster remove ") || !strings.Contains(absent.Remedy, m2.Port(1)) {
		t.Errorf("the remedy for a host that has not joined: %+v", absent)
	}
	paste(m1, "etcdctl member remove "+absent.Member)
	put := "ETCDCTL_ENDPOINTS=https://" + m1.Port(0) + " etcdctl put key value"
	paste(m2, put)
	cure(m1, "^removed-hosts : m2 ")
	shell(m2, put).Expect(t, 1, "permission denied")
}

func TestHostDoctorRestoresAuthenticationAndRenewal(t *testing.T) {
	t.Parallel()
	m1 := harness.StartManaged(t, 1)[0]
	paste(m1, `etcdctl auth disable; for user in $(etcdctl user list); do etcdctl user delete $user; done
		etcdctl role delete root; mv "$0/cluster/peer-ca.key" "$0/"`)
	await(m1, "^setup m1: .*not registered", true)
	cure(m1, "^authentication ")
	await(m1, "^setup ", false)
	shell(m1, "etcdctl auth status").Expect(t, 0, "Status: true")

	paste(m1, "etcdctl user delete $(etcdctl user list | grep ^member:)")
	cure(m1, "^setup m1: ")
	paste(m1, "etcdctl put key value")

	await(m1, "^certificates m1: .*cannot renew", true)
	paste(m1, `mv "$0/peer-ca.key" "$0/cluster/"`)
	await(m1, "^certificates ", false)
}

func TestHostDoctorFindsDamagedHost(t *testing.T) {
	t.Parallel()
	hosts := harness.StartManaged(t, 2)
	m1, m2 := hosts[0], hosts[1]
	paste(m2, `cd "$0/cluster"; mv host.json ..; mv server.key ..; mkdir server.key; chmod 711 .; chmod 644 ca.key
		etcdctl user revoke-role $(etcdctl user list | grep ^member:m2) root`)
	await(m1, "^restart m2: .*host.json", true)
	await(m1, "^restart m2: .*TLS files", true)
	paste(m2, `cd "$0/cluster"; rmdir server.key; mv ../host.json ../server.key .`)
	await(m2, "^setup m2: .*root role", true)
	cure(m1, "^setup m2: .*root role")
	cure(m1, "^setup m2: Other users")
	await(m2, "^(restart|setup) ", false)
}

// With a higher --max-learners, m3 accepts a second learner of etcd's that the others refuse.
func TestHostDoctorReplacesMemberWithWrongList(t *testing.T) {
	t.Parallel()
	harness.ReleaseOnly(t)
	hosts := harness.StartManaged(t, 3)
	m1, m3 := hosts[0], hosts[2]
	m3.Env = []string{"ETCD_MAX_LEARNERS=2"}
	m3.Restart()
	paste(m3, "export ETCDCTL_ENDPOINTS=https://"+m3.Port(0)+"; etcdctl put kept value"+
		"; until added=$(etcdctl member add a --learner --peer-urls https://"+m3.Port(2)+"); do sleep 1; done"+
		`; spare=$(echo "$added" | awk '/^Member/ { print $2 }')`+
		"; until etcdctl member list | grep "+m3.Port(10)+"; do "+filepath.Join(harness.Root(), "tests/api/testdata/propose-learner.py")+
		" https://"+m1.Port(1)+" https://"+m3.Port(10)+
		fmt.Sprintf(" '%s' '%s' '%s'", m3.File("peer-ca.pem"), m3.File("peer.pem"), m3.File("peer.key"))+
		"; sleep 1; done; etcdctl member remove $spare")
	harness.Await(t, "the removal", func() bool {
		command := await(m1, "^members m3: ", true).Command
		return strings.HasPrefix(command, "chorad cluster remove m3 ") && shell(m1, command).Code == 0
	})
	again := m1.Add("m3")
	await(again, "^(members|quorum|tolerance) ", false)
	harness.RequireManaged(t, "kept", m1, hosts[1], again)
}
