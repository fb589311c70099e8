package backup

// Which history and which state a command chooses, and what a verification records.

import (
	"fmt"
	"os"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"chorad.tests/api/harness"
)

func requireDefaultHistory(t *testing.T, a harness.Archive, s *harness.Server) {
	t.Helper()
	if want, got := harness.AwaitUpload(t, s, harness.UploadCaughtUp).History, a.Newest(t).History; got != want {
		t.Fatalf("want the default history %s, got %q", want, got)
	}
}

func TestHistorySurvivesLeaderThatAloneKnewIt(t *testing.T) {
	t.Parallel()
	a := harness.NewArchive(t)
	cluster := harness.AwaitHistory(t, harness.StartCluster(t, a.Options(), harness.ThreeMembers...))
	first := harness.Leader(t, cluster)
	want := harness.AwaitUpload(t, first, harness.UploadCaughtUp).History
	cluster.Kill()
	others := &harness.Cluster{Members: cluster.Others(first)}
	for _, s := range others.Members {
		harness.ForgetHistoryID(t, s)
	}
	harness.LaunchMembers(t, others.Members...)
	harness.PutOnce(t, others.Members[0], "after")
	if got := harness.AwaitUpload(t, harness.Leader(t, others), harness.UploadCaughtUp).History; got != want {
		t.Fatalf("want the history %s, got %s", want, got)
	}
	requireLatestRestored(t, a, harness.Leader(t, others))
}

// The followers could have elected a successor, which would start the log at a later entry.
func TestHistoryGetsNoFirstBaseFromUnconfirmedLeader(t *testing.T) {
	t.Parallel()
	a := newS3Archive(t)
	arrived, released := make(chan struct{}), make(chan struct{})
	release := sync.OnceFunc(func() { close(released) })
	defer release()
	holdFirst := sync.OnceFunc(func() { close(arrived); <-released })
	a.Inject(func(operation string) harness.S3Fault {
		if operation == "PutObject" {
			holdFirst()
		}
		return harness.S3Healthy
	})
	cluster := harness.StartCluster(t, harness.Options{Env: a.env}, harness.ThreeMembers...)
	select {
	case <-arrived:
	case <-time.After(harness.Patience()):
		t.Fatal("the leader uploads nothing")
	}
	first := harness.Leader(t, cluster)
	for _, s := range cluster.Others(first) {
		harness.Must(t, s.Signal(syscall.SIGSTOP))
	}
	release()
	harness.AwaitUpload(t, first, func(status harness.UploadStatus) bool { return status.State == "no-leader" })
	if bases := a.files.Objects(".zst"); len(bases) > 0 {
		t.Errorf("the leader has uploaded %v", bases)
	}
	for _, s := range cluster.Others(first) {
		harness.Must(t, s.Signal(syscall.SIGCONT))
	}
	harness.AwaitUpload(t, first, harness.UploadCaughtUp)
}

func TestHistoryDiffersBetweenFoundings(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.NewArchive(t).Options())
	first := harness.AwaitUpload(t, s, harness.UploadCaughtUp).History
	s.Kill()
	harness.Must(t, os.RemoveAll(s.DataDir))
	s.Restart(t)
	if harness.AwaitUpload(t, s, harness.UploadCaughtUp).History == first {
		t.Errorf("both foundings have the history %s", first)
	}
}

func TestHistoryReplacesItsParent(t *testing.T) {
	t.Parallel()
	a := harness.NewArchive(t)
	s := idleMember(t, a)
	first := a.Newest(t).History
	for _, revision := range []string{"2", "3"} {
		s.Shutdown(t)
		harness.Must(t, os.RemoveAll(s.DataDir))
		a.RestoreInto(t, s, "--history", first, "--to-revision", revision)
		s.Restart(t)
		requireDefaultHistory(t, a, s)
	}
	harness.ConfirmRecovery(t, s)
	s.Restart(t)
	requireDefaultHistory(t, a, s)
}

func TestHistoryOfDrillIsNoDefault(t *testing.T) {
	t.Parallel()
	for _, sameURL := range []bool{false, true} {
		harness.RunParallel(t, fmt.Sprint("same peer URL: ", sameURL), func(t *testing.T) {
			a := harness.NewArchive(t)
			production := idleMember(t, a)
			drill := harness.New(t, a.Options())
			if sameURL {
				a.RestoreInto(t, drill, "--initial-advertise-peer-urls", production.PeerURL,
					"--initial-cluster", drill.Name+"="+production.PeerURL)
			} else {
				a.RestoreInto(t, drill)
			}
			harness.Must(t, drill.Run())
			harness.AwaitUpload(t, drill, harness.UploadCaughtUp)
			if sameURL {
				harness.AwaitLogs(t, "a copy of this cluster writes backups", production)
			}
			harness.PutOnce(t, drill, "written last")
			harness.AwaitUpload(t, drill, harness.UploadCaughtUp)
			harness.Await(t, "no history to be the default", func() bool { return a.Newest(t).History == "" })
			a.Refuses(t, "--history")
		})
	}
}

func TestRestoreOfRevisionIgnoresLaterBase(t *testing.T) {
	t.Parallel()
	a := harness.NewArchive(t)
	s := idleMember(t, a)
	want, _ := a.RestoredHash(t)
	harness.Succeeds(harness.NewClient(t, s).RoleAdd(harness.Context(t), "later"))
	s.Kill()
	s.AddArgs("--backup-retention", "99h") // a new setting is recorded in a new base
	s.Restart(t)
	a.Await(t, func(h harness.ArchiveHistory) bool { return len(h.Bases) == 2 })
	if got, _ := a.RestoredHash(t, "--to-revision", fmt.Sprint(want.Revision)); got.Index != want.Index {
		t.Errorf("want index %d, got %+v", want.Index, got)
	}
	// The base is the last choice: the earlier chain is damaged, and then gone.
	for _, lose := range []func(string){a.Flip, a.Remove} {
		lose(a.Objects(".zst")[0])
		a.Run(t, 0, "its users, roles and leases are those of", "restore", "--to-revision", fmt.Sprint(want.Revision),
			"--data-dir", harness.TempDir(t))
	}
}

// stoppedWithTwoBases returns a backup whose second base records this retention.
func stoppedWithTwoBases(t *testing.T, retention string) harness.Archive {
	t.Helper()
	a := harness.NewArchive(t)
	s := idleMember(t, a)
	s.Kill()
	saved := a.CopyTo(harness.NewArchive(t))
	s.AddArgs("--backup-retention", retention)
	s.Restart(t)
	a.Await(t, func(h harness.ArchiveHistory) bool { return h.Bases[len(h.Bases)-1].Revision == 4 })
	harness.PutOnce(t, s, "after the second base")
	harness.AwaitUpload(t, s, harness.UploadCaughtUp)
	s.Kill()
	return saved.CopyTo(a) // the leader may have pruned
}

func TestPruneUsesRecordedRetention(t *testing.T) {
	t.Parallel()
	a := stoppedWithTwoBases(t, "1ms")
	a.Run(t, 0, "removed 0 ", "prune", "--backup-retention", "1h")
	a.Run(t, 0, "", "prune")
	if bases := a.Newest(t).Bases; len(bases) != 1 {
		t.Errorf("want one base: %+v", bases)
	}
}

func TestVerificationWithProblemDoesNotCount(t *testing.T) {
	t.Parallel()
	a := stoppedWithTwoBases(t, "99h")
	a.Flip(a.FromEnd(".zst", 2))
	a.Run(t, 3, "1 chain(s) verified, 1 problem(s)", "verify")
	if markers := a.Objects(".verified"); len(markers) > 0 {
		t.Errorf("the run has left %v", markers)
	}
}

func TestVerifiedSegmentsAreMissed(t *testing.T) {
	t.Parallel()
	a := stoppedWithTwoBases(t, "99h")
	a.Run(t, 0, "0 problem(s)", "verify")
	a.Remove(slices.Max(a.Objects(".log")))
	a.Refuses(t, "a segment is missing")
	a.Run(t, 3, "a segment is missing", "verify")
}

func TestVerificationBlamesNoLocalError(t *testing.T) {
	t.Parallel()
	a := stoppedWithTwoBases(t, "99h")
	got := harness.Command(t, time.Minute, "", []string{"TMPDIR=" + a.Path("missing")}, harness.Chorad(t),
		"backup", "verify", "--backup-url", "file://"+string(a))
	if markers := a.Objects(".needs-base"); got.Code != 1 || len(markers) > 0 {
		t.Errorf("%+v, and the markers %v", got, markers)
	}
}

func TestPruneKeepsFallbackOfDamagedBase(t *testing.T) {
	t.Parallel()
	a := stoppedWithTwoBases(t, "99h")
	a.Flip(a.FromEnd(".zst", 1))
	a.Run(t, 3, "1 problem(s)", "verify")
	a.Run(t, 0, "removed 0 ", "prune", "--backup-retention", "1ms")
}

// A preloaded library fails the reads, because permissions do not bind root.
func TestHistoryWithUnreadableManifestBlocksNoOther(t *testing.T) {
	t.Parallel()
	a := stoppedWithTwoBases(t, "99h")
	own := a.Newest(t).History
	for _, object := range a.Objects("") {
		a.Write("0000000000000001"+object[16:], a.Read(object))
	}
	got := harness.Command(t, time.Minute, "", []string{"LD_PRELOAD=" + harness.FaultLibrary(t), "FAULTIO_OP=open",
		"FAULTIO_NTH=1", "FAULTIO_ERRNO=EIO", "FAULTIO_MATCH=/0000000000000001/base/0"}, harness.Chorad(t),
		"backup", "verify", "--backup-url", "file://"+string(a), "--history", own)
	if got.Code != 0 {
		t.Errorf("%+v", got)
	}
}
