package usedcluster

// The steps around a learner that exceeds one member's --max-learners.

import (
	"fmt"
	"strings"
	"time"
)

// awaitRaftSnapshot appends entries until the chorad member has saved a snapshot after the current ones.
func (l *lab) awaitRaftSnapshot(name string) {
	h := l.host(name)
	logged := len(h.Log())
	l.await(fmt.Sprint("a Raft snapshot of ", h), func() error {
		l.appendEntries(l.anyVoter(), 10)
		// The first one may have been under way.
		if count := strings.Count(h.Log()[logged:], "saved snapshot record"); count < 2 {
			return fmt.Errorf("it has saved %d of 2", count)
		}
		return nil
	})
}

// joinOverlooked starts a learner that the strict member does not list. The leader must be one that does.
func (l *lab) joinOverlooked(name string, s setup, promote bool, strictName, leaderName string, mayExit bool) {
	h, strict, leader := l.host(name), l.host(strictName), l.host(leaderName)
	l.lead(leader)
	l.launch(h, s)
	admit := func() {
		l.await(fmt.Sprint("the name of ", h), func() error {
			l.lead(leader)
			return l.comparePeerMembers(leader)
		})
		l.awaitServing(h)
		if promote {
			l.promote(h, leader)
		}
		strict.overlooks = nil
		l.check()
	}
	problem := failureOf(admit)
	if problem == "" {
		l.counts["overlooked learners that chorad added later"]++
		return
	}
	select {
	case <-strict.Exited():
	case <-time.After(10 * electionTimeout):
	}
	if !mayExit || strict.Alive() || !strings.Contains(lastWords(strict), "is missing from this member's list") {
		fail("%s", problem)
	}
	l.counts["overlooked learners that made chorad exit"]++
	strict.disconnect()
	admit()
}
