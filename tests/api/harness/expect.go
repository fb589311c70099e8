package harness

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"time"
)

// Await waits until the condition holds, and ends the test if that takes longer than Patience.
func Await(t testing.TB, what string, holds func() bool) {
	t.Helper()
	if !Eventually(Patience(), holds) {
		t.Fatalf("timed out after %v waiting for %s", Patience(), what)
	}
}

// AwaitLog waits until the server log contains the text, and ends the test after Patience.
func (s *Server) AwaitLog(t testing.TB, text string) {
	t.Helper()
	if !s.WaitLog(text, Patience()) {
		t.Fatalf("%s has not logged %q\n%s", s.Name, text, s.LogTail(20))
	}
}

// Run runs a program without input.
func Run(t testing.TB, name string, args ...string) Result {
	t.Helper()
	return Command(t, 5*time.Minute, "", nil, name, args...)
}

// Expect ends the test unless the command had this exit status, and its output matches the
// regular expression. It returns the standard output.
func (r Result) Expect(t testing.TB, code int, pattern string) string {
	t.Helper()
	if r.Code != code || !regexp.MustCompile(pattern).MatchString(r.Stdout+r.Stderr) {
		t.Fatalf("want exit status %d and %q, got %d:\n%s%s", code, pattern, r.Code, r.Stdout, r.Stderr)
	}
	return r.Stdout
}

// Must ends the test on an error.
func Must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// WriteFile writes a file with exactly this mode, creates its directories, and returns its path.
func WriteFile(t testing.TB, path, text string, mode os.FileMode) string {
	t.Helper()
	Must(t, os.MkdirAll(filepath.Dir(path), 0o755))
	Must(t, os.WriteFile(path, []byte(text), mode))
	Must(t, os.Chmod(path, mode))
	return path
}

// Etcdctl runs the real etcdctl against the server.
func (s *Server) Etcdctl(args ...string) Result {
	s.t.Helper()
	return Run(s.t, Tool(s.t, "etcdctl"), append([]string{"--endpoints", s.ClientURL,
		"--dial-timeout", Patience().String(), "--command-timeout", Patience().String()}, args...)...)
}
