package usedcluster

// The lab holds the processes of one seed, and starts and stops them.

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc"

	"chorad.tests/api/harness"
)

// host is a server, and the record of its membership.
type host struct {
	*harness.Server
	setup     setup
	walDir    string           // empty if the WAL is in the data directory
	conn      *grpc.ClientConn // nil unless the process should be running
	id        uint64
	learner   bool
	disputed  bool  // a learner that etcd's member table lists as a voter
	overlooks *host // a learner that this member may have refused, and need not list yet
	published bool  // whether it has ever started, so that the members know its name
	// switchedAt is the length of the server log when the member got its current program.
	switchedAt int
}

func (h *host) String() string { return fmt.Sprintf("%s (%v)", h.Name, h.setup.program) }

func runsChorad(h *host) bool { return h.setup.program == chorad }

// disconnect makes the exit of the process expected.
func (h *host) disconnect() {
	h.conn.Close()
	h.conn = nil
}

type lab struct {
	t   *testing.T
	rng *rand.Rand // chooses keys, values, and the member that gets a request
	dir string

	clientPort, peerPort port
	site                 site

	record
	hosts     map[string]*host
	members   []*host
	removedID uint64 // of the member that was removed last
	serial    int    // makes names unique
	token     string
	backup    backup
	sawChorad bool
	counts    map[string]int // of the events that a plan cannot force
}

func newLab(t *testing.T, seed uint64) *lab {
	return &lab{t: t, rng: rand.New(rand.NewPCG(seed, 1)), dir: harness.Memory(t), record: newRecord(),
		hosts: map[string]*host{}, counts: map[string]int{}}
}

// failure ends a run as a panic, which failureOf recovers. It does not fail the test directly,
// because it may be etcd's own.
type failure string

func fail(format string, args ...any) { panic(failure(fmt.Sprintf(format, args...))) }

func must(err error) {
	if err != nil {
		fail("%v", err)
	}
}

// failureOf runs the function, and returns its failure or "".
func failureOf(run func()) (text string) {
	defer func() {
		problem := recover()
		if known, ok := problem.(failure); ok {
			text = string(known)
		} else if problem != nil {
			panic(problem)
		}
	}()
	run()
	return ""
}

func (l *lab) unique(prefix string) string {
	l.serial++
	return fmt.Sprint(prefix, l.serial)
}

func (l *lab) newPath(prefix string) string { return filepath.Join(l.dir, l.unique(prefix+"-")) }

// host returns the host of that name, and creates it at the first call.
func (l *lab) host(name string) *host {
	if l.hosts[name] == nil {
		s := harness.New(l.t, harness.Options{Name: name, DataDir: filepath.Join(l.dir, name),
			ClientTLS: l.clientPort.config, PeerScheme: l.peerPort.scheme()})
		l.hosts[name] = &host{Server: s}
		if l.site.wals == walsSeparate || l.site.wals == walsMixed && len(l.hosts)%2 == 1 {
			l.hosts[name].walDir = s.DataDir + "-wal"
		}
	}
	return l.hosts[name]
}

func (l *lab) named(names []string) []*host {
	var hosts []*host
	for _, name := range names {
		hosts = append(hosts, l.host(name))
	}
	return hosts
}

func without(hosts []*host, unwanted ...*host) []*host {
	return slices.DeleteFunc(slices.Clone(hosts), func(h *host) bool { return slices.Contains(unwanted, h) })
}

func (l *lab) running() []*host {
	return slices.DeleteFunc(slices.Clone(l.members), func(h *host) bool { return h.conn == nil })
}

func (l *lab) runningVoters() []*host {
	return slices.DeleteFunc(l.running(), func(h *host) bool { return h.learner })
}

func (l *lab) quorum() int {
	return len(slices.DeleteFunc(slices.Clone(l.members), func(h *host) bool { return h.learner }))/2 + 1
}

func (l *lab) oneOf(hosts []*host) *host { return hosts[l.rng.IntN(len(hosts))] }

func (l *lab) anyVoter() *host { return l.oneOf(l.runningVoters()) }

func (l *lab) initialCluster() string {
	var all []string
	for _, h := range l.members {
		all = append(all, h.Name+"="+h.PeerURL)
	}
	return strings.Join(all, ",")
}

// launch starts a member without waiting for it.
func (l *lab) launch(h *host, s setup, flags ...string) {
	binary := toolPath(l.t, s.name)
	if binary != h.Binary {
		h.switchedAt = len(h.Log())
	}
	h.setup, h.published, h.Cluster = s, true, l.initialCluster()
	h.SetBinary(binary)
	// A simple token of etcd 3.4 is valid on no later version, and a learner cannot issue its own.
	key := harness.WriteFile(l.t, filepath.Join(l.dir, h.Name+".key"), strings.Repeat("k", 32), 0o600)
	h.SetArgs(slices.Concat(s.flags(), flags, h.walFlags(), l.clientPort.flags, l.peerPort.flags,
		[]string{"--auth-token=jwt,sign-method=HS256,ttl=1h,priv-key=" + key})...)
	must(h.Launch())
	h.conn = dial(l.t, h)
	l.sawChorad = l.sawChorad || s.program == chorad
}

// start starts the members with their last setups, and waits until they serve.
func (l *lab) start(hosts ...*host) {
	for _, h := range hosts {
		l.launch(h, h.setup)
	}
	for _, h := range hosts {
		l.awaitServing(h)
	}
}

type stopSignal syscall.Signal

const terminate, kill = stopSignal(syscall.SIGTERM), stopSignal(syscall.SIGKILL)

func (s stopSignal) String() string {
	if s == kill {
		return "kill"
	}
	return "stop"
}

func (l *lab) stop(signal stopSignal, hosts ...*host) {
	// An etcd leader waits 5 s for a successor that is stopping too, so it stops last.
	if signal == terminate && len(hosts) > 1 {
		leader := l.status(l.runningVoters()[0]).Leader
		if i := slices.IndexFunc(hosts, func(h *host) bool { return h.id == leader }); i >= 0 {
			l.signalAndWait(signal, without(hosts, hosts[i]))
		}
	}
	l.signalAndWait(signal, hosts)
}

func (l *lab) signalAndWait(signal stopSignal, hosts []*host) {
	for _, h := range hosts {
		if h.conn != nil {
			h.disconnect()
			_ = h.Signal(syscall.Signal(signal))
		}
	}
	for _, h := range hosts {
		select {
		case <-h.Exited():
		case <-time.After(harness.Patience()):
			fail("%v is still running %v after the signal", h, harness.Patience())
		}
	}
}

// await polls until the attempt succeeds. It fails as soon as a member exits.
func (l *lab) await(what string, attempt func() error) {
	deadline := time.Now().Add(harness.Patience())
	for pause := 5 * time.Millisecond; ; pause = min(2*pause, 80*time.Millisecond) {
		err := attempt()
		if err == nil {
			return
		}
		for _, h := range l.running() {
			if !h.Alive() {
				failExited(h)
			}
		}
		if time.Now().After(deadline) {
			fail("timed out after %v waiting for %s: %v", harness.Patience(), what, err)
		}
		time.Sleep(pause)
	}
}

func failExited(h *host) { fail("%v has exited (%v):\n%s", h, h.ExitError(), lastWords(h)) }

// logLine matches a message of either server, and the one frame of Go's stack traces that etcd350Replay needs.
var logLine = regexp.MustCompile(`^(\{|panic|chorad|go\.etcd\.io/\S*\.UpdateRaftAttributes\()`)

// lastWords returns the end of the server log without Go's stack traces.
func lastWords(h *host) string {
	lines := slices.DeleteFunc(strings.Split(h.Log(), "\n"), func(line string) bool { return !logLine.MatchString(line) })
	text := ""
	for _, line := range lines[max(0, len(lines)-3):] {
		line, _, _ = strings.Cut(line, `,"stacktrace"`)
		text += fmt.Sprintf("%.1000s\n", line)
	}
	return text
}
