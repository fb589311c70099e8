package api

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
	return strings.Contains(identityTextOf(s), fmt.Sprintf(" %x=", id))
}

// introduce starts a founder, and waits until it has recorded or deferred the added member.
// That member starts second, because it needs the founder's member list.
func introduce(t *testing.T, founder, added *harness.Server, id uint64) {
	t.Helper()
	launchMembers(t, founder)
	awaitCondition(t, founder, "it serves its member list", func() bool {
		response, err := founder.HTTP(time.Second).Get(founder.PeerURL + "/members")
		return err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK
	})
	if !added.Alive() {
		launchMembers(t, added)
	}
	awaitCondition(t, founder, "it sees the added member", func() bool {
		return hasRecorded(founder, id) || strings.Contains(founder.Log(), deferredLog)
	})
}

// addAndStop adds a member without starting it, and stops the founders.
func addAndStop(t *testing.T, cluster *harness.Cluster, isLearner bool) (*harness.Server, uint64) {
	t.Helper()
	added := cluster.Join("")
	founders := cluster.Others(added)
	putOnce(t, founders[0], "before")
	client := httpClient(t, founders[0])
	add := client.MemberAdd
	if isLearner {
		add = client.MemberAddAsLearner
	}
	response, err := add(timeout(t), []string{added.PeerURL})
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range founders {
		putDurably(t, s, "after the addition")
		awaitHistoryID(t, s)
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
		putDurably(t, s, "with the first directory")
		awaitCondition(t, s, "it records the added member", func() bool { return hasRecorded(s, id) })
	}
	for _, s := range witnesses {
		s.Kill()
	}
	emptyMembers(t, added)
	introduce(t, unaware, added, id)
	awaitHistoryID(t, added)
	return cluster, id
}

// If the third founder recorded the second directory, neither half would have a quorum.
func TestEmptiedFourthVoterKeepsFoundersTogether(t *testing.T) {
	t.Parallel()
	cluster, id := loseFirstDirectory(t, false)
	founders := cluster.Members[:3]
	launchMembers(t, founders[:2]...)
	for _, s := range founders {
		putOnce(t, s, "after")
	}
	if _, err := httpClient(t, founders[2]).MemberRemove(timeout(t), id); err != nil {
		t.Fatal(err)
	}
}

func TestEmptiedFourthVoterRejoinsOnlyWithQuorum(t *testing.T) {
	t.Parallel()
	cluster, id := loseFirstDirectory(t, false, autoRejoin)
	added := cluster.Members[3]
	launchMembers(t, cluster.Members[0])
	awaitLogs(t, refusedHistory, added)
	if added.WaitLog("restarting to rejoin", 2*time.Second) {
		t.Fatalf("%s gave up its directory without a quorum", added.Name)
	}

	launchMembers(t, cluster.Members[1])
	requireRejoined(t, cluster, "with the first directory", added)
	requireMember(t, added, id, false)
}

func TestEmptiedLearnerRejoins(t *testing.T) {
	t.Parallel()
	cluster, id := loseFirstDirectory(t, true, autoRejoin)
	witnesses, added := cluster.Members[:2], cluster.Members[3]
	launchMembers(t, witnesses...)
	awaitLogs(t, rejoinedLog, added)
	ours, theirs := httpClient(t, added), httpClient(t, witnesses[0])
	harness.Await(t, "the promotion of the learner under its new id", func() bool {
		status, err := ours.Status(timeout(t), added.ClientURL)
		if err == nil && status.IsLearner {
			_, err = theirs.MemberPromote(timeout(t), status.Header.MemberId)
		}
		return err == nil
	})
	requireRejoined(t, cluster, "before", added)
	requireMember(t, added, id, false)
}

// The fourth of four founders starts late, and runs without the third before it is emptied.
func TestEmptiedLateFounderRejoins(t *testing.T) {
	t.Parallel()
	for _, hasRun := range []bool{false, true} {
		t.Run(fmt.Sprint("third has run ", hasRun), func(t *testing.T) {
			t.Parallel()
			cluster := harness.NewCluster(t, harness.Options{Args: []string{autoRejoin}}, "", "", "", "")
			witnesses, unaware, late := cluster.Members[:2], cluster.Members[2], cluster.Members[3]
			launchMembers(t, witnesses...)
			if hasRun {
				launchMembers(t, unaware)
				putDurably(t, unaware, "before")
				awaitHistoryID(t, unaware)
				unaware.Kill()
			}
			launchMembers(t, late)
			putOnce(t, late, "with the first directory")
			id := memberID(t, late)
			for _, s := range witnesses {
				awaitCondition(t, s, "it records the late founder", func() bool { return hasRecorded(s, id) })
			}
			for _, s := range witnesses {
				s.Kill()
			}
			emptyMembers(t, late)
			introduce(t, unaware, late, id)
			if hasRun {
				awaitHistoryID(t, late)
			}

			launchMembers(t, witnesses...)
			requireRejoined(t, cluster, "with the first directory", late)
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
	emptyMembers(t, added)
	introduce(t, cluster.Members[2], added, id)

	launchMembers(t, cluster.Members[0])
	putOnce(t, added, "after")
	launchMembers(t, cluster.Members[1])
	requireKey(t, cluster.Members[1], "after")
	requireMember(t, added, id, true)
}

// The remaining founder reaches a majority of four only with both new members.
func TestTwoNewVotersCompleteQuorum(t *testing.T) {
	t.Parallel()
	cluster := harness.StartCluster(t, harness.Options{Args: []string{noReconfigCheckFlag}}, three[:2]...)
	awaitHistory(t, cluster)
	first := cluster.Join("")
	if _, err := httpClient(t, cluster.Members[0]).MemberAdd(timeout(t), []string{first.PeerURL}); err != nil {
		t.Fatal(err)
	}
	second := cluster.Join("")
	first.Cluster = second.Cluster
	response, err := httpClient(t, cluster.Members[0]).MemberAdd(timeout(t), []string{second.PeerURL})
	if err != nil {
		t.Fatal(err)
	}
	flushStore(t, httpClient(t, cluster.Members[0]).ActiveConnection())
	cluster.Kill()

	introduce(t, cluster.Members[0], second, response.Member.ID)
	awaitLogs(t, deferredLog, cluster.Members[0])
	launchMembers(t, first)
	putOnce(t, first, "after")
}

// The added member has the whole log of a store without keys, so it is not new. The founder that missed the
// removal still counts four voters, and has to vote for it.
func TestMemberOfEmptyStoreIsNotDeferred(t *testing.T) {
	t.Parallel()
	cluster := awaitHistory(t, foundedCluster(t, noReconfigCheckFlag))
	added := cluster.Join("")
	removed, lost, stale := cluster.Members[0], cluster.Members[1], cluster.Members[2]
	client := httpClient(t, stale)
	if _, err := client.MemberAdd(timeout(t), []string{added.PeerURL}); err != nil {
		t.Fatal(err)
	}
	flushStore(t, client.ActiveConnection())
	stale.Kill()
	if err := added.Run(); err != nil {
		t.Fatal(err)
	}
	id := memberID(t, removed)
	client = httpClient(t, added)
	harness.Await(t, "the removal", func() bool {
		_, err := client.MemberRemove(timeout(t), id)
		return err == nil || errors.Is(err, rpctypes.ErrMemberNotFound)
	})
	removed.Kill()
	lost.Kill()

	launchMembers(t, stale)
	putOnce(t, added, "after")
}

// The cluster cannot tell from its member list that the added member has run.
func TestUnpublishedMemberWithLostEntriesGetsOffer(t *testing.T) {
	t.Parallel()
	cluster := foundedCluster(t, autoRejoin, noReconfigCheckFlag)
	founder, added := cluster.Members[0], cluster.Join("")
	putOnce(t, founder, "before")
	response, err := httpClient(t, founder).MemberAddAsLearner(timeout(t), []string{added.PeerURL})
	if err != nil {
		t.Fatal(err)
	}
	for flag, want := range map[string]int{"": http.StatusConflict, "lost=1 ": http.StatusOK} {
		body := fmt.Sprintf(`{"identity":"%s%x=1","id":%[2]d,"peerURLs":[%q]}`, flag, response.Member.ID, added.PeerURL)
		awaitCondition(t, founder, fmt.Sprint("it responds with status ", want), func() bool {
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
	cluster := harness.StartCluster(t, harness.Options{Args: []string{noReconfigCheckFlag}}, three[:2]...)
	added, id := addAndStop(t, cluster, false)
	first, second := cluster.Members[0], cluster.Members[1]
	introduce(t, first, added, id)
	putDurably(t, first, "first side")
	first.Kill()
	emptyMembers(t, added)
	introduce(t, second, added, id)
	putDurably(t, second, "second side")
	added.Kill()

	launchMembers(t, first)
	awaitLogs(t, refusedHistory, first)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
	defer cancel()
	if _, err := httpClient(t, second).Put(ctx, "merged", "yes"); err == nil {
		t.Fatal("the two sides have formed a quorum")
	}
}
