package api

// `chorad recover` rebuilds a cluster that has lost its quorum.

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"chorad.tests/api/harness"
)

// recoverCommand runs `chorad recover` and checks its exit status and output.
func recoverCommand(t *testing.T, code int, want string, args ...string) harness.Result {
	t.Helper()
	got := harness.Command(t, harness.Patience(), "", nil, harness.Chorad(t),
		append([]string{"recover"}, args...)...)
	if got.Code != code || !strings.Contains(got.Stdout+got.Stderr, want) {
		t.Fatalf("recover %v: want status %d and %q, got %d\n%s%s", args, code, want,
			got.Code, got.Stdout, got.Stderr)
	}
	return got
}

func recoverFile(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(harness.TempDir(t), "file.json")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func recoverReport(t *testing.T, s *harness.Server) string {
	t.Helper()
	return recoverFile(t, recoverCommand(t, 0, "", "inspect", "--data-dir", s.DataDir).Stdout)
}

func recoverRequireMembers(t *testing.T, client *clientv3.Client, n int) {
	t.Helper()
	list, err := client.MemberList(timeout(t))
	if err != nil || len(list.Members) != n {
		t.Fatalf("want %d members: %v, %v", n, list, err)
	}
}

// recoverEnableAuth creates the user root and enables authentication.
func recoverEnableAuth(t *testing.T, s *harness.Server) {
	t.Helper()
	client := httpClient(t, s)
	_, err := client.UserAdd(timeout(t), "root", "secret")
	if err == nil {
		_, err = client.UserGrantRole(timeout(t), "root", "root")
	}
	if err == nil {
		_, err = client.AuthEnable(timeout(t))
	}
	if err != nil {
		t.Fatal(err)
	}
}

func recoverRootClient(t *testing.T, s *harness.Server) *clientv3.Client {
	t.Helper()
	var client *clientv3.Client
	var err error
	if !harness.Eventually(harness.Patience(), func() bool {
		client, err = clientv3.New(clientv3.Config{Endpoints: []string{s.Endpoint},
			DialTimeout: harness.Patience(), Logger: quiet, Username: "root", Password: "secret"})
		return err == nil
	}) {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	return client
}

func TestRecoverChoosesTheBestLog(t *testing.T) {
	t.Parallel()
	cluster := foundedCluster(t)
	best := leader(t, cluster)
	behind, lost := cluster.Others(best)[0], cluster.Others(best)[1]
	// Reports take the members' names from the store.
	putDurably(t, behind, "first")
	recoverCommand(t, 1, "in use", "inspect", "--data-dir", best.DataDir)
	behind.Kill()
	putOnce(t, best, "acknowledged")
	lost.Kill()
	best.Kill()

	first, second := recoverReport(t, behind), recoverReport(t, best)
	alone := recoverCommand(t, 0, "MAY BE LOST", "plan", first, first)
	if !strings.Contains(alone.Stderr, "1 of 3 voters") || !strings.Contains(alone.Stderr, "\n  "+lost.Name) {
		t.Fatal(alone.Stderr)
	}
	made := recoverCommand(t, 0, "No acknowledged write is lost", "plan", first, second)
	if !strings.Contains(made.Stderr, "Chosen: "+best.Name) {
		t.Fatal(made.Stderr)
	}
	plan := recoverFile(t, made.Stdout)
	apply := []string{"apply", plan, "--data-dir", best.DataDir, "--confirm"}
	recoverCommand(t, 1, "only on the chosen member", "apply", plan, "--data-dir", behind.DataDir, "--confirm")
	recoverCommand(t, 1, "but a report", "apply", second, "--data-dir", best.DataDir)
	recoverCommand(t, 0, "Dry run", apply[:4]...)
	pending := filepath.Join(best.DataDir, "member/recovery.pending")
	if _, err := os.Stat(pending); err == nil {
		t.Fatal("the dry run left a plan")
	}
	recoverCommand(t, 0, "Recovery is confirmed", apply...)

	// The member that was not chosen is already running with its old data.
	launchMembers(t, behind)
	awaitLogs(t, "serving peer traffic", behind)
	best.Restart(t)
	requireKey(t, best, "acknowledged")
	awaitLogs(t, "it was removed by", behind)
	awaitExitStatus(t, behind)
	recoverCommand(t, 1, "in use", apply...)

	// A later startup keeps the members that have joined since.
	client := httpClient(t, best)
	recoverRequireMembers(t, client, 1)
	if _, err := client.MemberAddAsLearner(timeout(t), []string{lost.PeerURL}); err != nil {
		t.Fatal(err)
	}
	best.Shutdown(t)
	recoverCommand(t, 1, "already been carried out", apply...)
	recoverCommand(t, 1, "different histories", "plan", first, recoverReport(t, best))
	// A plan that was put back by hand stops the startup instead of acting again.
	if err := os.WriteFile(pending, []byte(made.Stdout), 0o600); err != nil {
		t.Fatal(err)
	}
	launchMembers(t, best)
	awaitLogs(t, "cannot carry out the recovery", best)
	awaitExitStatus(t, best)
	if err := os.Remove(pending); err != nil {
		t.Fatal(err)
	}
	best.Restart(t)
	recoverRequireMembers(t, httpClient(t, best), 2)
}

func TestRecoverSingleSurvivorWithTLSAndAuth(t *testing.T) {
	t.Parallel()
	cluster := startSecured(t, "--auto-rejoin", "--bootstrap-require-all")
	survivor := leader(t, cluster.Cluster)
	others := cluster.Others(survivor)
	putDurably(t, survivor, "acknowledged")
	emptyMembers(t, others...)
	launchMembers(t, others...)

	survivor.Kill()
	recoverCommand(t, 0, "MAY BE LOST", "apply", "--data-dir", survivor.DataDir, "--confirm")
	survivor.Restart(t)

	client := httpClient(t, survivor)
	voters := 0
	if !harness.Eventually(3*harness.Patience(), func() bool {
		list, err := client.MemberList(timeout(t))
		voters = 0
		for i := 0; err == nil && i < len(list.Members); i++ {
			if !list.Members[i].IsLearner {
				voters++
			}
		}
		return voters == 3
	}) {
		t.Fatalf("%d voters\n%s\n%s", voters, others[0].LogTail(10), others[1].LogTail(10))
	}
	for _, s := range cluster.Members {
		requireKey(t, s, "acknowledged")
	}
	sameHashes(t, cluster.Cluster)
	cluster.requireAuth(t, cluster.Members...)
}

func TestRecoverIsNamedWithoutALeaderAndKeepsTheTail(t *testing.T) {
	t.Parallel()
	backups := newArchive(t)
	cluster := foundedCluster(t, backups.options().Args...)
	survivor := leader(t, cluster)
	client := httpClient(t, survivor)
	putOnce(t, survivor, "first")
	before := awaitUpload(t, survivor, uploadCaughtUp).History
	for _, s := range cluster.Others(survivor) {
		s.Kill()
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	if _, err := client.Put(ctx, "uncommitted", "yes"); err == nil {
		t.Fatal("a write was acknowledged without a quorum")
	}
	awaitLogs(t, "`chorad recover`", survivor)
	survivor.Kill()
	if n := strings.Count(survivor.Log(), "may have lost its quorum"); n != 1 {
		t.Errorf("logged %d times", n)
	}
	// On a slow machine, the leader may have stepped down before the write arrived.
	inLog := false
	segments, _ := filepath.Glob(filepath.Join(survivor.DataDir, "member/wal/*.wal"))
	for _, segment := range segments {
		data, _ := os.ReadFile(segment)
		inLog = inLog || bytes.Contains(data, []byte("uncommitted"))
	}
	recoverCommand(t, 0, "Recovery is confirmed", "apply", "--data-dir", survivor.DataDir, "--confirm")
	survivor.Restart(t)
	requireKey(t, survivor, "first")
	if inLog {
		requireKey(t, survivor, "uncommitted")
	}

	// The backup continues in a new history, and the old one stays restorable.
	if got := awaitUpload(t, survivor, uploadCaughtUp); got.History == before || got.Conflicts > 0 {
		t.Errorf("want a history other than %s, without a conflict: %+v", before, got)
	}
	requireUploaded(t, backups, survivor)
	backups.run(t, 0, "0 problem(s)", "verify", "--history", before)
}

// The old cluster lives on and has removed the recovered member, which needs many
// event-loop iterations to apply its WAL.
func TestRecoverIsNotTakenDownByTheOldCluster(t *testing.T) {
	t.Parallel()
	cluster := foundedCluster(t, "--backend-batch-interval=1h", "--backend-batch-limit=10000000")
	followers := cluster.Others(leader(t, cluster))
	kept, paused := followers[0], followers[1]
	old := cluster.Others(kept)[0]
	id, client := memberID(t, kept), httpClient(t, kept)
	for i := range 200 {
		var puts []clientv3.Op
		for k := range 100 {
			puts = append(puts, clientv3.OpPut(fmt.Sprint(i, "/", k), ""))
		}
		if _, err := client.Txn(timeout(t)).Then(puts...).Commit(); err != nil {
			t.Fatal(err)
		}
	}
	// With the other follower paused, a commit proves that kept has synced its WAL.
	// putDurably would also flush the store, which leaves nothing to replay.
	harness.Must(t, paused.Signal(syscall.SIGSTOP))
	putOnce(t, kept, "synced")
	harness.Must(t, paused.Signal(syscall.SIGCONT))
	kept.Kill()
	client = httpClient(t, old)
	var err error
	if !harness.Eventually(harness.Patience(), func() bool {
		_, err = client.MemberRemove(timeout(t), id)
		return err == nil
	}) {
		t.Fatal(err)
	}
	putOnce(t, old, "old history")
	recoverCommand(t, 0, "Recovery is confirmed", "apply", "--data-dir", kept.DataDir, "--confirm",
		"--bump-revision=0")
	// A serving quorum would cancel the recovery, so it is suspended until the plan has acted.
	signalOld := func(signal syscall.Signal) {
		for _, s := range cluster.Others(kept) {
			harness.Must(t, s.Signal(signal))
		}
	}
	signalOld(syscall.SIGSTOP)
	launchMembers(t, kept)
	awaitLogs(t, "carrying out the plan", kept)
	signalOld(syscall.SIGCONT)
	putOnce(t, kept, "new history")
	requireKey(t, kept, "199/99")
	if got, err := httpClient(t, kept).Get(timeout(t), "old history"); err != nil || got.Count != 0 {
		t.Fatalf("%v, %v", got, err)
	}
	if strings.Contains(kept.Log(), "permanently removed") {
		t.Fatal(kept.LogTail(20))
	}
}

func TestRecoverRefusesChangedAndDamagedDirectories(t *testing.T) {
	t.Parallel()
	wal := filepath.Join(harness.TempDir(t), "wal")
	s := harness.Start(t, harness.Options{Args: []string{"--wal-dir", wal}})
	dirs := []string{"--data-dir", s.DataDir, "--wal-dir", wal}
	inspect := append([]string{"inspect"}, dirs...)
	putOnce(t, s, "first")
	s.Kill()
	recoverCommand(t, 1, "--wal-dir", inspect[:3]...)
	report := recoverFile(t, recoverCommand(t, 0, "", inspect...).Stdout)
	plan := recoverFile(t, recoverCommand(t, 0, "", "plan", report).Stdout)
	s.Restart(t)
	putOnce(t, s, "a value to damage")
	s.Shutdown(t)
	recoverCommand(t, 1, "has changed since it was inspected", append([]string{"apply", plan, "--confirm"}, dirs...)...)
	recoverCommand(t, 1, "two different reports", "plan", report,
		recoverFile(t, recoverCommand(t, 0, "", inspect...).Stdout))

	store := filepath.Join(s.DataDir, "member/kv/data.mdb")
	data, err := os.ReadFile(store)
	if err == nil {
		err = os.WriteFile(store, bytes.ReplaceAll(data, []byte("to damage"), []byte("to dAmage")), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	damaged := recoverFile(t, recoverCommand(t, 3, "cannot be recovered", inspect...).Stdout)
	recoverCommand(t, 1, "restore a backup", "plan", damaged)
	recoverCommand(t, 1, "left out", append([]string{"apply", "--confirm"}, dirs...)...)
}
