// Package examples runs the programs in docs/examples, and checks the pages that quote them.
package examples

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"chorad.tests/api/harness"
)

const (
	capabilities = "/chora/capabilities/"
	enabledKey   = "/chora/config/enabled"
	password     = "secret"
)

// programs maps a language to the command that starts its example.
type programs map[string][]string

func TestExamples(t *testing.T) {
	t.Parallel()
	examples := filepath.Join(harness.Root(), "docs/examples")
	binary := filepath.Join(harness.Memory(t), "agent")
	harness.Run(t, "go", "build", "-C", filepath.Join(examples, "go"), "-ldflags=-s -w",
		"-o", binary, ".").Expect(t, 0, "")
	all := programs{"go": {binary}, "python": {filepath.Join(examples, "python/agent.py")}}

	t.Run("faults", func(t *testing.T) {
		t.Parallel()
		testFaults(t, all)
	})
	for language, command := range all {
		t.Run("compare-and-swap in "+language, func(t *testing.T) {
			t.Parallel()
			testCompareAndSwap(t, command)
		})
	}
}

// agent is a running example. Its name is also its namespace.
type agent struct {
	name           string
	stdout, stderr string // paths
}

// view is one line of an agent's standard output.
type view struct {
	Revision int64
	Keys     map[string]string
}

func startAgent(t *testing.T, name string, command []string, flags ...string) *agent {
	t.Helper()
	dir := harness.Memory(t)
	a := &agent{name, filepath.Join(dir, "stdout"), filepath.Join(dir, "stderr")}
	create := func(path string) *os.File {
		file, err := os.Create(path)
		harness.Must(t, err)
		t.Cleanup(func() { _ = file.Close() })
		return file
	}
	cmd := exec.Command(command[0], slices.Concat(command[1:], flags, []string{name})...)
	cmd.Stdout, cmd.Stderr = create(a.stdout), create(a.stderr)
	// Nothing is inherited, because Python's gRPC would obey proxy variables.
	cmd.Env = []string{"REGISTRY_PASSWORD=" + password}
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	harness.Must(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		if t.Failed() {
			t.Logf("the log of %s:\n%s", name, a.log())
		}
	})
	return a
}

func (a *agent) log() string {
	text, _ := os.ReadFile(a.stderr)
	return string(text)
}

// watchErrors counts the log lines in which the agent's watch failed with this text.
func (a *agent) watchErrors(text string) int {
	count := 0
	for line := range strings.Lines(a.log()) {
		if strings.Contains(line, " watch: ") && strings.Contains(line, text) {
			count++
		}
	}
	return count
}

// views returns all views that the agent has printed completely.
func (a *agent) views(t *testing.T) []view {
	t.Helper()
	text, err := os.ReadFile(a.stdout)
	harness.Must(t, err)
	var views []view
	for line := range bytes.Lines(text[:bytes.LastIndexByte(text, '\n')+1]) {
		var v view
		harness.Must(t, json.Unmarshal(line, &v))
		views = append(views, v)
	}
	return views
}
