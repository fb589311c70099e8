package migration

// No member runs with fewer voters than the cluster has, whatever its --max-learners is.

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"chorad.tests/api/harness"
)

// forgetRefusals restarts the member after its next Raft snapshot.
func forgetRefusals(t *testing.T, s *harness.Server) {
	t.Helper()
	saved := strings.Count(s.Log(), "saved snapshot record")
	fill(t, s, 0, 220, 1, 10)
	harness.Await(t, "a snapshot", func() bool { return strings.Count(s.Log(), "saved snapshot record") > saved })
	switchTo(t, s, harness.Chorad(t))
}

// startUnequal starts a member that allows two learners, and a chorad member that allows one.
func startUnequal(t *testing.T, binary string) (cluster *harness.Cluster, high, low *harness.Server) {
	cluster = harness.NewCluster(t, oldOptions("--max-learners=2"), binary, "")
	high, low = cluster.Members[0], cluster.Members[1]
	low.AddArgs("--max-learners=1")
	harness.Must(t, cluster.Run())
	return cluster, high, low
}

func TestProposerDecidesAboutALearner(t *testing.T) {
	t.Parallel()
	cluster, high, low := startUnequal(t, "")
	joiner, id := addAsSecondLearner(t, cluster, "")
	requireSameList(t, low, high)

	// The member with the higher limit must not accept what the other has refused.
	if _, err := addLearner(t, low, "http://127.0.0.1:2"); err == nil || !strings.Contains(err.Error(), "too many learner") {
		t.Fatalf("a second learner through the lower limit: %v", err)
	}
	fill(t, high, 0, 1, 1, 10)
	requireSameList(t, low, high)

	forgetRefusals(t, low)
	harness.Must(t, joiner.Launch())
	promote(t, cluster, joiner, id)
	requireSameList(t, low, high)
}

// addVoterAfterRefusal adds a voter, without starting it, at the URL of a learner that etcd has refused.
func addVoterAfterRefusal(t *testing.T, cluster *harness.Cluster, etcd string) *harness.Server {
	t.Helper()
	first, voter := cluster.Members[0], cluster.Join(etcd)
	spare, err := addLearner(t, first, "http://127.0.0.1:1")
	harness.Must(t, err)
	if _, err = addLearner(t, first, voter.PeerURL); err == nil {
		t.Fatal("etcd has accepted a second learner")
	}
	member(first, "remove", spare).Expect(t, 0, "")
	// Within the same second, the voter would get the ID of the refused learner.
	time.Sleep(time.Second)
	first.Etcdctl("member", "add", voter.Name, "--peer-urls", voter.PeerURL).Expect(t, 0, "")
	return voter
}

// The joiner accepts a learner that the cluster has refused, and whose URL a voter has taken since.
func TestJoinerWithHigherLimitKeepsAVoter(t *testing.T) {
	t.Parallel()
	etcd := harness.Tool(t, "etcd")
	cluster := harness.StartCluster(t, oldOptions(), etcd)
	voter := addVoterAfterRefusal(t, cluster, etcd)
	voter.Restart(t)

	s, id := joinAsLearner(t, cluster, "", "--max-learners=2")
	promote(t, cluster, s, id)
	if want := fmt.Sprintf(`"peerURLs":[%q],"name":%q`, voter.PeerURL, voter.Name); !strings.Contains(ownList(s), want) {
		t.Fatalf("chorad's list lacks the voter: %s", ownList(s))
	}
}

// overlookLearner returns a learner, not yet started, that etcd has added and that `low` has refused and forgotten.
// etcd's entries have no limit, so the member uses its own.
func overlookLearner(t *testing.T, binary string) (cluster *harness.Cluster, low, joiner *harness.Server, id uint64) {
	etcd := harness.Tool(t, "etcd")
	cluster, _, low = startUnequal(t, etcd)
	third, thirdID := joinAsLearner(t, cluster, etcd)
	promote(t, cluster, third, thirdID)
	joiner, id = addAsSecondLearner(t, cluster, binary)
	forgetRefusals(t, low)
	// The new member could otherwise take its list from chorad, or never hear of its leader.
	low.Shutdown(t)
	return cluster, low, joiner, id
}

func TestMemberThatMissesAnEtcdLearnerExits(t *testing.T) {
	t.Parallel()
	cluster, low, joiner, id := overlookLearner(t, harness.Tool(t, "etcd"))
	harness.Must(t, joiner.Launch())
	joiner.AwaitLog(t, "published local member")
	reason := fmt.Sprintf("member %x is missing from this member's list.*etcdctl member remove", id)
	requireRefusal(t, low, reason)
	requireRefusal(t, low, reason)
	fill(t, cluster.Members[0], 0, 1, 1, 10)
}

// The member refuses a voter for the URL of a learner that only it has accepted. No promotion follows.
func TestMemberThatMissesAnEtcdVoterExits(t *testing.T) {
	t.Parallel()
	etcd := harness.Tool(t, "etcd")
	cluster := harness.NewCluster(t, oldOptions(), etcd, etcd, "")
	first, high := cluster.Members[0], cluster.Members[2]
	high.AddArgs("--max-learners=2")
	harness.Must(t, cluster.Run())
	first.AwaitVersion(t)
	voter := addVoterAfterRefusal(t, cluster, etcd)
	forgetRefusals(t, high)
	high.Shutdown(t)
	voter.Restart(t)
	requireRefusal(t, high, "is missing from this member's list")
}

func TestMemberThatMissesAChoradLearnerAddsIt(t *testing.T) {
	t.Parallel()
	cluster, low, joiner, id := overlookLearner(t, "")
	harness.Must(t, joiner.Launch())
	joiner.AwaitLog(t, "published local member")
	// The second startup finds a member that the newest snapshot record lacks.
	for range 2 {
		switchTo(t, low, harness.Chorad(t))
		requireSameList(t, low, cluster.Members[0])
	}
	promote(t, cluster, joiner, id)
	requireSameList(t, low, cluster.Members[0])
}
