package harness

// Runs chorad's commands.

import (
	"strings"
	"testing"
	"time"
)

func PipeThrough(t *testing.T, input []byte, name string, args ...string) []byte {
	t.Helper()
	got := Command(t, time.Minute, string(input), nil, name, args...)
	if got.Code != 0 {
		t.Fatalf("%s %v: %s", name, args, got.Stderr)
	}
	return []byte(got.Stdout)
}

// RunServer runs the server under test until it exits.
func RunServer(t *testing.T, env []string, args ...string) Result {
	t.Helper()
	return Command(t, Patience(), "", env, Chorad(t),
		args...)
}

func SnapshotRestoreArgs(s *Server, file string) []string {
	return []string{"snapshot", "restore", file, "--data-dir", s.DataDir, "--name", s.Name,
		"--initial-cluster", s.Cluster, "--initial-advertise-peer-urls", s.PeerURL}
}

// RunRecover runs `chorad recover` and checks its exit status and output.
func RunRecover(t *testing.T, code int, want string, args ...string) Result {
	t.Helper()
	got := Command(t, Patience(), "", nil, Chorad(t),
		append([]string{"recover"}, args...)...)
	if got.Code != code || !strings.Contains(got.Stdout+got.Stderr, want) {
		t.Fatalf("recover %v: want status %d and %q, got %d\n%s%s", args, code, want,
			got.Code, got.Stdout, got.Stderr)
	}
	return got
}

// ConfirmRecovery kills the member and leaves a pending recovery in its directory.
func ConfirmRecovery(t *testing.T, s *Server) {
	t.Helper()
	s.Kill()
	MustRun(t, s.Binary, append([]string{"recover", "apply", "--data-dir", s.DataDir, "--confirm"},
		WALDirFlag(s)...)...)
}

// RunChorad runs a command of the program under test.
func RunChorad(t *testing.T, args ...string) Result {
	t.Helper()
	return Command(t, Patience(), "", nil, Chorad(t), args...)
}

// MustRunChorad wants exit code 0 and gives what was printed.
func MustRunChorad(t *testing.T, args ...string) string {
	t.Helper()
	got := RunChorad(t, args...)
	if got.Code != 0 {
		t.Fatalf("chorad %v: exit code %d: %s%s", args, got.Code, got.Stdout,
			got.Stderr)
	}
	return got.Stdout
}
