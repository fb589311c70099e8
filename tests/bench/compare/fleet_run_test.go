package main

// Runs small fleets against real members. $CHORAD names the server, and $TOOLS the directory of etcd.

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"syscall"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sys/unix"
)

// TestMain makes the children of the test binary behave as the benchmark.
func TestMain(m *testing.M) {
	const isChild = "CHORAD_BENCH_CHILD"
	if os.Getenv(isChild) != "" {
		main()
		return
	}
	os.Setenv(isChild, "1")
	m.Run()
}

func runBenchmark(t *testing.T, args ...string) (string, error) {
	cmd := exec.Command(os.Args[0], append([]string{"-chorad", os.Getenv("CHORAD"), "-tools", os.Getenv("TOOLS"),
		"-dir", t.TempDir(), "-short", "-reps", "1", "-agents", "10"}, args...)...)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func expectMatch(t *testing.T, out, pattern string) {
	t.Helper()
	if !regexp.MustCompile(pattern).MatchString(out) {
		t.Errorf("the output does not match %q:\n%s", pattern, out)
	}
}

// The release tier runs both transports, and also etcd.
func TestFleetFillsItsTables(t *testing.T) {
	t.Parallel()
	args, programs := []string{"-only", "fleet-tls", "-alone"}, []string{"chorad"}
	if os.Getenv("CHORAD_RELEASE") == "1" {
		args, programs = []string{"-only", "fleet"}, []string{"chorad", "etcd"}
	}
	out, err := runBenchmark(t, append(args, "-reserve", "1")...)
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for _, phase := range fleetPhases {
		for _, program := range programs {
			expectMatch(t, out, fmt.Sprintf(`\| %s: %s \| 1( \| [\d.,]+){9} \|\n`, phase.title, program))
		}
	}
	for _, cost := range fleetCosts {
		expectMatch(t, out, fmt.Sprintf(`\| %s( \| -?[\d.,]+){%d} \|\n`, cost.title, len(programs)))
	}
}

func TestFleetRefusesToStart(t *testing.T) {
	t.Parallel()
	for _, refusal := range [][]string{
		{"less than the reserve", "-reserve", "2000000000"},
		{"need a limit of .* open files", "-agents", "2000000000", "-reserve", "2000000000"},
		{"name it alone", "-only", "fleet,put"},
	} {
		out, err := runBenchmark(t, append([]string{"-only", "fleet"}, refusal[1:]...)...)
		expect(t, "exit status", fmt.Sprint(err), "exit status 1")
		expectMatch(t, out, "^error: .*"+refusal[0])
	}
}

// withFleet starts five agents, whose leases outlast the test, and calls the function.
func withFleet(t *testing.T, test func(context.Context, *fleet)) {
	b := &bench{chorad: os.Getenv("CHORAD"), dir: t.TempDir()}
	options := fleetOptions{agents: 5, ttl: time.Hour, interval: time.Second, limit: time.Minute}
	if _, err := b.once(t.Context(), work{members: 3, run: func(ctx context.Context, _ *bench, s *server) (samples, error) {
		f := newFleet(ctx, options, s)
		defer f.close()
		_, err := f.measure(ctx, fleetPhases[0])
		if err == nil {
			test(ctx, f)
		}
		return nil, err
	}}, "chorad"); err != nil {
		t.Fatal(err)
	}
}

// The agents stay connected, so only their next heartbeats reveal the losses.
func TestPhaseCountsEveryLostLease(t *testing.T) {
	t.Parallel()
	withFleet(t, func(ctx context.Context, f *fleet) {
		result, err := f.measure(ctx, fleetPhase{fault: revokeAgentLeases})
		expect(t, "error", err, nil)
		expect(t, "leases lost", result.lost, f.agents)
	})
}

func revokeAgentLeases(f *fleet, ctx context.Context) error {
	client, err := goClient(ctx, f.cluster.endpoints())
	if err != nil {
		return err
	}
	defer client.Close()
	for i := range f.agents {
		response, err := client.Get(ctx, fleetKey(i))
		if err == nil {
			_, err = client.Revoke(ctx, clientv3.LeaseID(response.Kvs[0].Lease))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func TestPhaseEndsAtItsLimit(t *testing.T) {
	t.Parallel()
	withFleet(t, func(ctx context.Context, f *fleet) {
		f.limit = time.Second
		result, err := f.measure(ctx, fleetPhase{fault: func(f *fleet, _ context.Context) (err error) {
			for _, m := range f.cluster.members() {
				// Some threads can still serve a heartbeat after kill(2) has returned.
				err = errors.Join(err, m.cmd.Process.Signal(syscall.SIGSTOP),
					unix.Waitid(unix.P_PID, m.cmd.Process.Pid, nil, unix.WSTOPPED, nil))
			}
			return err
		}})
		expect(t, "the limit is the reason", errors.Is(err, errPhaseLimit), true)
		expect(t, "agents away", result.away, f.agents)
	})
}
