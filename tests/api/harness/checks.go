package harness

// Checks results, and runs subtests.

import (
	"encoding/json"
	"testing"
)

// Succeeds panics on an error, which fails the test with the caller's line.
func Succeeds[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func DecodeOutput[T any](t *testing.T, text string) (out T) {
	t.Helper()
	if err := json.Unmarshal([]byte(text), &out); err != nil {
		t.Fatalf("%v: %s", err, text)
	}
	return out
}

func RequireOK[T any](t *testing.T, value T, err error) T {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
	return value
}

// MustCall returns a function that fails the test if a client call has failed.
func MustCall(t *testing.T) func(response any, err error) {
	return func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
}

func MustRun(t *testing.T, name string, args ...string) {
	t.Helper()
	if got := Command(t, Patience(), "", nil, name, args...); got.Code != 0 {
		t.Fatalf("%s %v: exit code %d: %s", name, args, got.Code, got.Stderr)
	}
}

// RunParallel runs a subtest in parallel with the others.
func RunParallel(t *testing.T, name string, test func(t *testing.T)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		test(t)
	})
}

func AwaitCondition(t *testing.T, s *Server, what string, holds func() bool) {
	t.Helper()
	if !Eventually(Patience(), holds) {
		t.Fatalf("%s: timed out waiting until %s\n%s", s.Name, what, s.LogTail(10))
	}
}
