package api

// An added member loses its directory before it has received an entry. Only some of its peers
// have seen that directory, and one of the others gives it the history id.

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"chorad.tests/api/harness"
)

func identityText(s *harness.Server) string {
	text, _ := os.ReadFile(filepath.Join(s.DataDir, "member/wal/identity"))
	return string(text)
}

func awaitHistoryID(t *testing.T, s *harness.Server) {
	t.Helper()
	harness.Await(t, "the history id of "+s.Name, func() bool {
		text := identityText(s)
		return text != "" && !strings.Contains(text, " history=0 ")
	})
}

func awaitDirectoryOf(t *testing.T, s *harness.Server, member uint64) {
	t.Helper()
	harness.Await(t, s.Name+" records the directory of the added member", func() bool {
		return strings.Contains(identityText(s), fmt.Sprintf(" %x=", member))
	})
}

// loseFirstDirectory adds a fourth member, lets the first `witnesses` founders record its
// directory, and empties it. One founder runs at a time, so there is no leader. All members
// are stopped afterwards.
func loseFirstDirectory(t *testing.T, isLearner bool, witnesses int) (*harness.Cluster, uint64) {
	t.Helper()
	cluster := foundedCluster(t, autoRejoin, noReconfigCheckFlag)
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
	if err := added.Launch(); err != nil {
		t.Fatal(err)
	}
	for _, s := range founders[:witnesses] {
		launchMembers(t, s)
		awaitDirectoryOf(t, s, response.Member.ID)
		s.Kill()
	}
	emptyMembers(t, added)
	return cluster, response.Member.ID
}

func TestRejoinWhenQuorumRefusesAddedMember(t *testing.T) {
	t.Parallel()
	cluster, id := loseFirstDirectory(t, true, 2)
	witnesses, unaware, added := cluster.Members[:2], cluster.Members[2], cluster.Members[3]
	launchMembers(t, unaware, added)
	awaitHistoryID(t, added)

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

// The other founders accept the second directory, and have no quorum without it.
func TestNoRejoinWhenMinorityRefusesAddedMember(t *testing.T) {
	t.Parallel()
	cluster, id := loseFirstDirectory(t, false, 1)
	witness, unaware, added := cluster.Members[0], cluster.Members[1:3], cluster.Members[3]
	launchMembers(t, unaware[0], added)
	awaitHistoryID(t, added)
	awaitDirectoryOf(t, unaware[0], id)

	launchMembers(t, witness)
	awaitLogs(t, "a member's data directory was lost or replaced", added)
	if added.WaitLog("restarting to rejoin", 2*time.Second) {
		t.Fatalf("%s gave up its directory without a quorum", added.Name)
	}
	witness.Kill()
	launchMembers(t, unaware[1])
	putOnce(t, added, "after")
	requireMember(t, added, id, true)
}
