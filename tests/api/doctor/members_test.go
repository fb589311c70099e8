package doctor

// Tests that the doctor finds wrong member lists, and that its remedies work.

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"chorad.tests/api/harness"
)

// faultyRelease takes wrong member lists from etcd.
const faultyRelease = "138db0a8"

// Without the strict check, a membership change need not wait for five seconds of connection.
var quickChanges = harness.Options{Args: []string{"--strict-reconfig-check=false"}}

// ctlUntilDone repeats an etcdctl command until it succeeds.
func ctlUntilDone(t *testing.T, s *harness.Server, args ...string) string {
	t.Helper()
	var got harness.Result
	if !harness.PollDoctor(func() bool { got = s.Etcdctl(args...); return got.Code == 0 }) {
		t.Fatalf("etcdctl %v on %s: %.500s", args, s.Name, got.Stderr)
	}
	return got.Stdout
}

// announceLearner adds the member as a learner, and returns its ID.
func announceLearner(t *testing.T, through *harness.Server, peerURL string) string {
	t.Helper()
	return strings.Fields(ctlUntilDone(t, through, "member", "add", "new", "--learner", "--peer-urls", peerURL))[1]
}

func startAndPromote(t *testing.T, through, s *harness.Server, id string) {
	t.Helper()
	harness.Must(t, s.Launch())
	ctlUntilDone(t, through, "member", "promote", id)
	harness.Must(t, s.WaitReady())
}

func handLeadershipTo(t *testing.T, cluster *harness.Cluster, s *harness.Server) {
	t.Helper()
	harness.Await(t, "the leadership of "+s.Name, func() bool {
		from := harness.Leader(t, cluster)
		return from == s || from.Etcdctl("move-leader", fmt.Sprintf("%x", harness.MemberID(t, s))).Code == 0
	})
}

// shutDown ignores the exit status, because the member may run the faulty release.
func shutDown(s *harness.Server) {
	if s.Alive() {
		_, _ = s.Stop(syscall.SIGTERM, harness.Patience())
	}
	s.Kill()
}

// setAside stops the member, renames its data directory and selects the server under test.
func setAside(t *testing.T, s *harness.Server) {
	t.Helper()
	shutDown(s)
	harness.Must(t, os.Rename(s.DataDir, s.DataDir+".old"))
	s.SetBinary(harness.Chorad(t))
}

// addAgain does the steps of the remedy that follow the removal.
func addAgain(t *testing.T, cluster *harness.Cluster, s *harness.Server) {
	t.Helper()
	setAside(t, s)
	s.Cluster, s.Existing = cluster.Initial(), true
	through := cluster.Others(s)[0]
	startAndPromote(t, through, s, announceLearner(t, through, s.PeerURL))
}

// rebuildAsAdvised follows the remedy for a cluster in which no quorum has the right list.
func rebuildAsAdvised(t *testing.T, cluster *harness.Cluster, remedy string) {
	t.Helper()
	source := regexp.MustCompile(`save a snapshot of (m\d) `).FindStringSubmatch(remedy)
	if source == nil {
		t.Fatal(remedy)
	}
	file := filepath.Join(harness.TempDir(t), "snapshot.db")
	ctlUntilDone(t, cluster.Named(source[1]), "snapshot", "save", file)
	cluster.Kill()
	for _, s := range cluster.Members {
		setAside(t, s)
		s.Cluster = cluster.Initial()
		harness.MustRunChorad(t, append(harness.SnapshotRestoreArgs(s, file), "--initial-cluster-token", "rebuilt")...)
	}
	harness.Must(t, cluster.Run())
}

// requireCured checks that all lists agree, and that each member has the key "kept".
func requireCured(t *testing.T, cluster *harness.Cluster) {
	t.Helper()
	var d harness.Diagnosis
	if !harness.PollDoctor(func() bool {
		d = harness.Diagnose(t, "--endpoints", strings.Join(cluster.Endpoints(), ","))
		return !d.Has(`^\w+ (members|quorum|hashes) `) && !strings.Contains(d.WantSkipped(), "members")
	}) {
		t.Fatalf("%+v", d)
	}
	for _, s := range cluster.Members {
		if got := ctlUntilDone(t, s, "get", "kept"); got != "kept\nvalue\n" {
			t.Errorf("%s: %q", s.Name, got)
		}
	}
}

// With a higher --max-learners, a member accepts a learner of etcd's that the others refuse.
func TestDoctorCuresMemberList(t *testing.T) {
	t.Parallel()
	cluster := harness.NewCluster(t, quickChanges, "", "", "")
	m1, m2 := cluster.Members[0], cluster.Members[1]
	m2.AddArgs("--max-learners", "2", "--election-timeout", "50000")
	harness.Must(t, cluster.Run())
	ctlUntilDone(t, m1, "put", "kept", "value")

	ports := harness.FreePorts(t, 2)
	spare := announceLearner(t, m1, fmt.Sprint("http://127.0.0.1:", ports[0]))
	refused := fmt.Sprint("http://127.0.0.1:", ports[1])
	harness.Await(t, "the second learner", func() bool {
		harness.Run(t, "../testdata/propose-learner.py", m1.PeerURL, refused).Expect(t, 0, "")
		return m2.WaitLog(refused, time.Second)
	})
	ctlUntilDone(t, m1, "member", "remove", spare)

	// The only endpoint is the wrong member.
	harness.AwaitFinding(t, `critical members m2: .*`+refused, "--endpoints", m2.Endpoint).Want(t, 4)
	pasteRemedy(t, "members", "--endpoints", m1.Endpoint)
	harness.Await(t, "the exit of m2", func() bool { return !m2.Alive() })
	m2.AddArgs("--max-learners", "1")
	addAgain(t, cluster, m2)
	requireCured(t, cluster)
}

// growEtcd returns three etcd members, of which two have joined as learners. With `refusal`, etcd
// has refused the first request for the last one.
func growEtcd(t *testing.T, opts harness.Options, etcd string, refusal bool) *harness.Cluster {
	t.Helper()
	cluster := harness.StartCluster(t, opts, etcd)
	m1 := cluster.Members[0]
	m2, m3 := cluster.Join(etcd), cluster.Join(etcd)
	id := announceLearner(t, m1, m2.PeerURL)
	if refusal {
		m1.Etcdctl("member", "add", "m3", "--learner", "--peer-urls", m3.PeerURL).Expect(t, 1, "too many learner")
		// An ID is derived from the peer URL and the second, and the two must differ.
		refused := time.Now().Unix()
		harness.Await(t, "the next second", func() bool { return time.Now().Unix() > refused })
	}
	startAndPromote(t, m1, m2, id)
	startAndPromote(t, m1, m3, announceLearner(t, m1, m3.PeerURL))
	return cluster
}

// The faulty release imports the refused learner in place of m3.
func TestDoctorCuresImportedLists(t *testing.T) {
	t.Parallel()
	harness.ReleaseOnly(t)
	faulty := harness.Released(t, faultyRelease)
	for i, pattern := range []string{
		`critical members m1: .* because etcd has it\. \$ .*member remove`,
		`critical members m3: .* not catching up.* \$ $`,
		`critical members : .* where the member \w+ runs\. \$ $`,
	} {
		t.Run(fmt.Sprint(i+1, " wrong"), func(t *testing.T) {
			t.Parallel()
			cluster := growEtcd(t, quickChanges, harness.Tool(t, "etcd"), true)
			m1, m2 := cluster.Members[0], cluster.Members[1]
			// A wrong member cannot send writes to m3, so m3 must not lead.
			pair := &harness.Cluster{Members: []*harness.Server{m1, m2}}
			handLeadershipTo(t, cluster, m2)
			for _, s := range cluster.Members[:i+1] {
				shutDown(s)
				s.SetBinary(faulty)
				harness.Must(t, s.Launch())
				handLeadershipTo(t, pair, m1)
				ctlUntilDone(t, m1, "put", "kept", "value")
			}
			d := harness.AwaitFinding(t, pattern, "--endpoints", m1.Endpoint)
			if i == 0 {
				pasteRemedy(t, "members", "--endpoints", m2.Endpoint)
				addAgain(t, cluster, m1)
			} else {
				rebuildAsAdvised(t, cluster, d.Findings[0].Remedy)
			}
			requireCured(t, cluster)
		})
	}
}

// joinBySnapshot lets the faulty release join three members of etcd 3.5.16, and returns it with its id.
func joinBySnapshot(t *testing.T) (*harness.Cluster, *harness.Server, string) {
	t.Helper()
	opts := harness.Options{Args: append([]string{"--snapshot-count", "500"}, quickChanges.Args...)}
	cluster := growEtcd(t, opts, harness.OldTool(t, "etcd-3.5.16"), false)
	m1 := cluster.Members[0]
	harness.Run(t, harness.Tool(t, "benchmark"), "--endpoints", m1.Endpoint, "--clients", "50",
		"put", "--total", "6000").Expect(t, 0, "")
	m4 := cluster.Join(harness.Released(t, faultyRelease))
	id := announceLearner(t, m1, m4.PeerURL)
	startAndPromote(t, m1, m4, id)
	return cluster, m4, id
}

// After a snapshot from etcd 3.5.16, the faulty release takes the promoted members for learners,
// and does not know their client URLs.
func TestDoctorCuresSoleVoter(t *testing.T) {
	t.Parallel()
	harness.ReleaseOnly(t)
	cluster, m4, id := joinBySnapshot(t)
	m1, m2 := cluster.Members[0], cluster.Members[1]
	shutDown(m4)
	m4.Restart(t)
	harness.AwaitFinding(t, `critical members m4: .* because etcd has it\. \$ .*member remove `+id, "--endpoints", m4.Endpoint)

	handLeadershipTo(t, cluster, m4)
	ctlUntilDone(t, m4, "member", "remove", fmt.Sprintf("%x", harness.MemberID(t, m1)))
	cluster.Forget(m1)
	ctlUntilDone(t, m4, "put", "kept", "value")
	d := harness.AwaitFinding(t, `critical members m4: .* \$ $`, "--endpoints", m4.Endpoint)
	if !strings.Contains(d.Findings[0].Remedy, "stop the clients first. Stop it, and remove it") {
		t.Fatalf("%+v", d)
	}
	shutDown(m4)
	ctlUntilDone(t, m2, "get", "health")
	ctlUntilDone(t, m2, "member", "remove", id)
	addAgain(t, cluster, m4)
	requireCured(t, cluster)
}

// The WAL still has the configuration of the leader's snapshot, so the new release corrects the table.
func TestUpgradeCorrectsVoters(t *testing.T) {
	t.Parallel()
	harness.ReleaseOnly(t)
	cluster, m4, _ := joinBySnapshot(t)
	shutDown(m4)
	m4.SetBinary(harness.Chorad(t))
	m4.Restart(t)
	if list := m4.Etcdctl("member", "list").Expect(t, 0, ""); strings.Count(list, "false\n") != len(cluster.Members) {
		t.Fatalf("not all members are voters:\n%s", list)
	}
}

// A learner refuses both MemberList and the login.
func TestDoctorReadsListOfLearner(t *testing.T) {
	t.Parallel()
	cluster := harness.StartCluster(t, harness.Options{Args: []string{"--bcrypt-cost", "4"}}, "")
	m1, m2 := cluster.Members[0], cluster.Join("")
	announceLearner(t, m1, m2.PeerURL)
	harness.Must(t, m2.Launch())
	m2.AwaitLog(t, "ready to serve client requests")
	isCompared := func(args ...string) {
		t.Helper()
		var d harness.Diagnosis
		if !harness.PollDoctor(func() bool {
			d = harness.Diagnose(t, append(args, "--endpoints", m1.Endpoint)...)
			return !d.Has(`^\w+ members `) && !strings.Contains(d.WantSkipped(), "members")
		}) {
			t.Fatalf("%+v", d)
		}
	}
	isCompared()
	ctlUntilDone(t, m1, "user", "add", "root:x")
	ctlUntilDone(t, m1, "auth", "enable")
	isCompared("--user", "root:x")
}
