package memberrestore

// The return to the old data of members that were killed.

import (
	"regexp"
	"strings"
	"testing"

	"chorad.tests/api/harness"
)

const neverFlush = "--backend-batch-interval=1h"

// The WAL records that the last write is committed only with the next one.
func TestWayBackKeepsTheLastWrite(t *testing.T) {
	t.Parallel()
	s := startSite(t, 2, autoRejoin, neverFlush)
	s.put("saved")
	snapshot := s.saveSnapshot()
	s.put("last")
	s.Kill()

	out := s.inside(s.first, "snapshot", "restore", snapshot).Expect(t, 0, "")
	s.startWith("saved")
	s.Kill()
	advice := regexp.MustCompile(`restore again with: chorad (.*)`).FindStringSubmatch(out)[1]
	s.inside(s.first, strings.Fields(advice)...).Expect(t, 0, "The WAL has no later entries")
	s.startWith("last")
}

func TestWayBackFindsTheWritesThatTheRestoredMemberLacked(t *testing.T) {
	t.Parallel()
	s := startSite(t, 3, autoRejoin, neverFlush)
	s.put("saved")
	snapshot := s.saveSnapshot()
	s.first.Kill()
	harness.Await(t, "a write", func() bool { return s.Members[1].Etcdctl("put", "k", "last").Code == 0 })
	s.Kill()

	s.inside(s.first, "snapshot", "restore", snapshot).Expect(t, 0, `only other members .*"chorad recover inspect --data-dir DIR"`)
	s.startWith("saved")
	s.Kill()
	type logEnd struct {
		Term  uint64 `json:"last_term"`
		Index uint64 `json:"last_index"`
	}
	var best *harness.Server
	var newest logEnd
	for _, m := range s.Members {
		end := decode[logEnd](t, s.inside(m, "recover", "inspect", "--data-dir", oldData(m)[0]).Expect(t, 0, ""))
		if end.Term > newest.Term || end.Term == newest.Term && end.Index > newest.Index {
			best, newest = m, end
		}
	}
	s.inside(best, "snapshot", "restore", oldData(best)[0], "--skip-hash-check").Expect(t, 0, "")
	s.startWith("last")
}
