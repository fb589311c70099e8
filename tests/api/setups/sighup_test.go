package setups

// logrotate renames the server log, and then sends SIGHUP.

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"chorad.tests/api/harness"
)

func fileHas(path, text string) func() bool {
	return func() bool {
		data, _ := os.ReadFile(path)
		return strings.Contains(string(data), text)
	}
}

// expectLinesIn makes the member log a line, and waits for it in the file.
func expectLinesIn(t *testing.T, s *harness.Server, path string) {
	t.Helper()
	harness.Must(t, os.Truncate(path, 0))
	harness.Must(t, s.Signal(syscall.SIGUSR1))
	harness.Await(t, "a new line in "+path, fileHas(path, "User defined signal 1"))
}

func TestSIGHUPReopensLog(t *testing.T) {
	t.Parallel()
	for _, rotation := range []string{"--enable-log-rotation=false", "--enable-log-rotation=true"} {
		path := filepath.Join(harness.TempDir(t), "member.log")
		s := harness.Start(t, harness.Options{Args: []string{"--log-outputs", path + ",stderr", rotation}})
		rotate := func(suffix string, create func() error, want string) {
			t.Helper()
			before := strings.Count(s.Log(), want)
			harness.Must(t, errors.Join(os.Rename(path, path+suffix), create(), s.Signal(syscall.SIGHUP)))
			harness.Await(t, want, func() bool { return strings.Count(s.Log(), want) > before })
		}

		// logrotate's "create".
		rotate(".1", func() error { return os.WriteFile(path, nil, 0o640) }, "reopened the log file")
		expectLinesIn(t, s, path)
		// logrotate's "nocreate".
		harness.Must(t, os.Chmod(path, 0o600))
		rotate(".2", func() error { return nil }, "reopened the log file")
		expectLinesIn(t, s, path)
		if info, err := os.Stat(path); err != nil || info.Mode() != 0o600 {
			t.Errorf("the new file does not have the old one's mode: %v, %v", info, err)
		}
		// A failure loses no line, and the next signal can succeed.
		rotate(".3", func() error { return syscall.Mkfifo(path, 0o600) }, "failed to reopen the log file")
		expectLinesIn(t, s, path+".3")
		rotate(".4", func() error { return nil }, "reopened the log file")
		expectLinesIn(t, s, path)
		if strings.Contains(s.Log(), "Hangup") {
			t.Error("SIGHUP is logged as ignored")
		}
	}
}

func TestSIGHUPDuringStartup(t *testing.T) {
	t.Parallel()
	path := filepath.Join(harness.TempDir(t), "member.log")
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	harness.Must(t, err)
	defer silent.Close()
	s := harness.New(t, harness.Options{Args: []string{"--log-outputs", path}})
	s.Cluster, s.Existing = s.Cluster+",other=http://"+silent.Addr().String(), true
	harness.Must(t, s.Launch())
	harness.Await(t, "the first line", fileHas(path, "starting chorad"))
	harness.Must(t, errors.Join(os.Rename(path, path+".1"), s.Signal(syscall.SIGHUP)))
	// The member logs that it cannot reach the other one.
	harness.Await(t, "a line in the new file", fileHas(path, "reopened the log file"))
}
