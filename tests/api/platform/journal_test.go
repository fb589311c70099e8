package platform

// Tests --log-outputs=systemd/journal against a systemd-journald in a private mount namespace.

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"chorad.tests/api/harness"
)

const journalWarning = "failed to send log lines to the journal"

// privateJournal is a mount namespace with its own /run and /var/log, so that neither
// journald nor a member in it can reach the host's journal.
type privateJournal struct {
	t     *testing.T
	root  string // its file system, as seen from outside
	enter []string
}

func startJournalProcess(t *testing.T, words ...string) *os.Process {
	t.Helper()
	cmd := exec.Command(words[0], words[1:]...)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH")}
	cmd.Stderr = os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	harness.Must(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Process.Kill(); _ = cmd.Wait() })
	return cmd.Process
}

func (j privateJournal) awaitFile(path string) {
	j.t.Helper()
	if !harness.Eventually(harness.Patience(), func() bool {
		_, err := os.Stat(j.root + path)
		return err == nil
	}) {
		j.t.Fatalf("%s does not appear", path)
	}
}

func newPrivateJournal(t *testing.T) privateJournal {
	if os.Geteuid() != 0 {
		t.Skip("creating a mount namespace needs root")
	}
	holder := startJournalProcess(t, "unshare", "--mount", "sh", "-ec", `
		for dir in /run /var/log; do mount -t tmpfs tmpfs $dir; done
		[ ! -e /dev/kmsg ] || mount --bind /dev/null /dev/kmsg
		echo 0123456789abcdef0123456789abcdef > /run/machine-id
		[ ! -e /etc/machine-id ] || mount --bind /run/machine-id /etc/machine-id
		mkdir -p /run/systemd/journald.conf.d
		printf '[Journal]\nStorage=volatile\nReadKMsg=no\nAudit=\nForwardToWall=no\nForwardToSyslog=no\nRateLimitBurst=0\n' \
			> /run/systemd/journald.conf.d/zz-test.conf
		touch /run/chorad-test-ready
		exec sleep 600`)
	j := privateJournal{t, fmt.Sprintf("/proc/%d/root", holder.Pid),
		[]string{"nsenter", "--mount", "--root", "--target", fmt.Sprint(holder.Pid)}}
	j.awaitFile("/run/chorad-test-ready")
	return j
}

// startDaemon starts journald in its own network namespace, which determines how many datagrams
// its socket queues.
func (j privateJournal) startDaemon(queue int) *os.Process {
	daemon := startJournalProcess(j.t, slices.Concat(j.enter, []string{"unshare", "--net", "sh", "-c",
		fmt.Sprintf("echo %d > /proc/sys/net/unix/max_dgram_qlen; exec /lib/systemd/systemd-journald", queue)})...)
	j.awaitFile("/run/systemd/journal/socket")
	return daemon
}

// find waits for an entry of the member whose message contains the text. It returns nil if there is none.
func (j privateJournal) find(s *harness.Server, text string, limit time.Duration) (found map[string]string) {
	if !harness.Eventually(limit, func() bool {
		time.Sleep(100 * time.Millisecond)
		got := harness.Command(j.t, time.Minute, "", nil, j.enter[0], slices.Concat(j.enter[1:],
			[]string{"journalctl", "--quiet", "--all", "--output=json", fmt.Sprint("_PID=", s.Pid())})...)
		for line := range strings.Lines(got.Stdout) {
			if entry := harness.DecodeOutput[map[string]string](j.t, line); strings.Contains(entry["MESSAGE"], text) {
				found = entry
			}
		}
		return found != nil
	}) {
		return nil
	}
	return found
}

func TestJournalFields(t *testing.T) {
	t.Parallel()
	j := newPrivateJournal(t)
	j.startDaemon(512)
	dir := harness.TempDir(t)
	file := filepath.Join(dir, "server.log")
	s := harness.Start(t, harness.Options{Wrap: j.enter, Args: []string{
		"--log-outputs", "systemd/journal," + file, "--enable-log-rotation", "--max-snapshots", "5"}})

	for text, priority := range map[string]string{"starting chorad": "6", "--max-snapshots is deprecated": "4"} {
		entry := j.find(s, text, harness.Patience())
		if entry == nil {
			t.Fatalf("the journal has no %q", text)
		}
		line := harness.DecodeOutput[struct{ Caller string }](t, entry["MESSAGE"])
		if entry["PRIORITY"] != priority || entry["PACKAGE"] != filepath.Dir(line.Caller) ||
			entry["SYSLOG_IDENTIFIER"] != filepath.Base(s.Binary) {
			t.Errorf("want priority %s and etcd's fields: %v", priority, entry)
		}
		if !strings.Contains(string(harness.Succeeds(os.ReadFile(file))), entry["MESSAGE"]+"\n") {
			t.Errorf("the file lacks %s", entry["MESSAGE"])
		}
	}
	if strings.Contains(s.Log(), "starting chorad") {
		t.Errorf("stderr has lines that the journal accepted:\n%s", s.LogTail(5))
	}
}

func TestJournalAbsentThenStalled(t *testing.T) {
	t.Parallel()
	j := newPrivateJournal(t)
	both := harness.Start(t, harness.Options{Wrap: j.enter, Args: []string{"--log-outputs", "systemd/journal,stderr"}})
	s := harness.Start(t, harness.Options{Wrap: j.enter, Args: []string{"--log-outputs", "systemd/journal",
		"--log-format", "console", "--enable-log-rotation"}})
	for _, member := range []*harness.Server{both, s} {
		if log := member.Log(); strings.Count(log, "starting chorad") != 1 || !strings.Contains(log, journalWarning) {
			t.Fatalf("want each line once on stderr, and a warning:\n%s", log)
		}
	}
	both.Kill()

	// Each compaction logs a line with its revision.
	client := harness.NewClient(t, s)
	logLine := func() string {
		revision := harness.Succeeds(client.Put(harness.Context(t), "key", "value")).Header.Revision
		harness.Succeeds(client.Compact(harness.Context(t), revision, clientv3.WithCompactPhysical()))
		return fmt.Sprintf(`"compact-revision": %d`, revision)
	}
	requireJournaled := func() {
		t.Helper()
		if !harness.Eventually(harness.Patience(), func() bool { return j.find(s, logLine(), time.Second) != nil }) {
			t.Fatal("no new line reaches the journal")
		}
	}
	daemon := j.startDaemon(10)
	requireJournaled()

	harness.Must(t, daemon.Signal(syscall.SIGSTOP))
	if !harness.Eventually(3*harness.Patience(), func() bool {
		line := logLine()
		return strings.Contains(s.Log(), line)
	}) {
		t.Fatal("no line reaches stderr while journald is stopped")
	}
	for range 20 {
		logLine()
	}
	harness.Must(t, daemon.Signal(syscall.SIGCONT))
	requireJournaled()
}
