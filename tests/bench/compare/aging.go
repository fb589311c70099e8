package main

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"
)

const (
	agingPoll = 10 * time.Millisecond
	// Requests that were due so much earlier may have met a round, and those
	// behind it queue up with what it has held back.
	agingMargin = 5 * time.Millisecond
)

// aging knows when the kernel's kdamond has had a processor. It does so in rounds
// of several milliseconds, and who wakes up behind it waits, whether that is a
// thread of the server or of this program: twice a second that makes a p99.
type aging struct {
	stop   func()
	mu     sync.Mutex
	rounds []round
}

type round struct{ from, to time.Time }

// agingThreads are their statistics, which change whenever they have run.
func agingThreads() (stats []string) {
	names, _ := filepath.Glob("/proc/[0-9]*/comm")
	for _, name := range names {
		if comm, _ := os.ReadFile(name); bytes.HasPrefix(comm, []byte("kdamond")) {
			stats = append(stats, filepath.Join(filepath.Dir(name), "schedstat"))
		}
	}
	return stats
}

// watchAging is nil on a machine without it.
func watchAging() *aging {
	stats := agingThreads()
	if len(stats) == 0 {
		return nil
	}
	done := make(chan struct{})
	a := &aging{stop: func() { close(done) }}
	go a.watch(stats, done)
	return a
}

func (a *aging) watch(stats []string, done <-chan struct{}) {
	var before []byte
	for at := time.Now(); ; pause(agingPoll) {
		select {
		case <-done:
			return
		default:
		}
		var all []byte
		for _, stat := range stats {
			text, _ := os.ReadFile(stat)
			all = append(all, text...)
		}
		now := time.Now()
		if !bytes.Equal(all, before) {
			a.mu.Lock()
			a.rounds = append(a.rounds, round{at.Add(-agingMargin), now.Add(agingMargin)})
			a.mu.Unlock()
		}
		before, at = all, now
	}
}

// between are those that weren't due in a round. How long they took has no part
// in that, or the slow ones would be left out more often.
func (a *aging) between(all []timing) []timing {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(all), func(t timing) bool {
		return slices.ContainsFunc(a.rounds, func(r round) bool {
			return t.due.After(r.from) && t.due.Before(r.to)
		})
	})
}
