package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"regexp"
	"runtime"
	"strconv"
	"time"
)

var leaderChanges = regexp.MustCompile(`(?m)^etcd_server_leader_changes_seen_total (\d+)`)

// neighbourWorks ask whether a leader stays one while its machine has far too much to do.
func neighbourWorks() []work {
	return []work{{name: "elections", group: "elections", asked: true, once: true, members: 3,
		// Half an hour of puts is more than the quota.
		flags: []string{"--auto-compaction-retention", "1m", "--quota-backend-bytes", fmt.Sprint(8 << 30)},
		run:   besideBusyNeighbour, rows: []row{{name: "elections",
			title: "three members beside a busy neighbour, 100 connections, 1000 clients: put"}}}}
}

// besideBusyNeighbour has clients put as fast as they can while two programs a processor
// only take time, and says how often the members saw another leader.
func besideBusyNeighbour(ctx context.Context, b *bench, s *server) (samples, error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	for range 2 * runtime.NumCPU() {
		burner := exec.CommandContext(ctx, "nice", "sh", "-c", "while :; do :; done")
		if err := burner.Start(); err != nil {
			return nil, err
		}
		defer func() {
			stop()
			burner.Wait()
		}()
	}
	before, err := leadersSeen(s)
	if err != nil {
		return nil, err
	}
	var all []sample
	began := time.Now()
	for time.Since(began) < b.neighbourFor {
		one, err := benchmark(ctx, b, s, 100, 1000, b.puts, append([]string{"put"}, sized(b)...)...)
		if err != nil {
			return nil, err
		}
		all = append(all, one)
		b.say("%s: %.0f of %.0f minutes", s.program, time.Since(began).Minutes(), b.neighbourFor.Minutes())
	}
	after, err := leadersSeen(s)
	if err != nil {
		return nil, err
	}
	b.note(s.program, "elections", fmt.Sprintf("had %d changes of the leader in %.0f minutes of "+
		"full load beside %d programs that only take processor time", after-before,
		time.Since(began).Minutes(), 2*runtime.NumCPU()))
	return samples{"elections": middle(all)}, nil
}

// leadersSeen is the most that a member has counted.
func leadersSeen(s *server) (int, error) {
	most := 0
	for _, m := range s.members() {
		reply, err := http.Get("http://" + m.addr + "/metrics")
		if err != nil {
			return 0, err
		}
		page, err := io.ReadAll(reply.Body)
		reply.Body.Close()
		if err != nil {
			return 0, err
		}
		found := leaderChanges.FindSubmatch(page)
		if found == nil {
			return 0, fmt.Errorf("%s doesn't count its leaders", s.program)
		}
		n, _ := strconv.Atoi(string(found[1]))
		most = max(most, n)
	}
	return most, nil
}
