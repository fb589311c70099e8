package main

// Measures what one client's excessive load does to a cluster of three members.

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	probeRate = 100 // puts per second of the other client
	// Followers apply and flush after the load has its response.
	settleTime = 2 * time.Second
)

// overloadOptions are the command line options of these workloads.
type overloadOptions struct {
	size          float64
	memoryLimitMB int
	duration      time.Duration // 0 selects the workload's default
	short         bool
}

func (o *overloadOptions) flags() {
	flag.Float64Var(&o.size, "size", 1, "factor for keys and requests")
	flag.DurationVar(&o.duration, "duration", 0, "length of a sustained load")
	flag.DurationVar(&o.duration, "soak-for", 0, "the same as -duration")
	flag.IntVar(&o.memoryLimitMB, "memory-limit", 0, "memory of each member, in MB")
}

// scaled is at least 1.
func (o overloadOptions) scaled(n int) int {
	return max(1, int(float64(n)*o.size))
}

// An overload is one row of the table.
type overload struct {
	name, title string
	// The targets. A ratio of 0 means that the row has none against etcd.
	seconds, ratio, growthMB float64
	// prepare is not measured. The load returns how many of its requests failed.
	prepare func(ctx context.Context, leader *server) error
	load    func(ctx context.Context, leader, follower *server) (int, error)
}

// damage is what an overload did besides slowing down the other client.
type damage struct {
	growthMB   float64 // the largest growth of anonymous memory of any member
	elections  int
	kills      int // members that exceeded their memory limit
	loadFailed int
}

func overloadWorks(o overloadOptions) (all []work) {
	for _, v := range overloads(o) {
		all = append(all, work{name: v.name, group: "overload", asked: true,
			members: 3, rows: []row{{name: v.name, title: v.title, unit: "s"}},
			flags: []string{"--quota-backend-bytes", fmt.Sprint(64 << 30)}, run: v.run})
	}
	return append(all, soakWork())
}

func (v overload) run(ctx context.Context, b *bench, s *server) (samples, error) {
	leader, err := leaderOf(ctx, s)
	if err == nil && v.prepare != nil {
		err = v.prepare(ctx, leader)
	}
	for _, m := range s.members() {
		if err == nil {
			err = m.calm(ctx)
		}
	}
	if err == nil {
		leader, err = leaderOf(ctx, s)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot prepare the data: %w", err)
	}
	turns := longTurns(leader.others[0])
	out, err := v.measure(ctx, leader, leader.others[0])
	b.say("%s: %s took %.1f s: %s%s", s.program, v.name, out.took,
		strings.Join(overloadCells(out), ", "), longTurns(leader.others[0]).since(turns))
	if out.damage.kills > 0 {
		err = nil // The table reports it.
	}
	return samples{v.name: out}, err
}

func (v overload) measure(ctx context.Context, leader, follower *server) (out sample,
	err error) {
	term := highestTerm(ctx, leader)
	probe, err := startSteady(follower.addr, probeRate, 1000, "")
	if err != nil {
		return out, err
	}
	time.Sleep(warmUp)
	probe.take()
	growth := watchMemory(leader.members())
	began := time.Now()
	out.damage.loadFailed, err = v.loadInChild(ctx, leader, follower)
	out.took = time.Since(began).Seconds()
	for _, m := range leader.members() {
		err = errors.Join(err, m.ready(ctx, time.Now().Add(2*time.Minute)))
	}
	time.Sleep(settleTime)
	err = errors.Join(err, probe.finish())
	lasted, failed := probe.take()
	out.value, out.failed = slices.Max(lasted).Seconds(), failed
	out.damage.growthMB = growth() / 1e6
	out.damage.elections = max(0, highestTerm(ctx, leader)-term)
	for _, m := range leader.members() {
		out.damage.kills += m.cgroup.kills()
	}
	return out, err
}

// loadInChild runs the load in a second process. In this one, its goroutines would
// delay the other client by seconds, which would count as the server's latency.
func (v overload) loadInChild(ctx context.Context, leader, follower *server) (int, error) {
	self, err := os.Executable()
	if err != nil {
		return 0, err
	}
	child := exec.CommandContext(ctx, self, slices.Concat([]string{"-disturb", v.name,
		"-at", leader.addr + "," + follower.addr}, os.Args[1:])...)
	child.Stderr = os.Stderr
	out, err := child.Output()
	if err != nil {
		return 0, fmt.Errorf("the load of %s failed: %w", v.name, err)
	}
	return strconv.Atoi(string(out))
}

// loadAt is that process. It prints how many requests failed.
func (v overload) loadAt(addrs string) error {
	leader, follower, _ := strings.Cut(addrs, ",")
	failed, err := v.load(context.Background(), &server{addr: leader}, &server{addr: follower})
	fmt.Print(failed)
	return err
}

// watchMemory samples until the returned function is called. That returns the
// largest growth of any member, in bytes.
func watchMemory(members []*server) func() float64 {
	before := make([]float64, len(members))
	for i, m := range members {
		before[i], _ = m.memory()
	}
	stop, result := make(chan struct{}), make(chan float64)
	go func() {
		for largest := 0.0; ; {
			for i, m := range members {
				if now, err := m.memory(); err == nil {
					largest = max(largest, now-before[i])
				}
			}
			select {
			case <-stop:
				result <- largest
				return
			case <-time.After(10 * time.Millisecond):
			}
		}
	}()
	return func() float64 {
		close(stop)
		return <-result
	}
}

// highestTerm is the highest Raft term of the members that respond.
func highestTerm(ctx context.Context, s *server) (term int) {
	for _, m := range s.members() {
		if reply, err := m.request(ctx, pathStatus, nil); err == nil {
			term = max(term, int(numberField(reply, 6)))
		}
	}
	return term
}

// overloadCells are the slowest put, the memory growth and the elections.
func overloadCells(s sample) []string {
	if s.value == 0 {
		return []string{"-", "-", "-"}
	}
	put := fmt.Sprintf("%.2f s", s.value)
	if s.failed > 0 {
		put += fmt.Sprintf(", %d failed", s.failed)
	}
	if s.damage.loadFailed > 0 {
		put += fmt.Sprintf(" (load: %d failed)", s.damage.loadFailed)
	}
	memory := "+" + number(max(s.damage.growthMB, 0.01)) + " MB"
	if s.damage.kills > 0 {
		memory += fmt.Sprintf(", %d killed", s.damage.kills)
	}
	return []string{put, memory, fmt.Sprint(s.damage.elections)}
}

// verdict lists the targets and, in the same order, whether each is met.
func (v overload) verdict(chorad, etcd sample) (targets, met []string) {
	add := func(target string, measured, ok bool) {
		word := "**no**"
		if !measured || chorad.value == 0 {
			word = "not measured"
		} else if ok {
			word = "met"
		}
		targets, met = append(targets, target), append(met, word)
	}
	add(fmt.Sprintf("%g s", v.seconds), true, chorad.value <= v.seconds && chorad.failed == 0)
	if v.ratio > 0 {
		add(fmt.Sprintf("%g of etcd's", v.ratio), etcd.value > 0,
			chorad.value <= v.ratio*etcd.value)
	}
	add(fmt.Sprintf("+%g MB", v.growthMB), true,
		chorad.damage.growthMB <= v.growthMB && chorad.damage.kills == 0)
	add("no election", true, chorad.damage.elections == 0)
	return targets, met
}

func overloadTable(b *bench, all results) string {
	var t strings.Builder
	t.WriteString("| load | chorad: slowest other put | memory | elections | " +
		"etcd: slowest other put | memory | elections | target | met |\n" +
		"|---|---|---|---|---|---|---|---|---|\n")
	for _, v := range overloads(b.overload) {
		if !b.wants("overload", v.name) {
			continue
		}
		chorad, etcd := middle(all[v.name]["chorad"]), middle(all[v.name]["etcd"])
		targets, met := v.verdict(chorad, etcd)
		cells := slices.Concat([]string{v.title}, overloadCells(chorad), overloadCells(etcd),
			[]string{strings.Join(targets, "; "), strings.Join(met, "; ")})
		fmt.Fprintf(&t, "| %s |\n", strings.Join(cells, " | "))
	}
	return t.String()
}
