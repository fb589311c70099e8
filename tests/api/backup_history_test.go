package api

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

func requireDefaultHistory(t *testing.T, a archive, s *harness.Server) {
	t.Helper()
	if want, got := awaitUpload(t, s, uploadCaughtUp).History, a.newest(t).History; got != want {
		t.Fatalf("want the default history %s, got %q", want, got)
	}
}

func TestHistorySurvivesLeaderThatAloneKnewIt(t *testing.T) {
	t.Parallel()
	a := newArchive(t)
	cluster := awaitHistory(t, harness.StartCluster(t, a.options(), three...))
	first := leader(t, cluster)
	want := awaitUpload(t, first, uploadCaughtUp).History
	cluster.Kill()
	others := &harness.Cluster{Members: cluster.Others(first)}
	for _, s := range others.Members {
		forgetHistoryID(t, s)
	}
	launchMembers(t, others.Members...)
	putOnce(t, others.Members[0], "after")
	if got := awaitUpload(t, leader(t, others), uploadCaughtUp).History; got != want {
		t.Fatalf("want the history %s, got %s", want, got)
	}
	requireLatestRestored(t, a, leader(t, others))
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
	cluster := harness.StartCluster(t, harness.Options{Env: a.env}, three...)
	select {
	case <-arrived:
	case <-time.After(harness.Patience()):
		t.Fatal("the leader uploads nothing")
	}
	first := leader(t, cluster)
	for _, s := range cluster.Others(first) {
		harness.Must(t, s.Signal(syscall.SIGSTOP))
	}
	release()
	awaitUpload(t, first, func(status uploadStatus) bool { return status.State == "no-leader" })
	if bases := a.files.objects(".zst"); len(bases) > 0 {
		t.Errorf("the leader has uploaded %v", bases)
	}
	for _, s := range cluster.Others(first) {
		harness.Must(t, s.Signal(syscall.SIGCONT))
	}
	awaitUpload(t, first, uploadCaughtUp)
}

func TestHistoryDiffersBetweenFoundings(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, newArchive(t).options())
	first := awaitUpload(t, s, uploadCaughtUp).History
	s.Kill()
	harness.Must(t, os.RemoveAll(s.DataDir))
	s.Restart(t)
	if awaitUpload(t, s, uploadCaughtUp).History == first {
		t.Errorf("both foundings have the history %s", first)
	}
}

func TestHistoryReplacesItsParent(t *testing.T) {
	t.Parallel()
	a := newArchive(t)
	s := idleMember(t, a)
	first := a.newest(t).History
	for _, revision := range []string{"2", "3"} {
		s.Shutdown(t)
		harness.Must(t, os.RemoveAll(s.DataDir))
		a.restoreInto(t, s, "--history", first, "--to-revision", revision)
		s.Restart(t)
		requireDefaultHistory(t, a, s)
	}
	confirmRecovery(t, s)
	s.Restart(t)
	requireDefaultHistory(t, a, s)
}

func TestHistoryOfDrillIsNoDefault(t *testing.T) {
	t.Parallel()
	for _, sameURL := range []bool{false, true} {
		runParallel(t, fmt.Sprint("same peer URL: ", sameURL), func(t *testing.T) {
			a := newArchive(t)
			production := idleMember(t, a)
			drill := harness.New(t, a.options())
			if sameURL {
				a.restoreInto(t, drill, "--initial-advertise-peer-urls", production.PeerURL,
					"--initial-cluster", drill.Name+"="+production.PeerURL)
			} else {
				a.restoreInto(t, drill)
			}
			harness.Must(t, drill.Run())
			awaitUpload(t, drill, uploadCaughtUp)
			if sameURL {
				awaitLogs(t, "a copy of this cluster writes backups", production)
			}
			putOnce(t, drill, "written last")
			awaitUpload(t, drill, uploadCaughtUp)
			harness.Await(t, "no history to be the default", func() bool { return a.newest(t).History == "" })
			a.refuses(t, "--history")
		})
	}
}

func TestRestoreOfRevisionIgnoresLaterBase(t *testing.T) {
	t.Parallel()
	a := newArchive(t)
	s := idleMember(t, a)
	want, _ := a.restoredHash(t)
	succeeds(httpClient(t, s).RoleAdd(timeout(t), "later"))
	s.Kill()
	s.AddArgs("--backup-retention", "99h") // a new setting is recorded in a new base
	s.Restart(t)
	a.await(t, func(h archiveHistory) bool { return len(h.Bases) == 2 })
	if got, _ := a.restoredHash(t, "--to-revision", fmt.Sprint(want.Revision)); got.Index != want.Index {
		t.Errorf("want index %d, got %+v", want.Index, got)
	}
	// The base is the last choice: the earlier chain is damaged, and then gone.
	for _, lose := range []func(string){a.flip, a.remove} {
		lose(a.objects(".zst")[0])
		a.run(t, 0, "its users, roles and leases are those of", "restore", "--to-revision", fmt.Sprint(want.Revision),
			"--data-dir", harness.TempDir(t))
	}
}

// stoppedWithTwoBases returns a backup whose second base records this retention.
func stoppedWithTwoBases(t *testing.T, retention string) archive {
	t.Helper()
	a := newArchive(t)
	s := idleMember(t, a)
	s.Kill()
	saved := a.copyTo(newArchive(t))
	s.AddArgs("--backup-retention", retention)
	s.Restart(t)
	a.await(t, func(h archiveHistory) bool { return h.Bases[len(h.Bases)-1].Revision == 4 })
	putOnce(t, s, "after the second base")
	awaitUpload(t, s, uploadCaughtUp)
	s.Kill()
	return saved.copyTo(a) // the leader may have pruned
}

func TestPruneUsesRecordedRetention(t *testing.T) {
	t.Parallel()
	a := stoppedWithTwoBases(t, "1ms")
	a.run(t, 0, "removed 0 ", "prune", "--backup-retention", "1h")
	a.run(t, 0, "", "prune")
	if bases := a.newest(t).Bases; len(bases) != 1 {
		t.Errorf("want one base: %+v", bases)
	}
}

func TestVerificationWithProblemDoesNotCount(t *testing.T) {
	t.Parallel()
	a := stoppedWithTwoBases(t, "99h")
	a.flip(a.fromEnd(".zst", 2))
	a.run(t, 3, "1 chain(s) verified, 1 problem(s)", "verify")
	if markers := a.objects(".verified"); len(markers) > 0 {
		t.Errorf("the run has left %v", markers)
	}
}

func TestVerifiedSegmentsAreMissed(t *testing.T) {
	t.Parallel()
	a := stoppedWithTwoBases(t, "99h")
	a.run(t, 0, "0 problem(s)", "verify")
	a.remove(slices.Max(a.objects(".log")))
	a.refuses(t, "a segment is missing")
	a.run(t, 3, "a segment is missing", "verify")
}

func TestVerificationBlamesNoLocalError(t *testing.T) {
	t.Parallel()
	a := stoppedWithTwoBases(t, "99h")
	got := harness.Command(t, time.Minute, "", []string{"TMPDIR=" + a.path("missing")}, harness.Chorad(t),
		"backup", "verify", "--backup-url", "file://"+string(a))
	if markers := a.objects(".needs-base"); got.Code != 1 || len(markers) > 0 {
		t.Errorf("%+v, and the markers %v", got, markers)
	}
}

func TestPruneKeepsFallbackOfDamagedBase(t *testing.T) {
	t.Parallel()
	a := stoppedWithTwoBases(t, "99h")
	a.flip(a.fromEnd(".zst", 1))
	a.run(t, 3, "1 problem(s)", "verify")
	a.run(t, 0, "removed 0 ", "prune", "--backup-retention", "1ms")
}

// A preloaded library fails the reads, because permissions do not bind root.
func TestHistoryWithUnreadableManifestBlocksNoOther(t *testing.T) {
	t.Parallel()
	a := stoppedWithTwoBases(t, "99h")
	own := a.newest(t).History
	for _, object := range a.objects("") {
		a.write("0000000000000001"+object[16:], a.read(object))
	}
	got := harness.Command(t, time.Minute, "", []string{"LD_PRELOAD=" + faultLibrary(t), "FAULTIO_OP=open",
		"FAULTIO_NTH=1", "FAULTIO_ERRNO=EIO", "FAULTIO_MATCH=/0000000000000001/base/0"}, harness.Chorad(t),
		"backup", "verify", "--backup-url", "file://"+string(a), "--history", own)
	if got.Code != 0 {
		t.Errorf("%+v", got)
	}
}
