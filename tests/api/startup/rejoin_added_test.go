package startup

// An added member loses a directory that only some of its peers have seen.

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"chorad.tests/api/harness"
)

const deferredLog = "a new member has to wait"

func hasRecorded(s *harness.Server, id uint64) bool {
	return strings.Contains(harness.IdentityTextOf(s), fmt.Sprintf(" %x=", id))
}

// introduce starts a founder, and waits until it has recorded or deferred the added member.
// That member starts second, because it needs the founder's member list.
func introduce(t *testing.T, founder, added *harness.Server, id uint64) {
	t.Helper()
	harness.LaunchMembers(t, founder)
	harness.AwaitCondition(t, founder, "it serves its member list", func() bool {
		response, err := founder.HTTP(time.Second).Get(founder.PeerURL + "/members")
		return err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK
	})
	if !added.Alive() {
		harness.LaunchMembers(t, added)
	}
	harness.AwaitCondition(t, founder, "it sees the added member", func() bool {
		return hasRecorded(founder, id) || strings.Contains(founder.Log(), deferredLog)
	})
}

// addAndStop adds a member without starting it, and stops the founders.
func addAndStop(t *testing.T, cluster *harness.Cluster, isLearner bool) (*harness.Server, uint64) {
	t.Helper()
	added := cluster.Join("")
	founders := cluster.Others(added)
	harness.PutOnce(t, founders[0], "before")
	client := harness.NewClient(t, founders[0])
	add := client.MemberAdd
	if isLearner {
		add = client.MemberAddAsLearner
	}
	response, err := add(harness.Context(t), []string{added.PeerURL})
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range founders {
		harness.PutDurably(t, s, "after the addition")
		harness.AwaitHistoryID(t, s)
	}
	for _, s := range founders {
		s.Kill()
	}
	return added, response.Member.ID
}

// loseFirstDirectory adds a fourth member, which runs with the first two founders and is then
// emptied. It leaves that member running with the third founder, which has not seen it before.
func loseFirstDirectory(t *testing.T, isLearner bool, args ...string) (*harness.Cluster, uint64) {
	t.Helper()
	cluster := foundedCluster(t, append(args, noReconfigCheckFlag)...)
	added, id := addAndStop(t, cluster, isLearner)
	witnesses, unaware := cluster.Members[:2], cluster.Members[2]
	for _, s := range witnesses {
		introduce(t, s, added, id)
	}
	for _, s := range witnesses {
		harness.PutDurably(t, s, "with the first directory")
		harness.AwaitCondition(t, s, "it records the added member", func() bool { return hasRecorded(s, id) })
	}
	for _, s := range witnesses {
		s.Kill()
	}
	harness.EmptyMembers(t, added)
	introduce(t, unaware, added, id)
	harness.AwaitHistoryID(t, added)
	return cluster, id
}

// If the third founder recorded the second directory, neither half would have a quorum.
func TestEmptiedFourthVoterKeepsFoundersTogether(t *testing.T) {
	t.Parallel()
	cluster, id := loseFirstDirectory(t, false)
	founders := cluster.Members[:3]
	harness.LaunchMembers(t, founders[:2]...)
	for _, s := range founders {
		harness.PutOnce(t, s, "after")
	}
	if _, err := harness.NewClient(t, founders[2]).MemberRemove(harness.Context(t), id); err != nil {
		t.Fatal(err)
	}
}

func TestEmptiedFourthVoterRejoinsOnlyWithQuorum(t *testing.T) {
	t.Parallel()
	cluster, id := loseFirstDirectory(t, false, harness.AutoRejoinFlag)
	added := cluster.Members[3]
	harness.LaunchMembers(t, cluster.Members[0])
	harness.AwaitLogs(t, refusedHistory, added)
	if added.WaitLog("restarting to rejoin", 2*time.Second) {
		t.Fatalf("%s gave up its directory without a quorum", added.Name)
	}

	harness.LaunchMembers(t, cluster.Members[1])
	harness.RequireRejoined(t, cluster, "with the first directory", added)
	harness.RequireMember(t, added, id, false)
}

func TestEmptiedLearnerRejoins(t *testing.T) {
	t.Parallel()
	cluster, id := loseFirstDirectory(t, true, harness.AutoRejoinFlag)
	witnesses, added := cluster.Members[:2], cluster.Members[3]
	harness.LaunchMembers(t, witnesses...)
	harness.AwaitLogs(t, harness.RejoinedLog, added)
	ours, theirs := harness.NewClient(t, added), harness.NewClient(t, witnesses[0])
	harness.Await(t, "the promotion of the learner under its new id", func() bool {
		status, err := ours.Status(harness.Context(t), added.ClientURL)
		if err == nil && status.IsLearner {
			_, err = theirs.MemberPromote(harness.Context(t), status.Header.MemberId)
		}
		return err == nil
	})
	harness.RequireRejoined(t, cluster, "before", added)
	harness.RequireMember(t, added, id, false)
}

// The fourth of four founders starts late, and runs without the third before it is emptied.
func TestEmptiedLateFounderRejoins(t *testing.T) {
	t.Parallel()
	for _, hasRun := range []bool{false, true} {
		t.Run(fmt.Sprint("third has run ", hasRun), func(t *testing.T) {
			t.Parallel()
			cluster := harness.NewCluster(t, harness.Options{Args: []string{harness.AutoRejoinFlag}}, "", "", "", "")
			witnesses, unaware, late := cluster.Members[:2], cluster.Members[2], cluster.Members[3]
			harness.LaunchMembers(t, witnesses...)
			if hasRun {
				harness.LaunchMembers(t, unaware)
				harness.PutDurably(t, unaware, "before")
				harness.AwaitHistoryID(t, unaware)
				unaware.Kill()
			}
			harness.LaunchMembers(t, late)
			harness.PutOnce(t, late, "with the first directory")
			id := harness.MemberID(t, late)
			for _, s := range witnesses {
				harness.AwaitCondition(t, s, "it records the late founder", func() bool { return hasRecorded(s, id) })
			}
			for _, s := range witnesses {
				s.Kill()
			}
			harness.EmptyMembers(t, late)
			introduce(t, unaware, late, id)
			if hasRun {
				harness.AwaitHistoryID(t, late)
			}

			harness.LaunchMembers(t, witnesses...)
			harness.RequireRejoined(t, cluster, "with the first directory", late)
		})
	}
}

// The first directory has met one founder at a time, so it took part in no quorum.
func TestEmptiedVoterThatMetNoQuorumKeepsItsID(t *testing.T) {
	t.Parallel()
	cluster := foundedCluster(t, noReconfigCheckFlag)
	added, id := addAndStop(t, cluster, false)
	for _, s := range cluster.Members[:2] {
		introduce(t, s, added, id)
		s.Kill()
	}
	harness.EmptyMembers(t, added)
	introduce(t, cluster.Members[2], added, id)

	harness.LaunchMembers(t, cluster.Members[0])
	harness.PutOnce(t, added, "after")
	harness.LaunchMembers(t, cluster.Members[1])
	harness.RequireKey(t, cluster.Members[1], "after")
	harness.RequireMember(t, added, id, true)
}

// The remaining founder reaches a majority of four only with both new members.
func TestTwoNewVotersCompleteQuorum(t *testing.T) {
	t.Parallel()
	cluster := harness.StartCluster(t, harness.Options{Args: []string{noReconfigCheckFlag}}, harness.ThreeMembers[:2]...)
	harness.AwaitHistory(t, cluster)
	first := cluster.Join("")
	if _, err := harness.NewClient(t, cluster.Members[0]).MemberAdd(harness.Context(t), []string{first.PeerURL}); err != nil {
		t.Fatal(err)
	}
	second := cluster.Join("")
	first.Cluster = second.Cluster
	response, err := harness.NewClient(t, cluster.Members[0]).MemberAdd(harness.Context(t), []string{second.PeerURL})
	if err != nil {
		t.Fatal(err)
	}
	harness.FlushStore(t, harness.NewClient(t, cluster.Members[0]).ActiveConnection())
	cluster.Kill()

	introduce(t, cluster.Members[0], second, response.Member.ID)
	harness.AwaitLogs(t, deferredLog, cluster.Members[0])
	harness.LaunchMembers(t, first)
	harness.PutOnce(t, first, "after")
}

// The added member has the whole log of a store without keys, so it is not new. The founder that missed the
// removal still counts four voters, and has to vote for it.
func TestMemberOfEmptyStoreIsNotDeferred(t *testing.T) {
	t.Parallel()
	cluster := harness.AwaitHistory(t, foundedCluster(t, noReconfigCheckFlag))
	added := cluster.Join("")
	removed, lost, stale := cluster.Members[0], cluster.Members[1], cluster.Members[2]
	client := harness.NewClient(t, stale)
	if _, err := client.MemberAdd(harness.Context(t), []string{added.PeerURL}); err != nil {
		t.Fatal(err)
	}
	harness.FlushStore(t, client.ActiveConnection())
	stale.Kill()
	if err := added.Run(); err != nil {
		t.Fatal(err)
	}
	id := harness.MemberID(t, removed)
	client = harness.NewClient(t, added)
	harness.Await(t, "the removal", func() bool {
		_, err := client.MemberRemove(harness.Context(t), id)
		return err == nil || errors.Is(err, rpctypes.ErrMemberNotFound)
	})
	removed.Kill()
	lost.Kill()

	harness.LaunchMembers(t, stale)
	harness.PutOnce(t, added, "after")
}

// The cluster cannot tell from its member list that the added member has run.
func TestUnpublishedMemberWithLostEntriesGetsOffer(t *testing.T) {
	t.Parallel()
	cluster := foundedCluster(t, harness.AutoRejoinFlag, noReconfigCheckFlag)
	founder, added := cluster.Members[0], cluster.Join("")
	harness.PutOnce(t, founder, "before")
	response, err := harness.NewClient(t, founder).MemberAddAsLearner(harness.Context(t), []string{added.PeerURL})
	if err != nil {
		t.Fatal(err)
	}
	for flag, want := range map[string]int{"": http.StatusConflict, "lost=1 ": http.StatusOK} {
		body := fmt.Sprintf(`{"identity":"%s%x=1","id":%[2]d,"peerURLs":[%q]}`, flag, response.Member.ID, added.PeerURL)
		harness.AwaitCondition(t, founder, fmt.Sprint("it responds with status ", want), func() bool {
			request, err := http.NewRequest(http.MethodGet, founder.PeerURL+"/chorad/rejoin/offer", strings.NewReader(body))
			if err != nil {
				t.Fatal(err)
			}
			offer, err := founder.HTTP(time.Second).Do(request)
			return err == nil && offer.Body.Close() == nil && offer.StatusCode == want
		})
	}
}

// With three voters, each founder can commit its own writes with one of the directories.
func TestSidesOfEmptiedThirdVoterStayApart(t *testing.T) {
	t.Parallel()
	cluster := harness.StartCluster(t, harness.Options{Args: []string{noReconfigCheckFlag}}, harness.ThreeMembers[:2]...)
	added, id := addAndStop(t, cluster, false)
	first, second := cluster.Members[0], cluster.Members[1]
	introduce(t, first, added, id)
	harness.PutDurably(t, first, "first side")
	first.Kill()
	harness.EmptyMembers(t, added)
	introduce(t, second, added, id)
	harness.PutDurably(t, second, "second side")
	added.Kill()

	harness.LaunchMembers(t, first)
	harness.AwaitLogs(t, refusedHistory, first)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
	defer cancel()
	if _, err := harness.NewClient(t, second).Put(ctx, "merged", "yes"); err == nil {
		t.Fatal("the two sides have formed a quorum")
	}
}
