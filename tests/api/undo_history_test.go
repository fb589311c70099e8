package api

// Tests that undo applies a revision only to the history that it belongs to.

import (
	"os"
	"strings"
	"testing"
	"time"

	"chorad.tests/api/harness"
)

// refuses requires that undo fails with that text and writes nothing.
func (l undoLab) refuses(text string, args ...any) {
	l.t.Helper()
	before := l.state()
	if got := tool(l.t, l.args(append(args, "--yes")...)...); got.Code != 1 ||
		!strings.Contains(got.Stderr, text) {
		l.t.Fatalf("undo %v: want %q, got %+v", args, text, got)
	}
	l.wantState(before)
}

func startUndoLab(t *testing.T, opts harness.Options) (undoLab, *harness.Server) {
	opts.DataDir = harness.Memory(t)
	s := harness.Start(t, opts)
	return undoLab{t, httpClient(t, s), s.ClientURL, "/app/"}, s
}

// undoMoment returns a time that shares no mark with the writes before and after it.
func undoMoment() time.Time {
	time.Sleep(150 * time.Millisecond)
	defer time.Sleep(150 * time.Millisecond)
	return time.Now()
}

func TestUndoAmongHistories(t *testing.T) {
	t.Parallel()
	a := newArchive(t)
	url := "--backup-url=file://" + string(a)
	l, s := startUndoLab(t, a.options())
	other, otherServer := startUndoLab(t, a.options())
	own := awaitUpload(t, s, uploadCaughtUp).History
	foreign := awaitUpload(t, otherServer, uploadCaughtUp).History
	other.put("lost", "foreign")
	l.put("a", "good")
	good := l.put("b", "good")
	local := undoMoment().In(time.FixedZone("", 5*3600))
	moment := "--to-time=" + local.Format(time.RFC3339Nano)
	l.put("a", "mistake")
	awaitUpload(t, s, uploadCaughtUp)
	other.put("later", "write")
	awaitUpload(t, otherServer, uploadCaughtUp)

	// The other cluster wrote last. The time has no zone.
	got := harness.Command(t, harness.Patience(), "", []string{"TZ=XYZ-5"}, harness.Chorad(t),
		l.args(url, "--to-time", local.Format("2006-01-02 15:04:05.000"), "--overwrite", "--yes")...)
	if got.Code != 0 || !strings.Contains(got.Stderr, local.Format("15:04:05.000")+"+0500 (XYZ)") {
		t.Fatalf("%+v", got)
	}
	l.wantState(map[string]string{"a": "good", "b": "good"})
	if report := l.run(0, url, moment, "--history", own, "--overwrite"); report.ToRevision != good ||
		report.Source != "history" || report.History != "" {
		t.Fatalf("%+v", report)
	}

	// The cluster has revision 2 as well, with other keys.
	l.refuses("only restore missing keys", url, moment, "--history", foreign, "--overwrite")
	l.refuses("only restore missing keys", url, "--to-revision=2", "--history", foreign, "--until-revision=3")
	l.run(0, url, "--to-revision=3", "--history", foreign)
	if got := tool(t, l.args(url, moment, "--history", foreign)...); !strings.Contains(got.Stdout,
		"--to-revision 2 --history "+foreign+" --yes") {
		t.Fatalf("the preview's flags lose the history: %+v", got)
	}
	if report := l.run(0, url, "--to-revision=2", "--history", foreign, "--yes"); report.Source != "backup" ||
		report.History != foreign {
		t.Fatalf("%+v", report)
	}
	l.wantState(map[string]string{"a": "good", "b": "good", "lost": "foreign"})

	// Only a marker in the cluster's own history matters.
	a.write(foreign+"/conflict", nil)
	l.run(0, url, moment)
	a.write(own+"/conflict", nil)
	l.refuses("two clusters wrote to it", url, moment)
	l.refuses("two clusters wrote to it", url, moment, "--history", own, "--overwrite")

	for name, binary := range map[string]string{"has no backup of this cluster's history": harness.Chorad(t),
		"with --history": harness.Tool(t, "etcd")} {
		empty, _ := startUndoLab(t, harness.Options{Binary: binary})
		empty.refuses(name, url, moment)
		empty.refuses("only restore missing keys", url, moment, "--history", foreign, "--overwrite")
		empty.run(0, url, moment, "--history", foreign, "--yes")
		empty.wantState(map[string]string{"lost": "foreign"})
	}
}

// A copy of the member has continued the history.
func TestUndoBehindItsBackup(t *testing.T) {
	t.Parallel()
	a := newArchive(t)
	l, s := startUndoLab(t, a.options())
	a.put(t, l.client, "/app/a", "good")
	s.Kill()
	mustRun(t, "cp", "-a", s.DataDir+"/member", s.DataDir+"/copy")
	s.Restart(t)
	a.put(t, l.client, "/app/b", "only in the copy")
	moment := undoMoment().Format(time.RFC3339Nano)
	a.put(t, l.client, "/app/c", "only in the copy")
	a.put(t, l.client, "/app/d", "only in the copy")
	s.Kill()
	harness.Must(t, os.RemoveAll(s.DataDir+"/member"))
	harness.Must(t, os.Rename(s.DataDir+"/copy", s.DataDir+"/member"))
	s.SetArgs()
	s.Restart(t)
	l.put("x", "good")
	l.put("y", "good")
	l.refuses("a copy of the cluster wrote to it", "--backup-url=file://"+string(a), "--to-time", moment, "--overwrite")
}

// The copy has the same history ID, a higher revision and its own location.
func TestUndoOnCopyRefusesOriginalsBackup(t *testing.T) {
	t.Parallel()
	a := newArchive(t)
	l, s := startUndoLab(t, a.options())
	a.put(t, l.client, "/app/a", "good")
	s.Kill()
	own := newArchive(t)
	s.SetArgs(own.options().Args...)
	s.Restart(t)
	own.put(t, l.client, "/app/b", "good")
	l.refuses("lacks the leader's newest base", "--backup-url=file://"+string(a), "--to-time=0s", "--overwrite")
}

// The segments get the times that they would have after the leader's clock was set back.
func TestUndoByTimeRefusesClampedTimes(t *testing.T) {
	t.Parallel()
	a := newArchive(t)
	l, _ := startUndoLab(t, a.options())
	for _, key := range []string{"first", "good"} {
		a.put(t, l.client, "/app/"+key, "value")
		undoMoment()
	}
	moment := undoMoment()
	a.put(t, l.client, "/app/mistake", "value")
	ahead := a.envelope(a.fromEnd(".log", 1)).get(envelopeTime)
	good := a.fromEnd(".log", 2)
	e := a.envelope(good)
	shift := ahead - e.get(envelopeTime)
	a.seal(good, e.add(envelopeTime, shift).add(e.bodyOffset()-8, shift))
	a.remove(good)
	l.refuses("clock was ahead", "--backup-url=file://"+string(a), "--to-time", moment.Format(time.RFC3339Nano), "--overwrite")
}

func TestUndoByTimeNeedsTheUpload(t *testing.T) {
	t.Parallel()
	a := newArchive(t)
	url := "--backup-url=file://" + string(a)
	l, s := startUndoLab(t, a.options("--backup-segment-interval", "1h"))
	awaitUpload(t, s, func(status uploadStatus) bool { return status.State == "ok" })
	l.wantActions(l.run(0, url, "--to-time", "0 seconds ago", "--overwrite"), "")

	l.put("a", "good")
	moment := undoMoment().Format(time.RFC3339Nano)
	l.put("b", "mistake")
	l.refuses("has not reached that time", url, "--to-time", moment, "--overwrite")

	// Both writes get the time of the restart.
	s.Kill()
	s.Restart(t)
	a.await(t, func(h archiveHistory) bool { return h.Ranges[0].To.Revision == 3 })
	l.refuses("restarted or changed", url, "--to-time", moment, "--overwrite")
}
