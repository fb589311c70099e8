// Package interrupted kills each restore and recovery at each of its renames and syncs, starts the
// member as a reboot would, and repeats the command.
package interrupted

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"chorad.tests/api/harness"
)

// sampledSyncs is the number of syncs that CI tries for each command.
const sampledSyncs = 2

// A drill is one command on one prepared host.
type drill struct {
	dirs []string // all state, which is put back before each kill
	// setUp runs after that, and returns what ends the processes that it has started. It may be nil.
	setUp func() func()
	// run executes the command with additional environment variables.
	run    func(env []string) harness.Result
	member *member
	// before returns the data that the member may serve while the command has had no effect.
	before func() []string
	want   string
	// wayOut is what the operator does if the repeated command and the member both refuse. If it
	// is nil, they must not.
	wayOut func() harness.Result
	// CI also tries every sync of a path with this text, unless it is empty.
	alwaysSync string
}

// A killPoint is the nth call of one kind.
type killPoint struct {
	op   string
	nth  int
	path string
}

func (p killPoint) String() string { return fmt.Sprintf("%s %d (%s)", p.op, p.nth, p.path) }

// listCalls runs the command undisturbed, and returns its calls of one kind.
func (d *drill) listCalls(t *testing.T, library, op string) []killPoint {
	t.Helper()
	log := filepath.Join(harness.TempDir(t), "calls")
	d.run([]string{"LD_PRELOAD=" + library, "FAULTIO_OP=" + op, "FAULTIO_LOG=" + log}).Expect(t, 0, "")
	text, err := os.ReadFile(log)
	harness.Must(t, err)
	var points []killPoint
	for line := range strings.Lines(string(text)) {
		fields := strings.SplitN(strings.TrimSpace(line), " ", 3)
		nth, err := strconv.Atoi(fields[0])
		harness.Must(t, err)
		// A member that restarts in place counts from 1 again.
		if nth > len(points) {
			points = append(points, killPoint{op, nth, fields[2]})
		}
	}
	if len(points) == 0 {
		t.Fatalf("the command made no %s call", op)
	}
	return points
}

// killAndRepeat reports whether the command was killed. The number of a member's syncs varies.
func (d *drill) killAndRepeat(t *testing.T, library string, point killPoint) bool {
	t.Helper()
	first := d.run([]string{"LD_PRELOAD=" + library, "FAULTIO_OP=" + point.op,
		fmt.Sprint("FAULTIO_NTH=", point.nth), "FAULTIO_KILL=1"})
	// A child process that checks the settings counts its own calls, and can be the one that is killed.
	if first.Code > 0 && !strings.Contains(first.Stderr, "has crashed") {
		t.Fatalf("%v: the command failed before the kill:\n%s%s", point, first.Stdout, first.Stderr)
	}
	allowed := []string{d.want}
	if d.before != nil {
		allowed = append(allowed, d.before()...)
	}
	rebooted := d.member.boot(t, false)
	if rebooted.serves && !slices.Contains(allowed, rebooted.data) {
		t.Errorf("%v: after a reboot, the member serves %q, want one of %q", point, rebooted.data, allowed)
	}

	repeated := d.run(nil)
	if repeated.Code != 0 && (repeated.Code != 1 || repeated.Stderr == "") {
		t.Errorf("%v: the repeated command ended with status %d:\n%s", point, repeated.Code, repeated.Stderr)
	}
	final := d.member.boot(t, true)
	if repeated.Code != 0 && !final.serves && d.wayOut != nil {
		repeated = d.wayOut()
		final = d.member.boot(t, true)
	}
	// A refusal leaves a member that runs with the earlier data as it is.
	unchanged := repeated.Code != 0 && rebooted.serves && final.data == rebooted.data
	if !final.serves || (final.data != d.want && !unchanged) {
		t.Errorf("%v: want %q\nafter the reboot: %v\nthe repeated command, with status %d:\n%s%s\nthen: %v",
			point, d.want, rebooted, repeated.Code, repeated.Stdout, repeated.Stderr, final)
	}
	return first.Code != 0
}

// sweep tries every rename, and a sample of the syncs or, in the release tier, all of them.
func (d *drill) sweep(t *testing.T) {
	t.Helper()
	library, saved := harness.FaultLibrary(t), harness.TempDir(t)
	for i, dir := range d.dirs {
		harness.Run(t, "cp", "-a", dir, fmt.Sprint(saved, "/", i)).Expect(t, 0, "")
	}
	fromStart := func(step func()) {
		for i, dir := range d.dirs {
			harness.Must(t, os.RemoveAll(dir))
			harness.Run(t, "cp", "-a", fmt.Sprint(saved, "/", i), dir).Expect(t, 0, "")
		}
		if d.setUp != nil {
			defer d.setUp()()
		}
		step()
	}

	var renames, syncs []killPoint
	fromStart(func() { renames = d.listCalls(t, library, "rename") })
	fromStart(func() { syncs = d.listCalls(t, library, "fsync") })
	random := rand.New(rand.NewPCG(harness.Seed(t), uint64(len(t.Name()))))
	random.Shuffle(len(syncs), func(i, j int) { syncs[i], syncs[j] = syncs[j], syncs[i] })
	points := slices.Clone(renames)
	for i, sync := range syncs {
		if i < harness.Size(sampledSyncs, len(syncs)) || (d.alwaysSync != "" && strings.Contains(sync.path, d.alwaysSync)) {
			points = append(points, sync)
		}
	}
	killed := 0
	for _, point := range points {
		fromStart(func() {
			if d.killAndRepeat(t, library, point) {
				killed++
			}
		})
	}
	t.Logf("%d renames, %d syncs, %d kills", len(renames), len(syncs), killed)
	if 2*killed < len(points) {
		t.Errorf("only %d of %d runs were killed", killed, len(points))
	}
}

// inBothLayouts runs a test with the WAL in the data directory, and with --wal-dir.
func inBothLayouts(t *testing.T, test func(t *testing.T, hasWALDir bool)) {
	t.Parallel()
	for name, hasWALDir := range map[string]bool{"one-directory": false, "wal-dir": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, hasWALDir)
		})
	}
}
