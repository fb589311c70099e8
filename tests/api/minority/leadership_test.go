package minority

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"chorad.tests/api/harness"
)

var transfereeField = regexp.MustCompile(`"transferee-member-id":"([0-9a-f]+)"`)

func newCluster(t *testing.T) *harness.Cluster {
	// A shorter election timeout would let a busy machine cause elections.
	return harness.NewCluster(t, harness.Options{}, "", "", "")
}

func idOf(t *testing.T, s *harness.Server) (id string) {
	harness.Await(t, "the status of "+s.Name, func() bool {
		status := statusOf(t, s)
		id = fmt.Sprintf("%x", status.GetHeader().GetMemberId())
		return status != nil
	})
	return id
}

// awaitLeader waits until one of the members leads. It writes, because an idle member keeps
// reporting the duration of its last sync.
func awaitLeader(t *testing.T, members ...*harness.Server) (leader *harness.Server) {
	t.Helper()
	if !harness.Eventually(3*harness.Patience(), func() bool {
		time.Sleep(100 * time.Millisecond)
		for _, leader = range members {
			if put(t, leader) != nil {
				continue
			}
			if status := statusOf(t, leader); status != nil && status.Leader == status.Header.MemberId {
				return true
			}
		}
		return false
	}) {
		t.Fatal("none of the expected members becomes the leader")
	}
	return leader
}

// transferees lists the IDs of the members to which a server log shows a transfer.
func transferees(log string) (ids []string) {
	for _, match := range transfereeField.FindAllStringSubmatch(log, -1) {
		ids = append(ids, match[1])
	}
	return ids
}

func startWithPriority(t *testing.T, s *harness.Server, priority int) {
	t.Helper()
	s.AddArgs(fmt.Sprint("--leader-priority=", priority))
	s.Restart(t)
}

// A member with the highest priority that others cannot dial is passed over in favor of one
// with a lower priority, which starts later.
func TestUndialedMemberReceivesNoLeadership(t *testing.T) {
	t.Parallel()
	for name, blocksLeader := range map[string]bool{"by any member": true, "by a follower": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cluster := newCluster(t)
			undialed, others := cluster.Members[0], cluster.Members[1:]
			var blocked atomic.Pointer[string]
			cluster.FilterPeerRequests(undialed, func(r *http.Request) bool {
				id := blocked.Load()
				return id != nil && (blocksLeader || r.Header.Get("X-Server-From") == *id)
			})
			harness.Must(t, cluster.Run())
			undialedID := idOf(t, undialed)
			undialed.Shutdown(t)
			first := awaitLeader(t, others...)
			second := others[1-slices.Index(others, first)]
			secondID := idOf(t, second)
			blocked.Store(&secondID)
			before := len(first.Log())

			startWithPriority(t, undialed, 9)
			if !blocksLeader {
				harness.Await(t, "the leader notices the missing dial", func() bool {
					return strings.Contains(first.Log(), "not every voter can dial a member")
				})
			}
			second.Shutdown(t)
			// While `second` is down, both other members have been dialed equally often. The
			// writes outlast the five election timeouts after which leadership would move.
			for end := time.Now().Add(8 * time.Second); !blocksLeader && time.Now().Before(end); {
				awaitLeader(t, first, undialed)
			}
			startWithPriority(t, second, 5)
			// The undialed member can still win an election.
			if awaitLeader(t, second, undialed) == second && blocksLeader {
				second.Shutdown(t)
			}
			if slices.Contains(transferees(first.Log()[before:]+second.Log()), undialedID) {
				t.Fatal("leadership was transferred to the member that cannot be dialed")
			}
		})
	}
}

// A member that has crashed twice as leader waits longer than one with a lower priority,
// also under a leader that was a follower at the last crash.
func TestCrashingLeaderWaitsLonger(t *testing.T) {
	t.Parallel()
	cluster := newCluster(t)
	crashing, others := cluster.Members[0], cluster.Members[1:]
	crashing.AddArgs("--leader-priority=9")
	harness.Must(t, cluster.Run())
	var interim *harness.Server
	// With priority 0, the member does not take over before the others are ready.
	for _, priority := range []int{9, 0} {
		awaitLeader(t, crashing)
		for _, s := range others {
			harness.Await(t, s.Name+" writes through the leader", func() bool { return put(t, s) == nil })
		}
		crashing.Kill()
		interim = awaitLeader(t, others...)
		startWithPriority(t, crashing, priority)
	}

	witness := others[1-slices.Index(others, interim)]
	interimID := idOf(t, interim)
	restart := func(s *harness.Server, priority int) {
		s.Shutdown(t)
		startWithPriority(t, s, priority)
		harness.Await(t, s.Name+" has rejoined", func() bool { return put(t, s) == nil })
	}
	// The witness is now the only member with a priority above 0.
	restart(interim, 0)
	awaitLeader(t, witness)
	before := len(witness.Log())
	// Without its failures, the crashing member would be stable first.
	restart(crashing, 9)
	restart(interim, 5)
	awaitLeader(t, interim, crashing)
	if ids := transferees(witness.Log()[before:]); len(ids) == 0 || ids[0] != interimID {
		t.Fatalf("the witness transferred leadership to %v; want the stable member %s first", ids, interimID)
	}
	if harness.Release() {
		awaitLeader(t, crashing)
	}
}
