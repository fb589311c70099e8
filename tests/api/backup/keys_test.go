package backup

// Turning encryption on, changing its keys, and a member that lacks them.

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"chorad.tests/api/harness"
)

func TestBackupKeyRotation(t *testing.T) {
	t.Parallel()
	a := harness.NewArchive(t)
	s := idleMember(t, a)
	var files, recipients []string
	for range 2 {
		file, recipient := harness.NewAgeKey(t)
		files, recipients = append(files, file), append(recipients, recipient)
		s.Kill()
		s.AddArgs("--backup-encrypt-to", recipient)
		s.Restart(t)
		harness.PutOnce(t, s, recipient)
		if got := harness.AwaitUpload(t, s, harness.UploadCaughtUp); got.Gaps != 0 {
			t.Errorf("a new key counts as a gap: %+v", got)
		}
		requireLatestRestored(t, a, s, "--backup-identity-file", file)
		a.Run(t, 0, "encrypted to "+recipient, "list")
	}
	s.Kill()
	s.Restart(t)
	harness.AwaitUpload(t, s, harness.UploadCaughtUp)
	if bases := a.Newest(t).Bases; len(bases) != 3 {
		t.Errorf("want one base for each key and one without: %+v", bases)
	}

	a.Run(t, 1, recipients[0], "verify", "--backup-identity-file", files[1])
	got := harness.Command(t, time.Minute, string(harness.Archive("/").Read(files[0])), nil, harness.Chorad(t), "backup", "verify",
		"--backup-url", "file://"+string(a), "--backup-identity-file", "/dev/stdin", "--backup-identity-file", files[1])
	if got.Code != 0 || !strings.Contains(got.Stdout, "3 chain(s) verified") {
		t.Errorf("with both keys, one from a pipe: %+v", got)
	}
}

// As after sudo -u, the command inherits descriptors whose files it may not open.
func TestBackupKeyFromInheritedDescriptor(t *testing.T) {
	t.Parallel()
	file, recipient := harness.NewAgeKey(t)
	a := harness.NewArchive(t)
	idleMember(t, a, "--backup-encrypt-to", recipient).Kill()
	command := []string{harness.Chorad(t), "backup", "verify", "--dry-run", "--backup-url", "file://" + string(a)}
	if os.Geteuid() == 0 {
		command = append([]string{"setpriv", "--bounding-set=-dac_override,-dac_read_search"}, command...)
	}
	for _, name := range []string{"-", "/dev/stdin", "/dev/fd/3", "/proc/self/fd/3"} {
		script := `cat "$0" | { chmod 0 /dev/stdin && "$@" --backup-identity-file ` + name + ` 3<&0; }`
		if got := harness.Command(t, time.Minute, "", nil, "sh", append([]string{"-c", script, file}, command...)...); got.Code != 0 {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

func TestBackupRefusesPlaintextInEncryptedHistory(t *testing.T) {
	t.Parallel()
	file, recipient := harness.NewAgeKey(t)
	a := harness.NewArchive(t)
	s := idleMember(t, a, "--backup-encrypt-to", recipient)
	s.Kill()
	before := a.Objects("")
	s.AddArgs("--backup-encrypt-to", "")
	s.Restart(t)
	harness.PutOnce(t, s, "confidential")
	harness.AwaitUpload(t, s, func(status harness.UploadStatus) bool {
		return status.State == "failing" && strings.Contains(status.Error, "--backup-encrypt-to")
	})
	if after := a.Objects(""); !slices.Equal(before, after) {
		t.Errorf("the location had %v, and has %v", before, after)
	}

	// The member remembers it, also if the location no longer shows it.
	s.Shutdown(t)
	history, away := a.Newest(t).History, filepath.Join(harness.TempDir(t), "away")
	harness.Must(t, os.Rename(a.Path(history), away))
	s.Restart(t)
	harness.AwaitUpload(t, s, func(status harness.UploadStatus) bool { return strings.Contains(status.Error, "--backup-encrypt-to") })
	s.Kill()
	harness.Must(t, os.Rename(away, a.Path(history)))

	s.AddArgs("--backup-encrypt-to", recipient)
	s.Restart(t)
	harness.RequireUploaded(t, a, s, "--backup-identity-file", file)
}

// The leader resumes with an entry to ship, before it learns that it has a successor.
func TestBackupPausedLeaderYieldsToOtherKeys(t *testing.T) {
	t.Parallel()
	file, recipient := harness.NewAgeKey(t)
	a := harness.NewArchive(t)
	cluster := harness.StartCluster(t, a.Options("--backup-segment-interval", "2s"), harness.ThreeMembers...)
	first := harness.Leader(t, cluster)
	others := cluster.Others(first)
	harness.AwaitUpload(t, first, harness.UploadCaughtUp)
	for _, s := range others {
		s.Kill()
		s.AddArgs("--backup-encrypt-to", recipient)
		s.Restart(t)
	}
	client := harness.NewClient(t, first)
	a.Put(t, client, "shipped", "value")
	harness.Succeeds(client.Put(harness.Context(t), "pending", "confidential"))
	// An idle event loop resumes with its timers, before it reads from its peers.
	time.Sleep(150 * time.Millisecond)
	harness.Must(t, first.Signal(syscall.SIGSTOP))

	successor := harness.LeaderAmong(t, others)
	for range 2 {
		harness.PutOnce(t, successor, "encrypted")
		harness.AwaitUpload(t, successor, harness.UploadCaughtUp)
		backupNow(t, successor.Endpoint, 0, "is stored")
	}
	// The pause lasts over 3 seconds, and the segments become older than the retention.
	time.Sleep(3 * time.Second)
	a.Run(t, 0, "", "prune", "--backup-retention", "1s")
	before := a.Objects("")

	harness.Must(t, first.Signal(syscall.SIGCONT))
	harness.AwaitUpload(t, first, harness.UploadCaughtUp)
	first.Shutdown(t)
	if after := a.Objects(""); !slices.Equal(before, after) {
		t.Errorf("the location had %v, and has %v", before, after)
	}
	requireLatestRestored(t, a, successor, "--backup-identity-file", file)
}

// An audit would use up the time for the last segment. It would also find the damaged
// manifest and store a marker.
func TestBackupShutdownAfterPauseNeedsNoAudit(t *testing.T) {
	t.Parallel()
	a := harness.NewArchive(t)
	s := harness.Start(t, a.Options("--backup-segment-interval", "1h"))
	// The lag may stay above 0: a startup entry that misses the first segment waits for an hour.
	harness.AwaitUpload(t, s, func(status harness.UploadStatus) bool { return status.State == "ok" })
	a.Flip(a.FromEnd(".manifest", 1))
	objects, segments := len(a.Objects("")), len(a.Objects(".log"))
	harness.Must(t, s.Signal(syscall.SIGSTOP))
	time.Sleep(4 * time.Second)
	harness.Must(t, s.Signal(syscall.SIGCONT))
	harness.PutOnce(t, s, "last")
	s.Shutdown(t)
	if len(a.Objects("")) != objects+1 || len(a.Objects(".log")) != segments+1 {
		t.Errorf("want one more segment and nothing else, got %v", a.Objects(""))
	}
}
