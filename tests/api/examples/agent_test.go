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
	password     = "secret"
)

// programs maps a language to the command that starts its example.
type programs map[string][]string

func TestExamples(t *testing.T) {
	t.Parallel()
	all := programs(harness.ExampleAgents(t))

	t.Run("faults", func(t *testing.T) {
		t.Parallel()
		testFaults(t, all)
	})
	t.Run("credentials with TLS", func(t *testing.T) {
		t.Parallel()
		testManagedCredentials(t, all)
	})
	t.Run("credentials without TLS", func(t *testing.T) {
		t.Parallel()
		testPlainCredentials(t, all)
	})
	t.Run("incomplete credentials", func(t *testing.T) {
		t.Parallel()
		testIncompleteCredentials(t, all)
	})
	t.Run("faulty writer", func(t *testing.T) {
		t.Parallel()
		testFaultyWriter(t, all)
	})
	t.Run("permanent errors", func(t *testing.T) {
		t.Parallel()
		testPermanentErrors(t, all)
	})
	t.Run("growth", func(t *testing.T) {
		// Large fleets run alone, because they need much memory and would starve the other tests.
		if !harness.Release() {
			t.Parallel()
		}
		for language, command := range all {
			t.Run(language, func(t *testing.T) { testGrowth(t, command) })
		}
	})
	t.Run("long outage", func(t *testing.T) {
		harness.ReleaseOnly(t)
		t.Parallel()
		testLongOutage(t, all)
	})
	t.Run("older agents", func(t *testing.T) {
		harness.ReleaseOnly(t)
		t.Parallel()
		testOlderAgents(t, all)
	})
	for language, command := range all {
		t.Run("dependencies in "+language, func(t *testing.T) {
			t.Parallel()
			testDependencies(t, command)
		})
		t.Run("pauses in "+language, func(t *testing.T) {
			t.Parallel()
			testPauses(t, command)
		})
		t.Run("reset in "+language, func(t *testing.T) {
			t.Parallel()
			testReset(t, command)
		})
		t.Run("compacted watch in "+language, func(t *testing.T) {
			t.Parallel()
			testCompactedWatch(t, command)
		})
		t.Run("failed heartbeat in "+language, func(t *testing.T) {
			t.Parallel()
			testFailedHeartbeat(t, command)
		})
		t.Run("silent first endpoint in "+language, func(t *testing.T) {
			t.Parallel()
			testSilentFirstEndpoint(t, command)
		})
		t.Run("overdue renewals in "+language, func(t *testing.T) {
			t.Parallel()
			testOverdueRenewals(t, command)
		})
		t.Run("delayed heartbeat in "+language, func(t *testing.T) {
			t.Parallel()
			testDelayedHeartbeat(t, command)
		})
	}
}

// testPermanentErrors checks that the programs exit on errors that no retry can cure.
func testPermanentErrors(t *testing.T, all programs) {
	member := harness.Start(t, harness.Options{})
	run := func(language string, flags ...string) harness.Result {
		return harness.Run(t, "env", slices.Concat([]string{"-i"}, all[language],
			[]string{"--endpoints", member.Endpoint}, flags, []string{"agent"})...)
	}
	run("go", "--cert", "agent.pem").Expect(t, 1, "need --cacert")
	run("python", "--cert", "agent.pem").Expect(t, 2, "need --cacert")
	run("python", "--user", "agent").Expect(t, 2, "needs REGISTRY_PASSWORD")
	run("python", "--endpoints", member.Endpoint+",127.0.0.1").Expect(t, 2, "must be HOST:PORT")

	run("python", "--ttl", "99999999999999999999").Expect(t, 1, "ValueError")

	// Only the thread of the watch writes to standard output.
	harness.Run(t, "env", "-i", "sh", "-c", `exec "$0" --endpoints "$1" agent >/dev/full`,
		all["python"][0], member.Endpoint).Expect(t, 1, "No space left")
}

// agent is a running example. Its name is also its namespace.
type agent struct {
	name           string
	stdout, stderr string // paths
	kill           func()
}

// view is one line of an agent's standard output.
type view struct {
	Prefix   string // empty with --watch-all
	Revision int64
	Keys     map[string]string
}

func startAgent(t *testing.T, name string, command []string, flags ...string) *agent {
	t.Helper()
	dir := harness.Memory(t)
	a := &agent{name: name, stdout: filepath.Join(dir, "stdout"), stderr: filepath.Join(dir, "stderr")}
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
	a.kill = func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	}
	t.Cleanup(func() {
		a.kill()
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
		if strings.Contains(line, " watch "+capabilities) && strings.Contains(line, text) {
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
