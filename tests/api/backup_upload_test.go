package api

// Tests the uploader of continuous backups in running members, mostly on file:// locations.

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"chorad.tests/api/harness"
)

// With these flags, a member purges its first WAL segment as soon as uploadPastFirstWAL has run.
var uploadShortWAL = []string{"--max-wals", "1", "--snapshot-count", "5"}

type uploadStatus struct {
	State, History, Error string
	LagEntries            int64 `json:"lag_entries"`
	Gaps, Conflicts       int
}

func awaitUpload(t *testing.T, s *harness.Server, holds func(uploadStatus) bool) uploadStatus {
	t.Helper()
	var status struct{ Backup uploadStatus }
	client := s.HTTP(5 * time.Second)
	defer client.CloseIdleConnections()
	if !harness.Eventually(harness.Patience(), func() bool {
		response, err := client.Get(s.PeerURL + "/chorad/status")
		if err != nil {
			return false
		}
		defer response.Body.Close()
		status.Backup = uploadStatus{}
		return json.NewDecoder(response.Body).Decode(&status) == nil && holds(status.Backup)
	}) {
		t.Fatalf("%s has the backup status %+v\n%s", s.Name, status.Backup, s.LogTail(25))
	}
	return status.Backup
}

func uploadCaughtUp(status uploadStatus) bool { return status.State == "ok" && status.LagEntries == 0 }

// unpluggableArchive returns a location that is a symbolic link, and a function that makes it
// unusable or usable in one step.
func unpluggableArchive(t *testing.T) (archive, func(usable bool)) {
	dir := harness.TempDir(t)
	a := archive(filepath.Join(dir, "link"))
	harness.Must(t, os.Mkdir(filepath.Join(dir, "true"), 0o700))
	harness.Must(t, os.WriteFile(filepath.Join(dir, "false"), nil, 0o600))
	plug := func(usable bool) {
		harness.Must(t, os.Symlink(fmt.Sprint(usable), string(a)+".new"))
		harness.Must(t, os.Rename(string(a)+".new", string(a)))
	}
	plug(true)
	return a, plug
}

func uploadPastFirstWAL(t *testing.T, client *clientv3.Client) {
	write(t, client, "large", 24, 256<<10)
	write(t, client, "small", 40, 10)
}

// requireUploaded requires that the backup has one range, whose end has the member's HashKV.
func requireUploaded(t *testing.T, a archive, s *harness.Server, flags ...string) {
	t.Helper()
	client := httpClient(t, s)
	revision := a.put(t, client, "last", "write")
	want := succeeds(client.HashKV(timeout(t), s.Endpoint, revision)).Hash
	if _, got := a.restoredHash(t, append(flags, "--to-revision", fmt.Sprint(revision))...); got != want {
		t.Fatalf("revision %d: want HashKV %d, got %d", revision, want, got)
	}
	a.run(t, 0, "0 problem(s)", append([]string{"verify"}, flags...)...)
}

func uploadMoveLeader(t *testing.T, cluster *harness.Cluster, to *harness.Server) {
	t.Helper()
	if !harness.Eventually(harness.Patience(), func() bool {
		from := leader(t, cluster)
		if from != to {
			_, _ = httpClient(t, from).MoveLeader(timeout(t), memberID(t, to))
		}
		return from == to
	}) {
		t.Fatalf("%s does not become the leader", to.Name)
	}
}

// uploadLoad writes until the returned function is called. Failed writes are expected.
func uploadLoad(t *testing.T, client *clientv3.Client) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		for i := 0; i < 20000 && ctx.Err() == nil; i++ {
			one, end := context.WithTimeout(ctx, time.Second)
			_, _ = client.Put(one, fmt.Sprint("load/", i%50), fmt.Sprint(i))
			end()
			time.Sleep(3 * time.Millisecond)
		}
	}()
	return func() { cancel(); <-done }
}

func TestUploadOverlappingLeaders(t *testing.T) {
	t.Parallel()
	a := newArchive(t)
	cluster := harness.StartCluster(t, a.options(), three...)
	first := leader(t, cluster)
	others := cluster.Others(first)
	history := awaitUpload(t, first, uploadCaughtUp).History
	for _, s := range others {
		awaitUpload(t, s, func(status uploadStatus) bool { return status.History == history })
	}

	// The leader freezes, and its last segment arrives only after the successor's first one.
	a.put(t, httpClient(t, first), "late", "segment")
	awaitUpload(t, first, uploadCaughtUp)
	harness.Must(t, first.Signal(syscall.SIGSTOP))
	late := slices.Max(a.objects(".log"))
	content := a.read(late)
	a.remove(late)
	a.put(t, httpClient(t, leaderAmong(t, others)), "shipped", "again")
	a.write(late, content)
	harness.Must(t, first.Signal(syscall.SIGCONT))

	// A former leader uploads its pending entries while its successor starts with the same.
	stop := uploadLoad(t, httpClient(t, others[1]))
	for _, s := range slices.Repeat([]*harness.Server{others[1], first, others[0]}, 3) {
		uploadMoveLeader(t, cluster, s)
		a.put(t, httpClient(t, s), "leader", s.Name)
	}
	stop()

	requireUploaded(t, a, others[0])
	for _, s := range cluster.Members {
		if got := awaitUpload(t, s, uploadCaughtUp); got.History != history || got.Gaps+got.Conflicts > 0 {
			t.Errorf("%s left history %s: %+v", s.Name, history, got)
		}
	}
}

// A follower's regular poll of the leader is an hour away.
func TestUploadFollowersNoticeFirstBase(t *testing.T) {
	t.Parallel()
	a := newArchive(t)
	stall := filepath.Join(harness.TempDir(t), "stall")
	harness.Must(t, os.WriteFile(stall, nil, 0o600))
	opts := a.options("--backup-segment-interval", "1h")
	opts.Env = []string{"LD_PRELOAD=" + faultLibrary(t), "FAULTIO_OP=write", "FAULTIO_MATCH=" + string(a),
		"FAULTIO_NTH=1", "FAULTIO_DELAY_MS=600000", "FAULTIO_ARM=" + stall}
	cluster := awaitHistory(t, harness.StartCluster(t, opts, three...))
	for _, s := range cluster.Members {
		awaitUpload(t, s, func(status uploadStatus) bool { return status.State == "needs-base" })
	}
	harness.Must(t, os.Remove(stall))
	for _, s := range cluster.Members {
		awaitUpload(t, s, func(status uploadStatus) bool { return status.State == "ok" })
	}
}

// leaderAmong waits until one of these members leads.
func leaderAmong(t *testing.T, members []*harness.Server) (found *harness.Server) {
	t.Helper()
	if !harness.Eventually(harness.Patience(), func() bool {
		for _, found = range members {
			if status, err := memberStatus(found); err == nil && status.Leader == status.Header.MemberId {
				return true
			}
		}
		return false
	}) {
		t.Fatal("no leader is elected")
	}
	return found
}

// The successor cannot decrypt the segments that it continues.
func TestUploadFollowersKeepTheBacklog(t *testing.T) {
	t.Parallel()
	keys := archive(harness.TempDir(t))
	keys.write("key", pipeThrough(t, nil, "age-keygen"))
	recipient := strings.TrimSpace(string(pipeThrough(t, keys.read("key"), "age-keygen", "-y")))
	identity := []string{"--backup-identity-file", keys.path("key")}
	a, plug := unpluggableArchive(t)
	cluster := harness.StartCluster(t,
		a.options(append([]string{"--backup-encrypt-to", recipient}, uploadShortWAL...)...), three...)
	first := leader(t, cluster)
	for _, s := range cluster.Members {
		awaitUpload(t, s, uploadCaughtUp)
	}

	plug(false)
	client := httpClient(t, first)
	revision := succeeds(client.Put(timeout(t), "before", "the moment")).Header.Revision
	for _, s := range cluster.Members {
		succeeds(httpClient(t, s).Get(timeout(t), "before"))
	}
	time.Sleep(300 * time.Millisecond) // longer than a mark
	moment := time.Now()
	uploadPastFirstWAL(t, client)
	for _, s := range cluster.Members {
		awaitUpload(t, s, func(status uploadStatus) bool { return status.State == "failing" })
		awaitRepairMetric(t, s, "chorad_backup_lag_entries", 60)
	}
	first.Kill()
	second := leaderAmong(t, cluster.Others(first))
	plug(true)

	requireUploaded(t, a, second, identity...)
	got, _ := a.restoredHash(t, append(identity, "--to-time", moment.Format(time.RFC3339Nano))...)
	if got.Revision != revision {
		t.Errorf("the follower's marks give revision %d instead of %d", got.Revision, revision)
	}
}

func TestUploadWALLimit(t *testing.T) {
	t.Parallel()
	a, plug := unpluggableArchive(t)
	s := harness.Start(t, a.options(append([]string{"--backup-max-wal-bytes", "1000000"}, uploadShortWAL...)...))
	client := httpClient(t, s)
	a.put(t, client, "before", "the gap")
	awaitUpload(t, s, uploadCaughtUp)

	plug(false)
	uploadPastFirstWAL(t, client)
	awaitRepairMetric(t, s, "chorad_backup_gaps_total", 1)
	awaitRepairMetric(t, s, "chorad_backup_failures_total", 1)
	awaitRepairMetric(t, s, "chorad_backup_lag_seconds", 1)
	if files, _ := filepath.Glob(filepath.Join(s.DataDir, "member/wal/*.wal")); len(files) != 1 {
		t.Errorf("the WAL exceeds its limit: %v", files)
	}
	plug(true)

	if got := awaitUpload(t, s, uploadCaughtUp); got.Gaps != 1 {
		t.Errorf("want one gap: %+v", got)
	}
	ranges := a.newest(t).Ranges
	if len(ranges) != 2 || ranges[0].Gap == nil || !strings.HasSuffix(ranges[0].Gap.Object, ".gap") {
		t.Fatalf("want two ranges with a recorded gap: %+v", ranges)
	}
	want := succeeds(client.HashKV(timeout(t), s.Endpoint, 0)).Hash
	if _, got := a.restoredHash(t); got != want {
		t.Errorf("want HashKV %d, got %d", want, got)
	}
}

func TestUploadBasesUnderLoad(t *testing.T) {
	t.Parallel()
	a := newArchive(t)
	s := harness.Start(t, a.options("--backup-base-interval", "100ms"))
	stop := uploadLoad(t, httpClient(t, s))
	bases := a.await(t, func(h archiveHistory) bool { return len(h.Bases) >= 6 }).Bases
	stop()

	scratch := archive(harness.TempDir(t))
	for _, base := range bases[:6] {
		scratch.write("db", pipeThrough(t, a.read(base.Object), "zstd", "-d"))
		status := harness.Command(t, time.Minute, "", nil, harness.Tool(t, "etcdutl"),
			"snapshot", "status", scratch.path("db"), "-w", "json")
		// etcdutl reports 0 for a store without keys.
		if got := max(1, decodeOutput[struct{ Revision int64 }](t, status.Stdout).Revision); got != base.Revision {
			t.Errorf("%s contains revision %d", base.Object, got)
		}
	}
	requireUploaded(t, a, s)
	awaitRepairMetric(t, s, "chorad_backup_last_verification_timestamp_seconds", 1)
	awaitRepairMetric(t, s, "chorad_backup_last_base_timestamp_seconds", 1)
	awaitRepairMetric(t, s, "chorad_backup_uploaded_bytes_total", 1)
}

func TestUploadNothingWhenIdle(t *testing.T) {
	t.Parallel()
	a := newArchive(t)
	s := harness.Start(t, a.options("--backup-base-interval", "100ms"))
	client := httpClient(t, s)
	a.put(t, client, "key", "value")
	history := awaitUpload(t, s, uploadCaughtUp).History
	watch := succeeds(syscall.InotifyInit1(syscall.IN_NONBLOCK | syscall.IN_CLOEXEC))
	defer syscall.Close(watch)
	for _, dir := range []string{"", history, history + "/base", history + "/log"} {
		succeeds(syscall.InotifyAddWatch(watch, a.path(dir),
			syscall.IN_CREATE|syscall.IN_MODIFY|syscall.IN_MOVE|syscall.IN_DELETE))
	}
	changed := func() bool {
		n, _ := syscall.Read(watch, make([]byte, 1<<20))
		return n > 0
	}

	// The last base may still be due. After it, 20 base intervals must pass in silence.
	if !harness.Eventually(harness.Patience(), func() bool {
		changed()
		time.Sleep(2 * time.Second)
		return !changed()
	}) {
		t.Fatal("an idle member keeps changing the backup location")
	}
	a.run(t, 0, "0 problem(s)", "verify")
	awaitRepairMetric(t, s, "chorad_backup_last_verification_timestamp_seconds", 1)
	changed()
	succeeds(client.Put(timeout(t), "key", "another"))
	if !harness.Eventually(harness.Patience(), changed) {
		t.Fatal("a write does not reach the backup location")
	}
}

func TestUploadAtShutdownAndAfterRestore(t *testing.T) {
	t.Parallel()
	a := newArchive(t)
	s := harness.Start(t, a.options("--backup-segment-interval", "1h"))
	old := a.await(t, func(archiveHistory) bool { return true }).History
	write(t, httpClient(t, s), "pending", 40, 10)
	revision := headRevision(t, httpClient(t, s))
	s.Shutdown(t)

	// The restored member's indexes start again below those in the backup.
	restored := harness.New(t, a.options())
	if got := a.restoreInto(t, restored); got.Revision != revision {
		t.Fatalf("the shutdown shipped revision %d of %d", got.Revision, revision)
	}
	harness.Must(t, restored.Run())
	putOnce(t, restored, "restored")
	history := awaitUpload(t, restored, uploadCaughtUp).History
	if history == old {
		t.Fatal("the restored member continues the old history")
	}
	requireLatestRestored(t, a, restored, "--history", history)
	if !strings.Contains(restored.Log(), "already holds another history") {
		t.Error("no warning about the previous history")
	}
}

func TestUploadClonedMachine(t *testing.T) {
	t.Parallel()
	// The clone finds the original's newer segments, the original finds the clone's before its
	// next upload, or it finds them afterwards and deletes that upload.
	for _, found := range []string{"ByClone", "BeforeUpload", "AfterUpload"} {
		t.Run(found, func(t *testing.T) {
			t.Parallel()
			a := newArchive(t)
			options := a.options()
			if found == "AfterUpload" {
				options = a.options("--backup-segment-interval", "1s")
			}
			original := harness.Start(t, options)
			a.put(t, httpClient(t, original), "shared", "value")
			shared := awaitUpload(t, original, uploadCaughtUp).History
			options.DataDir = filepath.Join(harness.TempDir(t), "clone")
			harness.Must(t, original.Signal(syscall.SIGSTOP))
			copyDir(t, original.DataDir, options.DataDir)
			harness.Must(t, original.Signal(syscall.SIGCONT))
			clone := harness.New(t, options)
			keeps, leaves := clone, original
			if found == "ByClone" {
				keeps, leaves = original, clone
				a.put(t, httpClient(t, original), "only", "here")
			}
			harness.Must(t, clone.Run())
			awaitUpload(t, clone, uploadCaughtUp)
			time.Sleep(500 * time.Millisecond) // five short segment intervals are a pause

			write(t, httpClient(t, leaves), "leaves", 20, 10)
			awaitRepairMetric(t, leaves, "chorad_backup_conflicts_total", 1)
			awaitUpload(t, leaves, uploadCaughtUp)
			write(t, httpClient(t, keeps), "keeps", 20, 10)
			for _, s := range []*harness.Server{keeps, leaves} {
				history := awaitUpload(t, s, uploadCaughtUp).History
				want := succeeds(httpClient(t, s).HashKV(timeout(t), s.Endpoint, 0)).Hash
				if _, got := a.restoredHash(t, "--history", history); got != want {
					t.Errorf("history %s: want HashKV %d, got %d", history, want, got)
				}
			}
			a.run(t, 0, "0 problem(s)", "verify", "--history", shared)
		})
	}
}

func TestUploadPrunesAfterRenaming(t *testing.T) {
	t.Parallel()
	a := newArchive(t)
	s := harness.Start(t, a.options("--backup-base-interval", "100ms"))
	a.put(t, httpClient(t, s), "old", "name")
	s.Kill()
	history := a.newest(t).History
	expiring := []string{a.objects(".log")[0], a.objects(".zst")[0], a.objects(".manifest")[0]}
	foreign := strings.Replace(expiring[0], history, "0000000000000001", 1)
	a.write(foreign, []byte("another history's"))

	s.AddArgs("--name", "renamed", "--backup-retention", "200ms")
	s.Restart(t)
	stop := uploadLoad(t, httpClient(t, s))
	pruned := harness.Eventually(harness.Patience(), func() bool {
		left := a.objects("")
		return !slices.ContainsFunc(expiring, func(name string) bool { return slices.Contains(left, name) })
	})
	stop()
	if !pruned || !slices.Contains(a.objects(""), foreign) {
		t.Fatalf("want %v pruned and %s kept: %v", expiring, foreign, a.objects(""))
	}
	client := httpClient(t, s)
	putOnce(t, s, "new name")
	awaitUpload(t, s, uploadCaughtUp)
	want := succeeds(client.HashKV(timeout(t), s.Endpoint, 0)).Hash
	s.Kill()
	if _, got := a.restoredHash(t, "--history", history); got != want {
		t.Errorf("want HashKV %d, got %d", want, got)
	}
}

func TestUploadMixedWithEtcd(t *testing.T) {
	t.Parallel()
	a := newArchive(t)
	// etcd only warns about variables that it does not know.
	cluster := harness.StartCluster(t, harness.Options{Env: []string{
		"ETCD_BACKUP_URL=file://" + string(a), "ETCD_BACKUP_SEGMENT_INTERVAL=50ms"}},
		harness.Chorad(t), harness.Chorad(t), harness.Tool(t, "etcd"))
	first, second, etcd := cluster.Members[0], cluster.Members[1], cluster.Members[2]
	uploadMoveLeader(t, cluster, first)
	history := awaitUpload(t, first, uploadCaughtUp).History
	awaitUpload(t, second, func(status uploadStatus) bool { return status.History == history })

	uploadMoveLeader(t, cluster, etcd)
	awaitUpload(t, first, func(status uploadStatus) bool { return status.State == "leader-takes-none" })
	write(t, httpClient(t, etcd), "under etcd", 20, 10)
	awaitRepairMetric(t, second, "chorad_backup_lag_seconds", 1)
	if !second.WaitLog("no backups are taken", harness.Patience()) {
		t.Error("no warning while etcd leads")
	}

	uploadMoveLeader(t, cluster, second)
	requireUploaded(t, a, second)
	if got := a.newest(t).History; got != history {
		t.Errorf("history %s became %s", history, got)
	}
}

func TestUploadNoDamagedBase(t *testing.T) {
	t.Parallel()
	a, plug := unpluggableArchive(t)
	plug(false)
	s := harness.Start(t, a.options())
	storeKey(t, httpClient(t, s), "key", s)
	damageKey(t, s, "key")
	plug(true)
	awaitRepairMetric(t, s, "chorad_store_damage_found_total", 1)
	awaitUpload(t, s, func(status uploadStatus) bool { return strings.Contains(status.Error, "damaged") })
	if bases := a.objects(".zst"); len(bases) > 0 {
		t.Errorf("uploaded %v from a damaged store", bases)
	}
}

func TestUploadRefusesWrongFlags(t *testing.T) {
	t.Parallel()
	url := "--backup-url=file://" + string(newArchive(t))
	for want, flags := range map[string][]string{
		"--backup-url: the URL must have the form": {"--backup-url=/var/backups"},
		"--backup-encrypt-to":                      {url, "--backup-encrypt-to=age1mistyped"},
		"--backup-segment-interval must be":        {url, "--backup-segment-interval=0s"},
	} {
		s := harness.New(t, harness.Options{Args: flags})
		if s.Run() == nil || !strings.Contains(s.LogTail(3), want) {
			t.Errorf("%v: want a startup error with %q\n%s", flags, want, s.LogTail(3))
		}
	}
}

func TestUploadDoesNotDelayShutdown(t *testing.T) {
	t.Parallel()
	s3 := harness.StartS3(t)
	s := harness.Start(t, harness.Options{Env: s3.Env(), Args: []string{"--backup-url", s3.URL("stop")}})
	awaitUpload(t, s, uploadCaughtUp)
	s3.InjectAlways(harness.S3Unavailable)
	succeeds(httpClient(t, s).Put(timeout(t), "not", "uploaded"))
	s.Shutdown(t)
	if !strings.Contains(s.Log(), "shutting down before all entries are in the backup") {
		t.Errorf("the shutdown did not cancel the upload\n%s", s.LogTail(10))
	}
}
