package api

// `chorad backup restore` reproduces the cluster's state at any point of a backup.

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"chorad.tests/api/harness"
)

// archivedMember starts a member and waits for its first base.
func archivedMember(t *testing.T, a archive, args ...string) (*harness.Server, *clientv3.Client) {
	t.Helper()
	s := harness.Start(t, a.options(args...))
	a.await(t, func(archiveHistory) bool { return true })
	return s, httpClient(t, s)
}

func setNoSpace(t *testing.T, client *clientv3.Client, action pb.AlarmRequest_AlarmAction) {
	succeeds(pb.NewMaintenanceClient(client.ActiveConnection()).Alarm(timeout(t),
		&pb.AlarmRequest{Action: action, MemberID: 1, Alarm: pb.AlarmType_NOSPACE}))
}

func requireFailure(t *testing.T, want error) func(any, error) {
	return func(_ any, err error) {
		t.Helper()
		if !errors.Is(err, want) {
			t.Fatalf("want %v, got %v", want, err)
		}
	}
}

func clientOfUser(t *testing.T, s *harness.Server, user string) *clientv3.Client {
	client := succeeds(clientv3.New(clientv3.Config{Endpoints: []string{s.Endpoint},
		DialTimeout: harness.Patience(), Logger: quiet, Username: user, Password: "secret"}))
	t.Cleanup(func() { client.Close() })
	return client
}

// writeEveryKindOfEntry calls `record` after steps that end with a new revision.
func writeEveryKindOfEntry(t *testing.T, s *harness.Server, record func(*clientv3.Client)) {
	client := httpClient(t, s)
	lasting := succeeds(client.Grant(timeout(t), 3600)).ID
	// This lease has long expired when the restore replays the put.
	if !harness.Eventually(harness.Patience(), func() bool {
		short := succeeds(client.Grant(timeout(t), 2)).ID
		_, err := client.Put(timeout(t), "expires", "x", clientv3.WithLease(short))
		return err == nil
	}) {
		t.Fatal("no lease lasted for one put")
	}
	record(client)
	if !harness.Eventually(harness.Patience(), func() bool {
		return succeeds(client.Get(timeout(t), "expires")).Count == 0
	}) {
		t.Fatal("the lease did not expire")
	}
	record(client)
	succeeds(client.Txn(timeout(t)).If(clientv3.Compare(clientv3.Version("a"), "=", 0)).
		Then(clientv3.OpPut("a", "1"), clientv3.OpPut("app/b", "2")).Commit())
	setNoSpace(t, client, pb.AlarmRequest_ACTIVATE)
	requireFailure(t, rpctypes.ErrNoSpace)(client.Put(timeout(t), "rejected", "x"))
	deleted := succeeds(client.Delete(timeout(t), "a")).Header.Revision
	record(client)
	setNoSpace(t, client, pb.AlarmRequest_DEACTIVATE)
	succeeds(client.Compact(timeout(t), deleted-1, clientv3.WithCompactPhysical()))
	succeeds(client.MemberAddAsLearner(timeout(t),
		[]string{fmt.Sprintf("http://127.0.0.1:%d", harness.FreePorts(t, 1)[0])}))
	succeeds(client.Put(timeout(t), "leased", "x", clientv3.WithLease(lasting)))
	succeeds(client.RoleAdd(timeout(t), "app"))
	succeeds(client.RoleGrantPermission(timeout(t), "app", "app/", "app0",
		clientv3.PermissionType(clientv3.PermReadWrite)))
	succeeds(client.UserAdd(timeout(t), "app", "secret"))
	succeeds(client.UserGrantRole(timeout(t), "app", "app"))
	recoverEnableAuth(t, s)
	root, app := clientOfUser(t, s, "root"), clientOfUser(t, s, "app")
	requireFailure(t, rpctypes.ErrPermissionDenied)(app.Put(timeout(t), "denied", "x"))
	succeeds(app.Put(timeout(t), "app/c", "3"))
	record(root)
	setNoSpace(t, root, pb.AlarmRequest_ACTIVATE)
	succeeds(root.Delete(timeout(t), "app/b"))
	record(root)
}

// requireEveryKindOfState checks a member that was restored from writeEveryKindOfEntry.
func requireEveryKindOfState(t *testing.T, s *harness.Server, oldRevision int64) {
	t.Helper()
	root, app := clientOfUser(t, s, "root"), clientOfUser(t, s, "app")
	all := succeeds(root.Get(timeout(t), "app/", clientv3.WithPrefix()))
	if len(all.Kvs) != 1 || string(all.Kvs[0].Value) != "3" || all.Header.Revision < oldRevision+1e9 {
		t.Fatalf("restored: %v", all)
	}
	if alarms := succeeds(root.AlarmList(timeout(t))).Alarms; len(alarms) > 0 {
		t.Fatalf("alarms were restored: %v", alarms)
	}
	recoverRequireMembers(t, root, 1)
	succeeds(app.Put(timeout(t), "app/d", "4"))
	requireFailure(t, rpctypes.ErrPermissionDenied)(app.Put(timeout(t), "denied", "x"))
	resumed := <-root.Watch(timeout(t), "app/c", clientv3.WithRev(oldRevision+1))
	requireFailure(t, rpctypes.ErrCompacted)(nil, resumed.Err())
	id := succeeds(root.Get(timeout(t), "leased")).Kvs[0].Lease
	lease := succeeds(root.TimeToLive(timeout(t), clientv3.LeaseID(id), clientv3.WithAttachedKeys()))
	if lease.GrantedTTL != 3600 || len(lease.Keys) != 1 {
		t.Fatalf("the lease was not restored with its key: %+v", lease)
	}
}

func TestRestoreReplaysEveryKindOfEntry(t *testing.T) {
	t.Parallel()
	a := newArchive(t)
	s, _ := archivedMember(t, a, "--bcrypt-cost", "4")
	hashes := map[int64]uint32{}
	var last int64
	writeEveryKindOfEntry(t, s, func(client *clientv3.Client) {
		got := succeeds(client.HashKV(timeout(t), s.Endpoint, 0))
		last, hashes[got.HashRevision] = got.HashRevision, got.Hash
	})
	a.await(t, func(h archiveHistory) bool { return h.Ranges[0].To.Revision == last })
	// The catalogue and the settings are not kept in the cluster.
	if keys := succeeds(clientOfUser(t, s, "root").Get(timeout(t), "", clientv3.WithFromKey())); keys.Count != 2 {
		t.Fatalf("want only the keys leased and app/c: %v", keys.Kvs)
	}
	s.Kill()
	harness.Must(t, os.RemoveAll(s.DataDir))
	if keep := os.Getenv("BACKUP_FIXTURE_OUT"); keep != "" {
		a.copyTo(archive(keep))
		t.Logf("HashKV by revision: %v", hashes)
	}

	restored := harness.New(t, harness.Options{})
	a.restoreInto(t, restored)
	harness.Must(t, restored.Run())
	for revision, want := range hashes {
		got, hash := a.restoredHash(t, "--to-revision", fmt.Sprint(revision))
		if got.Revision != revision || hash != want {
			t.Errorf("revision %d: want HashKV %d, got %d at %+v", revision, want, hash, got)
		}
	}
	a.run(t, 0, "1 chain(s) verified, 0 problem(s)", "verify")
	requireEveryKindOfState(t, restored, last)
}

// TestRestoreReplaysEveryKindOfEntry wrote the fixture to $BACKUP_FIXTURE_OUT. Never replace it.
func TestRestoreReadsFormat1(t *testing.T) {
	t.Parallel()
	a := archive(filepath.Join(harness.Root(), "tests/api/testdata/backup-format-1"))
	got, hash := a.restoredHash(t)
	if got.Revision != 8 || hash != 345698363 {
		t.Fatalf("HashKV %d at %+v", hash, got)
	}
	a.run(t, 0, "0 problem(s)", "verify", "--dry-run")
	s := harness.New(t, harness.Options{})
	a.restoreInto(t, s)
	harness.Must(t, s.Run())
	requireEveryKindOfState(t, s, got.Revision)
}

func TestRestoreByTime(t *testing.T) {
	t.Parallel()
	a := newArchive(t)
	s, client := archivedMember(t, a)
	var times []time.Time
	var revisions []int64
	for i := range 3 {
		revisions = append(revisions, a.put(t, client, "key", fmt.Sprint(i)))
		times = append(times, time.Now())
		harness.Await(t, "the clock to advance", func() bool { return time.Since(times[i]) > 5*time.Millisecond })
	}
	s.Kill()
	for i, at := range times {
		got, _ := a.restoredHash(t, "--to-time", at.In(time.FixedZone("", -5*3600)).Format(time.RFC3339Nano))
		if got.Revision != revisions[i] || got.Time.After(at) {
			t.Errorf("at %v: want revision %d, got %+v", at, revisions[i], got)
		}
	}
	a.refuses(t, "before the start", "--to-time", "-15m")
	a.run(t, 128, "in the future", "restore", "--to-time", time.Now().Add(time.Hour).Format(time.RFC3339))
	a.refuses(t, "after the end", "--to-revision", "99")
	a.refuses(t, "has no history", "--history", "abc")
	newArchive(t).refuses(t, "there are no backups")
	a.run(t, 128, "RFC 3339", "restore", "--to-time", "15")
	a.run(t, 128, "positive", "restore", "--to-revision", "0")
	a.run(t, 128, "only one of", "restore", "--to-time", "-1s", "--to-revision", "2")
	a.run(t, 1, "not empty", "restore", "--data-dir", s.DataDir)
}

func TestRestoredMembersMergeOnlyIfEqual(t *testing.T) {
	t.Parallel()
	a := newArchive(t)
	old, client := archivedMember(t, a)
	a.put(t, client, "before", "x")
	cluster := harness.NewCluster(t, a.options(), "", "", "")
	first, second, odd := cluster.Members[0], cluster.Members[1], cluster.Members[2]
	chosen := a.restoreInto(t, first)
	repeat := strings.Fields(chosen.RepeatWith)

	// "Latest" moves on, and at first the revision does not show it.
	succeeds(client.RoleAdd(timeout(t), "later"))
	a.await(t, func(h archiveHistory) bool { return h.Ranges[0].To.Index > chosen.Index })
	if got := a.restoreInto(t, odd); got.NewRevision != chosen.NewRevision {
		t.Fatalf("%+v and %+v", chosen, got)
	}
	seen := a.put(t, client, "after", "x")
	old.Kill()
	a.restoreInto(t, second, repeat...)
	for _, s := range cluster.Members {
		harness.Must(t, s.Launch())
	}
	awaitLogs(t, "did not start from the same data", odd)
	putOnce(t, first, "new")

	// The new cluster writes a new history to the same location.
	awaitUpload(t, first, func(status uploadStatus) bool { return status.History != chosen.History && uploadCaughtUp(status) })
	odd.Kill()
	harness.Must(t, os.RemoveAll(odd.DataDir))
	a.restoreInto(t, odd, repeat...)
	odd.Restart(t)
	requireKey(t, odd, "before")
	requireKey(t, odd, "new")
	got := succeeds(httpClient(t, odd).Get(timeout(t), "after"))
	if got.Count != 0 || got.Header.Revision <= seen {
		t.Fatalf("the old cluster reached revision %d; the new one has %v", seen, got)
	}
	cluster.Kill()
	a.refuses(t, "has 2 histories")
	again := a.restoreInto(t, harness.New(t, harness.Options{}), "--history", chosen.History)
	if again.Revision != seen || again.NewRevision <= got.Header.Revision {
		t.Fatalf("clients have seen revision %d: %+v", got.Header.Revision, again)
	}
}

func TestRestoreEncrypted(t *testing.T) {
	t.Parallel()
	keys := archive(harness.TempDir(t))
	keys.write("right", pipeThrough(t, nil, "age-keygen"))
	keys.write("wrong", pipeThrough(t, nil, "age-keygen"))
	recipient := bytes.TrimSpace(pipeThrough(t, keys.read("right"), "age-keygen", "-y"))
	a := newArchive(t)
	s, client := archivedMember(t, a, "--backup-encrypt-to", string(recipient))
	a.put(t, client, "confidential", "confidential")
	want := succeeds(client.HashKV(timeout(t), s.Endpoint, 0)).Hash
	s.Kill()

	for _, segment := range a.objects(".log") {
		e := a.envelope(segment)
		if !bytes.HasPrefix(e[e.bodyOffset():], []byte("age-encryption.org/")) ||
			bytes.Contains(e, []byte("confidential")) {
			t.Errorf("%s is not encrypted", segment)
		}
	}
	base := a.newest(t).Bases[0].Object
	pipeThrough(t, pipeThrough(t, a.read(base), "age", "-d", "-i", keys.path("right")), "zstd", "-t")
	a.run(t, 0, "encrypted", "list")
	a.run(t, 0, "removed 0", "prune")
	a.refuses(t, "--backup-identity-file")
	a.refuses(t, base, "--backup-identity-file", keys.path("wrong"))
	a.run(t, 1, "does not decrypt", "verify", "--backup-identity-file", keys.path("wrong"))
	altered, data := a.copyTo(newArchive(t)), a.read(base)
	data[len(data)-1]++
	altered.write(base, data)
	altered.run(t, 3, "it is altered", "verify", "--backup-identity-file", keys.path("right"))
	a.run(t, 0, "0 problem(s)", "verify", "--backup-identity-file", keys.path("right"))
	if _, hash := a.restoredHash(t, "--backup-identity-file", keys.path("right")); hash != want {
		t.Fatalf("want HashKV %d, got %d", want, hash)
	}
}
