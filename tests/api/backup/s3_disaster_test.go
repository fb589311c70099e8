package backup

// A cluster under load backs up to a faulty S3 server and then loses all its data.

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"chorad.tests/api/harness"
)

// recordedWrite is an acknowledged put. Some have the HashKV at their revision.
type recordedWrite struct {
	sent, acknowledged time.Time
	revision           int64
	hash               *clientv3.HashKVResponse
}

// recordingLoad writes through every member until it is stopped.
type recordingLoad struct {
	stop   func()
	mu     sync.Mutex
	writes []recordedWrite
}

func startRecordingLoad(t *testing.T, cluster *harness.Cluster) *recordingLoad {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	load := &recordingLoad{stop: func() { cancel(); running.Wait() }}
	for _, s := range cluster.Members {
		client := harness.NewClient(t, s)
		running.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				load.step(ctx, client, i)
				time.Sleep(10 * time.Millisecond)
			}
		})
	}
	t.Cleanup(load.stop)
	return load
}

// step ignores errors, because members are killed under it.
func (l *recordingLoad) step(ctx context.Context, client *clientv3.Client, i int) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	var options []clientv3.OpOption
	switch i % 20 {
	case 7:
		_, _ = client.Delete(ctx, fmt.Sprint("key/", i%9), clientv3.WithPrefix())
	case 13:
		if lease, err := client.Grant(ctx, 2); err == nil {
			options = append(options, clientv3.WithLease(lease.ID))
		}
	}
	w := recordedWrite{sent: time.Now()}
	put, err := client.Put(ctx, fmt.Sprint("key/", i%200), w.sent.String(), options...)
	if err != nil {
		return
	}
	w.acknowledged, w.revision = time.Now(), put.Header.Revision
	if i%5 == 0 {
		w.hash, _ = client.HashKV(ctx, client.Endpoints()[0], w.revision)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.writes = append(l.writes, w)
}

func (l *recordingLoad) recorded() []recordedWrite {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clip(l.writes)
}

// progress waits for more acknowledged writes and returns the revision of the last.
func (l *recordingLoad) progress(t *testing.T) int64 {
	t.Helper()
	want := len(l.recorded()) + 30
	if !harness.Eventually(harness.Patience(), func() bool { return len(l.recorded()) >= want }) {
		t.Fatal("the cluster accepts no writes")
	}
	return l.recorded()[want-1].revision
}

func destroyCluster(cluster *harness.Cluster, load *recordingLoad) {
	cluster.Kill()
	load.stop()
	for _, s := range cluster.Members {
		harness.Succeeds(0, os.RemoveAll(s.DataDir))
	}
}

type s3FaultPhase struct {
	fault      harness.S3Fault
	requests   int           // the phase lasts for this many requests,
	duration   time.Duration // and at least this long
	killLeader bool
}

func s3FaultPhases() []s3FaultPhase {
	phases := []s3FaultPhase{
		{fault: harness.S3Unavailable, requests: 3},
		{fault: harness.S3LoseResponse, requests: 1, killLeader: true},
		{fault: harness.S3Slow, requests: 2, killLeader: true},
		{fault: harness.S3CutResponse, requests: 2},
		{fault: harness.S3ClockSkew, requests: 3},
		{fault: harness.S3CutRequest, requests: 3, killLeader: true},
	}
	if harness.Slow() {
		phases = append(phases, s3FaultPhase{fault: harness.S3Hang, requests: 3},
			s3FaultPhase{fault: harness.S3CutRequest, duration: time.Minute, killLeader: true})
	}
	return phases
}

func (a *s3Archive) awaitRevision(t *testing.T, revision int64) harness.ArchiveHistory {
	t.Helper()
	return a.files.Await(t, func(h harness.ArchiveHistory) bool { return h.Ranges[0].To.Revision >= revision })
}

func runS3FaultPhase(t *testing.T, a *s3Archive, cluster *harness.Cluster, load *recordingLoad, phase s3FaultPhase) {
	began, want := time.Now(), a.Injected(phase.fault)+phase.requests
	a.InjectAlways(phase.fault)
	for load.progress(t); a.Injected(phase.fault) < want || time.Since(began) < phase.duration; load.progress(t) {
		if time.Since(began) > phase.duration+2*harness.Patience() {
			t.Fatalf("%+v: the leader stopped sending requests", phase)
		}
	}
	if phase.killLeader {
		old := harness.Leader(t, cluster)
		old.Kill()
		load.progress(t)
		old.Restart(t)
	}
	a.InjectAlways(harness.S3Healthy)
	a.awaitRevision(t, load.progress(t))
}

func checkRestoresByRevision(t *testing.T, a *s3Archive, writes []recordedWrite, h harness.ArchiveHistory, rng *rand.Rand) {
	writes = slices.DeleteFunc(slices.Clone(writes), func(w recordedWrite) bool {
		return w.hash == nil || w.revision < h.Ranges[0].From.Revision || w.revision > h.Ranges[0].To.Revision
	})
	restores := harness.Size(8, 20)
	if len(writes) < restores {
		t.Fatalf("only %d hashes were recorded", len(writes))
	}
	for _, i := range rng.Perm(len(writes))[:restores] {
		w := writes[i]
		if got, hash := a.restoredHash(t, "--to-revision", fmt.Sprint(w.revision)); got.Revision != w.revision || hash != w.hash.Hash {
			t.Errorf("restored revision %d with hash %d, want %d with %d", got.Revision, hash, w.revision, w.hash.Hash)
		}
	}
}

// No restore may contain a later write. A busy machine can delay a member's clock
// reading, so it is enough that one of several restores is within the tolerance.
func checkRestoresByTime(t *testing.T, a *s3Archive, writes []recordedWrite, times []time.Time) {
	var missed []time.Duration
	var tolerance time.Duration
	for _, at := range times {
		got, _ := a.restoredHash(t, "--to-time", at.Format(time.RFC3339Nano))
		tolerance = time.Duration(got.ToleranceMs) * time.Millisecond
		oldest := time.Duration(0)
		for _, w := range writes {
			if w.revision > got.Revision {
				oldest = max(oldest, at.Sub(w.acknowledged))
			} else if w.sent.After(at.Add(time.Millisecond)) {
				t.Errorf("the restore to %v contains revision %d, sent at %v", at, w.revision, w.sent)
			}
		}
		missed = append(missed, oldest)
	}
	t.Logf("the restores by time lack the writes of the last %v", missed)
	if slices.Min(missed) > harness.TimeLimit(tolerance) {
		t.Errorf("no restore is within the tolerance of %v", tolerance)
	}
}

func TestBackupS3Disaster(t *testing.T) {
	t.Parallel()
	seed := harness.Seed(t)
	a := newS3Archive(t)
	cluster := harness.StartCluster(t, harness.Options{Env: a.env,
		Args: []string{"--backup-segment-interval", "200ms", "--backup-base-interval", "4s"}}, "", "", "")
	load := startRecordingLoad(t, cluster)
	a.awaitRevision(t, load.progress(t))
	var times []time.Time
	for _, phase := range s3FaultPhases() {
		times = append(times, time.Now())
		runS3FaultPhase(t, a, cluster, load, phase)
	}
	destroyCluster(cluster, load)

	h := a.files.Newest(t)
	for _, r := range h.Ranges {
		// The last base can be ahead of the last segment.
		if r.Gap != nil && r.Gap.Cause != "pending" {
			t.Fatalf("the backup has a gap: %+v", r.Gap)
		}
	}
	t.Logf("%d writes, %d bases, %d requests", len(load.recorded()), len(h.Bases), a.Requests(""))
	rng := rand.New(rand.NewPCG(seed, 0))
	faults := rand.New(rand.NewPCG(seed, 1))
	a.Inject(func(string) harness.S3Fault {
		if faults.IntN(20) > 0 {
			return harness.S3Healthy
		}
		return []harness.S3Fault{harness.S3Unavailable, harness.S3CutRequest, harness.S3CutResponse}[faults.IntN(3)]
	})
	checkRestoresByRevision(t, a, load.recorded(), h, rng)
	checkRestoresByTime(t, a, load.recorded(), times)
	a.run(t, 0, "", "verify")
}

// With the default intervals, a write is at risk from the last mark of one segment until
// the next segment is stored. A busy machine can delay single uploads, so only the slow
// variant checks the worst case.
func TestBackupS3LossWindow(t *testing.T) {
	t.Parallel()
	limit := harness.TimeLimit(5 * time.Second)
	a := newS3Archive(t)
	cluster := harness.StartCluster(t, harness.Options{Env: a.env}, "", "", "")
	load := startRecordingLoad(t, cluster)
	a.awaitRevision(t, load.progress(t))
	skipped := len(a.files.Objects(".log"))
	count := harness.Size(2, 4)
	if harness.Timing() {
		count = 4
	}
	if !harness.Eventually(harness.Patience(), func() bool { return len(a.files.Objects(".log")) >= skipped+count }) {
		t.Fatal("the leader uploads no segments")
	}
	load.progress(t)
	destroyCluster(cluster, load)

	var windows []time.Duration
	segments := a.files.Objects(".log")[skipped:]
	for i, name := range segments[1:] {
		previous := time.UnixMilli(int64(a.files.Envelope(segments[i]).Get(harness.EnvelopeTime)))
		windows = append(windows, harness.Succeeds(os.Stat(a.files.Path(name))).ModTime().Sub(previous))
	}
	slices.Sort(windows)
	t.Logf("writes were at risk for %v", windows)
	if windows[len(windows)/2] > limit || harness.Slow() && slices.Max(windows) > limit {
		t.Errorf("the limit is %v", limit)
	}
	last := int64(a.files.Envelope(segments[len(segments)-1]).Get(harness.EnvelopeRevision))
	if got, _ := a.restoredHash(t); got.Revision < last {
		t.Errorf("restored revision %d, but %d was uploaded", got.Revision, last)
	}
	for _, s := range cluster.Members {
		if strings.Contains(s.Log(), "backup failed") {
			t.Errorf("%s reported a failure with a healthy target:\n%s", s.Name, s.LogTail(10))
		}
	}
}
