package doctor

// Tests the doctor on a host whose member is down, and on clusters that cannot work.

import (
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"chorad.tests/api/harness"
)

func stop(h *harness.ManagedHost) {
	h.T.Helper()
	if !h.Member.Stop(harness.Patience()) {
		h.T.Fatalf("%s did not stop", h.Name)
	}
}

func TestDoctorExplainsStoppedMember(t *testing.T) {
	t.Parallel()
	hosts := harness.StartManaged(t, 2)
	m1, m2 := hosts[0], hosts[1]
	harness.Await(t, "the peers file", func() bool { return len(m1.Read("peers")) > 1 })
	stop(m1)
	const stopped = "^quorum m1: The member of this host is not running. "

	paste(m1, `cd "$0"; cp chorad.env saved; echo ETCD_MAX_TXN_OPS=many >>chorad.env`)
	await(m1, stopped+`.*chorad.env: invalid value "many" for ETCD_MAX_TXN_OPS.* 1 of 2 voters respond`, true)
	paste(m1, `cd "$0"; cp saved chorad.env; mv cluster/peer.key .`)
	await(m1, stopped+".*peer.key: no such file", true)
	paste(m1, `cd "$0"; mv peer.key cluster`)

	listener, err := net.Listen("tcp", m1.Port(1))
	harness.Must(t, err)
	await(m1, stopped+"Another process listens at https://"+m1.Port(1), true)
	harness.Must(t, listener.Close())

	// With nothing in the way, the stopped member is only the cause of the lost quorum.
	await(m1, "^quorum : No member .* m1 does not respond", true)
	await(m1, stopped, false)

	stop(m2)
	shell(m1, "chorad doctor").Expect(t, 4, "^1 problem found.*\n\nCRITICAL quorum on m1: .*No other member .*"+
		m2.Port(0)+".*\n.*Start it")
}

// The stand-in for journalctl prints the log of a real failure.
func TestDoctorOnSystemHost(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	r := harness.Command(t, 5*harness.Patience(), "", nil, "unshare", "--mount", "--net", "--pid", "--fork",
		"--mount-proc", "--kill-child", "bash", "testdata/system-host.sh", harness.Chorad(t), harness.TempDir(t))
	r.Expect(t, 0, `(?s)== owner\n.*cannot write to /var/lib/chorad/member/kv/data.mdb`+
		`.*== key\n.*server.key: permission denied`+
		`.*== stopped\n.*\$ systemctl start --no-block chorad`+
		`.*== damaged\n.*Its last run ended with "(failed to start|discovery failed): [^\n]*identity`)
}

func TestDoctorFindsSeparateClustersWithEqualIDs(t *testing.T) {
	t.Parallel()
	same := harness.Options{Args: []string{"--initial-advertise-peer-urls", "http://localhost:2380",
		"--initial-cluster", "default=http://localhost:2380"}}
	a, b := harness.Start(t, same), harness.Start(t, same)
	doctor := func(endpoints ...string) harness.Result {
		return harness.Run(t, harness.Chorad(t), "doctor", "--command-timeout", "1m", "--endpoints", strings.Join(endpoints, ","))
	}
	doctor(a.ClientURL, b.ClientURL).Expect(t, 4, "CRITICAL separate-clusters: .*"+b.ClientURL+" belong to different clusters: .*same IDs")
	if r := doctor(a.ClientURL, strings.Replace(a.ClientURL, "127.0.0.1", "localhost", 1)); !strings.Contains(r.Stdout, "found.") {
		t.Errorf("two URLs of one member: %+v", r)
	}
}

func TestDoctorFreesSoleMemberFromWrongVoter(t *testing.T) {
	t.Parallel()
	m1 := harness.StartManaged(t, 1)[0]
	wrong := "https://" + m1.Port(10)
	paste(m1, "etcdctl put kept value; etcdctl member add m2 --peer-urls "+wrong)
	found := await(m1, "^quorum : m1 has no leader .* added at "+wrong, true)
	await(m1, "^(quorum [0-9a-f]|tolerance)", false)
	stop(m1)
	command := regexp.MustCompile(`"(chorad recover [^"]*)"`).FindStringSubmatch(found.Remedy)
	if command == nil || !strings.Contains(command[1], filepath.Join(m1.Dir, "data")) {
		t.Fatalf("%+v", found)
	}
	paste(m1, command[1])
	m1.Restart()
	harness.RequireManaged(t, "kept", m1)
}
