package outages

// Runs workload.py and reads its outcomes.

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"time"

	"chorad.tests/api/harness"
)

type python struct {
	*side
	process *harness.Background
	names   []string // of its connections
}

type pythonOutcome struct {
	Name, Error                string
	Pending, IsCall, StreamEnd bool
	Start, End                 int64 // Unix time in nanoseconds
}

// startPython leaves out the connection with three endpoints, which etcd3 does not support.
func (s *side) startPython(connections []connection) *python {
	p := &python{side: s}
	args := []string{"workload.py", fmt.Sprint(s.leaseTTL())}
	for _, c := range connections {
		if !c.three {
			p.names = append(p.names, c.name)
			args = append(args, c.name+"="+c.address)
		}
	}
	p.process = harness.RunInBackground(s.t, "/usr/bin/python3", args...)
	return p
}

func (p *python) await(line string) {
	p.t.Helper()
	if !p.process.WaitOutput(line+"\n", harness.Patience()) {
		p.t.Fatalf("workload.py has not printed %q:\n%s", line, p.process.Output())
	}
}

func (p *python) startCalls(wave int) {
	p.process.Signal([]syscall.Signal{syscall.SIGUSR1, syscall.SIGUSR2}[wave])
	p.await(fmt.Sprint("wave ", wave))
}

// outcomes returns the last line of each probe.
func (p *python) outcomes() (all map[string]pythonOutcome, pending bool) {
	all = map[string]pythonOutcome{}
	for line := range strings.Lines(p.process.Output()) {
		var o pythonOutcome
		if json.Unmarshal([]byte(line), &o) == nil {
			all[o.Name] = o
		}
	}
	for _, o := range all {
		pending = pending || o.Pending
	}
	return all, pending
}

func (p *python) collect() {
	for _, name := range p.names {
		p.probes.record(name+": Python lease", outcome{err: p.exists(name + "/python"), end: time.Now()})
	}
	var all map[string]pythonOutcome
	harness.Eventually(harness.Patience(), func() bool {
		var pending bool
		all, pending = p.outcomes()
		return !pending
	})
	for name, line := range all {
		o := outcome{start: time.Unix(0, line.Start), end: time.Unix(0, line.End)}
		if line.Error != "" {
			o.err = errors.New(line.Error)
		}
		if line.IsCall {
			o.timeout = requestTimeout
		}
		if line.StreamEnd {
			o.streamEnd = o.end
		}
		p.probes.record(name, o)
	}
}
