// Command bench measures chorad beside the real etcd. scripts/bench builds
// what it needs and runs it.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

type bench struct {
	root, tools, dir string
	chorad           string
	baseline         string // the binary of an earlier chorad, or empty
	kubernetes       string // the directory of its programs
	commit           string
	reps             int
	only             []string
	programs         []string
	works            []work
	notes            map[string]string // by program and what it is about
	cells            map[string]string // of the degraded and figure tables, by row and program
	others           samples           // of chorad, measured in a run of etcd
	began            time.Time
	scale            scale
	overload         overloadOptions
	fleet            fleetOptions
	fleetRuns        map[string][]fleetRun // by work and program

	puts, ranges, txns   int
	lonePuts, loneRanges int
	watchers, watchPuts  int
	conns                int
	idleWatchers         int
	keys                 int
	tailKeys, tailLeases int
	repairKeys           int
	steadyRate           int
	failovers            int
	loginFor             time.Duration
	steadyFor, tailFor   time.Duration
	neighbourFor         time.Duration
	many                 manySizes
	kube                 kubeSizes
	backup               backupSizes
}

func (b *bench) tool(name string) string {
	return filepath.Join(b.tools, name)
}

func (b *bench) say(format string, args ...any) {
	fmt.Fprintf(os.Stderr, "%4.0f s  %s\n", time.Since(b.began).Seconds(),
		fmt.Sprintf(format, args...))
}

// note is printed above the table; the last one about a thing stays.
func (b *bench) note(program, about, text string) {
	b.notes[about+" "+program] = program + " " + text
	b.say("%s %s", program, text)
}

// wants says whether a work or a group has been asked for.
func (b *bench) wants(names ...string) bool {
	if len(b.only) == 0 {
		return true
	}
	for _, name := range names {
		if slices.Contains(b.only, name) {
			return true
		}
	}
	return false
}

func (b *bench) sizes(short bool) {
	b.many, b.kube = manySized(short), kubeSized(short)
	b.puts, b.ranges, b.txns = 60000, 80000, 40000
	b.lonePuts, b.loneRanges = 6000, 15000
	b.watchers, b.watchPuts, b.idleWatchers = 10000, 60, 90000
	b.conns = 9000
	b.keys, b.steadyRate, b.steadyFor = 1000000, 1000, 10*time.Second
	b.tailKeys, b.tailLeases, b.tailFor = 500000, 100000, 5*time.Second
	b.failovers, b.loginFor = 10, 8*time.Second
	b.neighbourFor = 30 * time.Minute
	b.repairKeys = 250000
	b.backup = backupSizes{puts: 300000, megabytes: 200, segments: 10000}
	if short {
		b.backup = backupSizes{puts: 20000, megabytes: 10, segments: 500}
		b.repairKeys = 20000
		b.neighbourFor = time.Minute
		b.failovers, b.loginFor = 3, 4*time.Second
		b.puts, b.ranges, b.txns = 20000, 30000, 15000
		b.lonePuts, b.loneRanges = 800, 4000
		b.watchPuts, b.idleWatchers, b.conns = 20, 30000, 3000
		b.keys, b.steadyFor = 200000, 4*time.Second
		b.tailKeys, b.tailLeases, b.tailFor = 150000, 30000, 3*time.Second
	}
}

// once runs a work on a fresh server of one program.
func (b *bench) once(ctx context.Context, w work, program string) (samples,
	error) {
	binary := b.chorad
	if program == "etcd" {
		binary = b.tool("etcd")
	} else if program == baselineProgram {
		binary = b.baseline
	}
	var certs *certificates
	if w.tls {
		var err error
		if certs, err = newCertificates(b.dir); err != nil {
			return nil, err
		}
	}
	var all []*server
	for i := range max(w.members, 1) {
		dir, err := os.MkdirTemp(b.dir, program+"-")
		if err != nil {
			return nil, err
		}
		defer os.RemoveAll(dir)
		all = append(all, &server{program: program, binary: binary, dir: dir,
			name: fmt.Sprintf("m%d", i), more: w.flags, prefix: w.prefix, certs: certs, proxied: w.proxied, peerDelay: w.peerDelay})
		if i == 0 || !w.disk.firstOnly {
			detach, err := w.disk.attach(ctx, all[i])
			if err != nil {
				return nil, err
			}
			defer detach()
		}
		if program != "etcd" {
			all[i].more = slices.Concat(w.flags, w.choradFlags)
		}
		if limit := cmp.Or(b.overload.memoryLimitMB, w.memoryLimitMB); limit > 0 {
			if all[i].cgroup, err = newCgroup(filepath.Base(dir), limit); err != nil {
				return nil, err
			}
			defer all[i].cgroup.remove()
		}
	}
	s := all[0]
	s.others = all[1:]
	defer s.stop()
	if _, err := s.start(ctx); err != nil {
		return nil, err
	}
	out, err := w.run(ctx, b, s)
	if err != nil && ctx.Err() == nil {
		if dead := s.alive(); dead != nil {
			err = fmt.Errorf("%w; %w", err, dead)
		}
	}
	return out, err
}

// run interleaves the two programs, the one that begins taking turns.
func (b *bench) run(ctx context.Context) (results, map[string]string) {
	all := results{}
	failures := map[string]string{}
	for _, w := range b.works {
		reps := b.reps
		if w.once {
			reps = 1
		}
		for rep := range reps {
			programs := slices.Clone(b.programs)
			if rep%2 == 1 {
				slices.Reverse(programs)
			}
			for _, program := range programs {
				if w.choradOnly && program != "chorad" {
					continue
				}
				out, err := b.once(ctx, w, program)
				if ctx.Err() != nil {
					return all, failures
				}
				if err != nil {
					failures[w.name+" "+program] = err.Error()
					b.say("%s %s FAILED: %v", w.name, program, err)
					if reps > 1 && !isFleet(w) {
						b.note(program, fmt.Sprint(w.name, rep), fmt.Sprintf("failed in repetition %d of %s", rep+1, w.name))
					}
				}
				b.keep(all, w, program, rep, out)
				b.keep(all, w, "chorad", rep, b.others)
				b.others = nil
			}
		}
	}
	return all, failures
}

func (b *bench) keep(all results, w work, program string, rep int,
	out samples) {
	for _, r := range w.rows {
		s, ok := out[r.name]
		if !ok || (s.rate == 0 && s.value == 0 && s.p[2] == 0) {
			continue
		}
		if all[r.name] == nil {
			all[r.name] = map[string][]sample{}
		}
		all[r.name][program] = append(all[r.name][program], s)
		b.say("%-10s %-6s %d: %10s  p50/95/99 %s ms  cpu %s us", r.name,
			program, rep+1, rateCell(r, s), latencyCell(s), number(s.cpu))
	}
}

func (b *bench) repetitions() int {
	if slices.ContainsFunc(b.works, func(w work) bool { return !w.once || w.name == "compaction" || w.name == "growth" }) {
		return b.reps
	}
	return 1
}

// statistic names how the tables summarize the repetitions.
func (b *bench) statistic() string {
	if b.runsFleet() {
		return "ranges"
	}
	return "medians"
}

// conditions describes the machine and the run.
func (b *bench) conditions(share float64) string {
	var t strings.Builder
	for _, line := range b.machine() {
		fmt.Fprintf(&t, "- %s\n", line)
	}
	fmt.Fprintf(&t, "- %s; %d repetitions, %s; the load generators run "+
		"on the same cores; other programs took %.0f %% of the CPU time\n",
		b.began.UTC().Format("2006-01-02"), b.repetitions(), b.statistic(), share*100)
	return t.String()
}

func (b *bench) report(all results, failures map[string]string) string {
	var t strings.Builder
	if limit := b.overload.memoryLimitMB; limit > 0 {
		fmt.Fprintf(&t, "- each member is limited to %d MB of memory\n", limit)
	}
	for _, about := range slices.Sorted(maps.Keys(b.notes)) {
		fmt.Fprintf(&t, "- %s\n", b.notes[about])
	}
	if b.scale.asked {
		fmt.Fprintf(&t, "\n%s", b.scale.table(b, all))
	} else if len(b.works) == 1 && b.works[0].figures != nil {
		fmt.Fprintf(&t, "\n%s", figureTable(b, b.works[0]))
	} else if b.runsFleet() {
		t.WriteString(fleetTables(b))
	} else if b.section() == "tails" {
		fmt.Fprintf(&t, "\n%s", tailTable(b, all))
	} else if strings.HasPrefix(b.section(), "overload") {
		fmt.Fprintf(&t, "\n%s", overloadTable(b, all))
	} else if strings.HasPrefix(b.section(), "degraded") {
		fmt.Fprintf(&t, "\n%s", degradedTable(b))
	} else if strings.HasPrefix(b.section(), "backup") {
		fmt.Fprintf(&t, "\n%s", backupTable(b, all))
	} else if strings.HasPrefix(b.section(), "cloud") {
		fmt.Fprintf(&t, "\n%s", cloudTable(b, all))
	} else if strings.HasPrefix(b.section(), "recovery") {
		fmt.Fprintf(&t, "\n%s", recoveryTable(b, all))
	} else if b.section() == "write-bytes" {
		fmt.Fprintf(&t, "\n%s", valueTable(b, all))
	} else {
		fmt.Fprintf(&t, "\n%s", b.table(all, failures))
	}
	return t.String()
}

// section is the document's place for what was asked for.
func (b *bench) section() string {
	switch {
	case b.scale.asked:
		return fmt.Sprintf("scale %dx%d", b.scale.keys, b.scale.value)
	case slices.Equal(b.only, []string{"huge"}) && b.overload.size != 1 && !b.overload.short:
		return fmt.Sprint("huge ", b.overload.size)
	case b.runsFleet() && b.fleet.agents != defaultFleetAgents:
		return fmt.Sprint(strings.Join(b.only, ","), " ", b.fleet.agents)
	case len(b.only) > 0:
		return strings.Join(b.only, ",")
	}
	return "measured"
}

// aroundSection returns the document up to and including a section's begin mark, and from its end mark on.
func aroundSection(path, name string) (head, tail string, err error) {
	beginMark := "<!-- " + name + ": begin -->\n"
	endMark := "<!-- " + name + ": end -->\n"
	text, err := os.ReadFile(path)
	head, rest, ok := strings.Cut(string(text), beginMark)
	_, tail, ok2 := strings.Cut(rest, endMark)
	if err == nil && (!ok || !ok2) {
		err = fmt.Errorf("%s has no marks for the table %q; add them, or omit --write", path, name)
	}
	return head + beginMark, endMark + tail, err
}

// write replaces a section of the document.
func write(path, name, report string) error {
	head, tail, err := aroundSection(path, name)
	if err != nil {
		return err
	}
	return os.WriteFile(path, []byte(head+"\n"+report+"\n"+tail), 0o644)
}

func main() {
	b := &bench{notes: map[string]string{}, cells: map[string]string{},
		fleetRuns: map[string][]fleetRun{}, began: time.Now()}
	var only, document, parent, disturb, at, volumeDir string
	var short, alone, agentProcess bool
	var failovers int
	flag.StringVar(&b.root, "root", ".", "the repository")
	flag.StringVar(&b.chorad, "chorad", "", "chorad's binary")
	flag.StringVar(&b.baseline, "baseline", "", "the binary of an earlier chorad, to compare with")
	flag.StringVar(&b.tools, "tools", "", "where etcd and benchmark are")
	flag.StringVar(&b.kubernetes, "kubernetes", "", "where kube-apiserver is")
	flag.StringVar(&parent, "dir", os.TempDir(), "where data goes")
	flag.StringVar(&only, "only", "", "works or groups, with commas between")
	flag.StringVar(&document, "write", "", "document to write the table to")
	flag.IntVar(&b.reps, "reps", 3, "repetitions")
	flag.IntVar(&failovers, "failovers", 0, "how often a leader is killed")
	flag.BoolVar(&short, "short", false, "a short, rough run")
	flag.BoolVar(&alone, "alone", false, "without etcd")
	flag.StringVar(&disturb, "disturb", "", "only be this disturbance of tails")
	flag.StringVar(&at, "at", "", "with -disturb: the server's address")
	flag.BoolVar(&agentProcess, "agent-process", false, "only run agents for the fleet, as its child")
	flag.StringVar(&volumeDir, "volume-server", "", "only serve a volume's image in this directory, as a child")
	b.scale.flags()
	b.fleet.flags()
	b.overload.flags()
	flag.Parse()
	b.programs = []string{"chorad", "etcd"}
	if alone {
		b.programs = b.programs[:1]
	}
	if b.baseline != "" {
		b.programs = append(b.programs, baselineProgram)
	}
	b.sizes(short)
	if short {
		b.overload.size /= 5
		b.overload.short = true
	}
	b.fleet.setDefaults(b.overload)
	if agentProcess {
		if err := serveAgents(); err != nil {
			fmt.Fprintln(os.Stderr, "error: agent process:", err)
			os.Exit(1)
		}
		return
	}
	if volumeDir != "" {
		if err := serveVolume(volumeDir); err != nil {
			fmt.Fprintln(os.Stderr, "error: volume server:", err)
			os.Exit(1)
		}
		return
	}
	if disturb != "" {
		if err := b.disturbAt(disturb, at); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	if failovers > 0 {
		b.failovers = failovers
	}
	if only != "" {
		b.only = currentNames(strings.Split(only, ","))
	}
	for _, w := range works(b) {
		if w.asked && only == "" {
			continue
		}
		if b.wants(w.name, w.group) || (w.name == "keys" &&
			b.wants("defrag", "snapshot")) || (w.name == "tails" &&
			slices.ContainsFunc(w.rows, func(r row) bool {
				return len(b.only) > 0 && b.wants(strings.TrimSuffix(r.name,
					"-put"))
			})) {
			b.works = append(b.works, w)
		}
	}
	if b.scale.asked {
		b.works, b.reps = []work{b.scale.work()}, 1
	}
	for _, w := range b.works {
		if w.figures != nil && len(b.works) > 1 ||
			isFleet(w) && slices.ContainsFunc(b.works, func(other work) bool { return !isFleet(other) }) {
			fmt.Fprintf(os.Stderr, "error: %s has its own table; name it alone in --only\n", w.name)
			os.Exit(1)
		}
	}
	os.Exit(b.main(parent, document))
}

func (b *bench) main(parent, document string) int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt,
		syscall.SIGTERM)
	defer stop()
	raiseFiles()
	err := b.scale.room(parent)
	faulty := slices.Contains(b.only, faultyFleetName)
	if err == nil && faulty {
		// This process holds the leaked connections to all three members.
		err = enoughFiles(3 * faultyLimitsFor(b.fleet.agents).leaked)
	}
	if err == nil && (b.runsFleet() || faulty) {
		checkMemory := func() error { return checkMemoryReserve(b.fleet.reserveMB) }
		err = cmp.Or(b.fleet.check(fileLimit()), checkMemory())
		ctx = guard(ctx, checkMemory)
	}
	if err == nil && document != "" {
		_, _, err = aroundSection(document, b.section())
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
		return 1
	}
	b.commit = describeCommit(b.root)
	dir, err := os.MkdirTemp(parent, "chorad-bench-")
	if err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
		return 1
	}
	defer os.RemoveAll(dir)
	b.dir = dir
	before := busyNow()
	all, failures := b.run(ctx)
	share := others(before, busyNow())
	report := b.report(all, failures)
	fmt.Print(b.conditions(share), report)
	if b.baseline != "" && !b.runsFleet() {
		fmt.Print("\n", baselineTable(b, all))
	}
	for what, reason := range failures {
		fmt.Fprintf(os.Stderr, "failed: %s: %s\n", what, reason)
	}
	if ctx.Err() != nil {
		fmt.Fprintln(os.Stderr, "stopped:", context.Cause(ctx))
		return 1
	}
	if document != "" {
		err := errors.Join(write(document, b.section(), b.forManual(report, share)),
			b.draw(document, all))
		if err != nil {
			fmt.Fprintln(os.Stderr, "error:", err)
			return 1
		}
	}
	if len(failures) > 0 {
		return 1
	}
	return 0
}
