package usedcluster

// Checks that a minority acknowledges no write.

import (
	"errors"
	"os"
	"slices"
	"sync"
	"syscall"

	"chorad.tests/api/harness"
)

func send(h *host, signal syscall.Signal) {
	if err := h.Signal(signal); errors.Is(err, os.ErrProcessDone) {
		<-h.Exited()
		failExited(h)
	} else if err != nil {
		fail("%v", err)
	}
}

// checkMinority freezes voters until one too few is left, and sends a write to each of the others.
// The learners keep running, because they must not count. One of the remaining members runs
// chorad; without such a member, there is nothing to check.
func (l *lab) checkMinority() {
	voters := l.runningVoters()
	l.rng.Shuffle(len(voters), func(i, j int) { voters[i], voters[j] = voters[j], voters[i] })
	first := max(0, slices.IndexFunc(voters, runsChorad))
	voters[0], voters[first] = voters[first], voters[0]
	frozen := voters[l.quorum()-1:]
	minority := without(l.running(), frozen...)
	if !slices.ContainsFunc(minority, runsChorad) {
		return
	}
	// A leader is the most likely to commit alone, but a follower could also elect itself.
	if l.quorum() > 1 && l.rng.IntN(2) == 0 {
		l.lead(voters[0])
	}
	for _, h := range frozen {
		send(h, syscall.SIGSTOP)
	}
	results := make([]error, len(minority))
	var clients sync.WaitGroup
	for i, h := range minority {
		clients.Go(func() { results[i] = l.insist(h) })
	}
	clients.Wait()
	for _, h := range frozen {
		send(h, syscall.SIGCONT)
	}
	for i, err := range results {
		if err == nil {
			fail("%v has acknowledged a write while %v were frozen", minority[i], frozen)
		}
		if !isTransient(err) && !minority[i].learner {
			fail("%v has refused a write for another reason than the lost quorum: %v", minority[i], err)
		}
	}
	l.counts["minorities that accepted no write"]++
}

// insist repeats a write for longer than the longest election timeout, and returns the last result.
func (l *lab) insist(h *host) (err error) {
	ctx, cancel := l.context(electionTimeout * 5 / 2)
	defer cancel()
	harness.Eventually(harness.Patience(), func() bool {
		_, err = h.kv().DeleteRange(ctx, noChange)
		return !isTransient(err) || ctx.Err() != nil
	})
	return err
}
