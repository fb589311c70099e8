package startup

// With --auto-rejoin, a member that lost its data replaces itself.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"chorad.tests/api/harness"
	"chorad.tests/loopback"
)

const (
	replacedLog   = "replacing a member that lost its data"
	rejoinWaitLog = "waiting to rejoin the cluster"
)

func rejoinPage(t *testing.T, url string) string {
	t.Helper()
	response, err := http.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)
	return string(body)
}

func requireRejoinMetric(t *testing.T, s *harness.Server, line string) {
	t.Helper()
	if _, page := harness.ClientPage(s, "/metrics"); !strings.Contains(page, "\n"+line+"\n") {
		t.Errorf("the metrics of %s lack %q", s.Name, line)
	}
}

func TestRejoinLostDirectory(t *testing.T) {
	t.Parallel()
	cluster := foundedCluster(t, harness.AutoRejoinFlag)
	lost := harness.Leader(t, cluster)
	harness.PutOnce(t, lost, "before")
	// The second time, the cluster no longer has the id that the flags give.
	for _, existing := range []bool{false, false, true} {
		old := harness.MemberID(t, lost)
		harness.EmptyMembers(t, lost)
		lost.Existing = existing
		harness.LaunchMembers(t, lost)
		harness.RequireRejoined(t, cluster, "before", lost)
		harness.RequireMember(t, lost, old, false)
	}
	requireRejoinMetric(t, lost, "chorad_rejoin_completed_total 1")
	requireRejoinMetric(t, lost, "chorad_rejoin_in_progress 0")

	// It now counts for the quorum, also after a restart.
	id := harness.MemberID(t, lost)
	lost.Kill()
	cluster.Others(lost)[0].Kill()
	harness.LaunchMembers(t, lost)
	harness.PutOnce(t, lost, "after")
	harness.RequireMember(t, lost, id, true)
}

func TestRejoinWithTLSAndAuth(t *testing.T) {
	t.Parallel()
	cluster := startSecured(t, append([]string{harness.AutoRejoinFlag}, harness.ShortLog.Args...)...)
	client := harness.NewClient(t, cluster.Members[0])
	const keys = 300
	for i := range keys {
		harness.MustCall(t)(client.Put(harness.Context(t), fmt.Sprint("key", i), "yes"))
	}
	lost := cluster.Members[1]
	harness.EmptyMembers(t, lost)
	harness.LaunchMembers(t, lost)
	harness.RequireRejoined(t, cluster.Cluster, fmt.Sprint("key", keys-1), lost)
	cluster.Members[0].Kill()
	harness.PutOnce(t, lost, "after")
	cluster.requireAuth(t, lost)
}

func TestRejoinAfterDamage(t *testing.T) {
	t.Parallel()
	flip := func(path string, at int) error {
		data, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		data[at] ^= 1
		return os.WriteFile(path, data, 0o600)
	}
	const segment = "0000000000000000-0000000000000000.wal"
	damages := []struct {
		name   string
		damage func(dataDir, wal string) error
	}{
		{"damaged WAL", func(dataDir, wal string) error { return flip(filepath.Join(wal, segment), 200) }},
		{"lost WAL", func(dataDir, wal string) error { return os.Remove(filepath.Join(wal, segment)) }},
		{"damaged WAL and store", func(dataDir, wal string) error {
			store := filepath.Join(dataDir, "member/kv/data.mdb")
			return errors.Join(flip(filepath.Join(wal, segment), 200),
				os.WriteFile(store, make([]byte, 1<<16), 0o600))
		}},
		{"damaged WAL and a received snapshot", func(dataDir, wal string) error {
			image := filepath.Join(dataDir, "member/snap/0000000000000009.snap.db")
			return errors.Join(flip(filepath.Join(wal, segment), 200),
				os.WriteFile(image, nil, 0o600))
		}},
		{"damaged identity", func(dataDir, wal string) error { return flip(filepath.Join(wal, "identity"), 30) }},
		{"lost identity and its copy", func(dataDir, wal string) error {
			return errors.Join(os.Remove(filepath.Join(wal, "identity")),
				os.Remove(filepath.Join(dataDir, "member/kv/identity")))
		}},
	}
	for _, separate := range []bool{false, true} {
		t.Run(fmt.Sprint("separate WAL directory ", separate), func(t *testing.T) {
			t.Parallel()
			cluster := harness.NewCluster(t, harness.Options{Args: []string{harness.AutoRejoinFlag}}, harness.ThreeMembers...)
			s := cluster.Members[0]
			wal := filepath.Join(s.DataDir, "member/wal")
			keptWAL := filepath.Join(s.DataDir, "lost/member/wal")
			if separate {
				wal = harness.TempDir(t)
				keptWAL = filepath.Join(wal, "lost")
				s.SetArgs(harness.AutoRejoinFlag, "--wal-dir", wal)
			}
			if err := cluster.Run(); err != nil {
				t.Fatal(err)
			}
			for _, d := range damages {
				t.Log(d.name)
				harness.PutOnce(t, s, d.name)
				s.Shutdown(t)
				witness := d.name + ".wal.note"
				if err := os.WriteFile(filepath.Join(wal, witness), nil, 0o600); err != nil {
					t.Fatal(err)
				}
				if err := d.damage(s.DataDir, wal); err != nil {
					t.Fatal(err)
				}
				harness.LaunchMembers(t, s)
				harness.RequireRejoined(t, cluster, d.name, s)
				kept, _ := filepath.Glob(filepath.Join(keptWAL, "*.note"))
				if len(kept) != 1 || filepath.Base(kept[0]) != witness {
					t.Fatalf("the kept copy has %v", kept)
				}
				if _, err := os.Stat(filepath.Join(s.DataDir, "lost/member/kv")); err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}

func TestRejoinLeavesDataInPlaceWithoutQuorum(t *testing.T) {
	t.Parallel()
	cluster := foundedCluster(t, harness.AutoRejoinFlag)
	a, b := cluster.Members[0], cluster.Members[1]
	harness.PutOnce(t, b, "before")
	cluster.Kill()
	if err := os.WriteFile(filepath.Join(b.DataDir, "member/wal/identity"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	harness.LaunchMembers(t, a)
	harness.AwaitLogs(t, "serving peer traffic", a)
	harness.LaunchMembers(t, b)
	harness.AwaitLogs(t, rejoinWaitLog, b)
	requireStandby(t, b, "waiting to rejoin")
	requireRejoinMetric(t, b, "chorad_rejoin_in_progress 1")
	if _, err := os.Stat(filepath.Join(b.DataDir, "lost")); err == nil {
		t.Fatal("the data was moved aside")
	}
	harness.LaunchMembers(t, cluster.Members[2])
	harness.RequireRejoined(t, cluster, "before", b)
	requireRejoinMetric(t, b, "chorad_rejoin_in_progress 0")
}

// Only a and b have acknowledged the write, and b forgets it.
func TestRejoinKeepsAcknowledgedWrite(t *testing.T) {
	t.Parallel()
	for _, first := range []string{"emptied", "lagging"} {
		t.Run(first+" member starts first", func(t *testing.T) {
			t.Parallel()
			cluster := startSecured(t, harness.AutoRejoinFlag, "--bootstrap-require-all")
			a, b, c := cluster.Members[0], cluster.Members[1], cluster.Members[2]
			harness.PutOnce(t, c, "before")
			c.Kill()
			harness.PutOnce(t, a, "acknowledged")
			a.Kill()
			harness.EmptyMembers(t, b)
			order := []*harness.Server{b, c}
			if first == "lagging" {
				order = []*harness.Server{c, b}
			}
			for _, s := range order {
				harness.LaunchMembers(t, s)
				harness.AwaitLogs(t, "serving peer traffic", s)
			}
			harness.AwaitLogs(t, harness.NoQuorumLog, b)
			requireRejoinMetric(t, b, "chorad_rejoin_in_progress 1")
			if status := cluster.peerPage(t, b, "/chorad/status"); !strings.Contains(status, `"role":"rejoining"`) {
				t.Error(status)
			}
			if code, page := harness.ClientPage(b, "/readyz/non_learner"); code != 503 {
				t.Errorf("the waiting member passes as a voter: %d %s", code, page)
			}
			ctx, cancel := context.WithTimeout(context.Background(), time.Second)
			defer cancel()
			if _, err := harness.NewClient(t, b).Get(ctx, "before", clientv3.WithSerializable()); err == nil {
				t.Error("the waiting member serves reads from its empty store")
			}
			id, err := strconv.ParseUint(regexp.MustCompile(`under a new member id.*"local-member-id":"(\w+)"`).
				FindStringSubmatch(b.Log())[1], 16, 64)
			harness.MustCall(t)(id, err)
			b.Kill()
			harness.LaunchMembers(t, b, a)
			harness.RequireRejoined(t, cluster.Cluster, "acknowledged", b)
			harness.RequireMember(t, a, id, true)
		})
	}
}

func TestRejoinAfterForcedCluster(t *testing.T) {
	t.Parallel()
	for _, when := range []string{"before", "after"} {
		t.Run("the others start "+when, func(t *testing.T) {
			t.Parallel()
			cluster := foundedCluster(t, harness.AutoRejoinFlag, "--bootstrap-require-all")
			a, b, c := cluster.Members[0], cluster.Members[1], cluster.Members[2]
			harness.PutDurably(t, a, "acknowledged")
			a.Kill()
			harness.EmptyMembers(t, b, c)
			if when == "before" {
				harness.LaunchMembers(t, b, c)
				harness.AwaitLogs(t, "waiting for every initial member", b, c)
			}
			a.SetArgs(harness.AutoRejoinFlag, "--force-new-cluster")
			a.Restart(t)
			if when == "after" {
				// The survivor remembers the others across a restart.
				a.Kill()
				a.Restart(t)
				harness.LaunchMembers(t, b, c)
			}
			harness.RequireRejoined(t, cluster, "acknowledged", b, c)
			requireOneLearnerAtATime(t, a)
		})
	}
}

func requireOneLearnerAtATime(t *testing.T, s *harness.Server) {
	t.Helper()
	learners, added := 0, 0
	for _, line := range strings.Split(s.Log(), "\n") {
		if strings.Contains(line, `"added-peer-is-learner":true`) {
			learners++
			added++
		} else if strings.Contains(line, `"promote member"`) {
			learners--
		}
		if learners > 1 {
			t.Fatalf("two learners: %s", line)
		}
	}
	if added < 2 {
		t.Fatalf("%s added %d learners", s.Name, added)
	}
}

func TestRejoinTwoOfFive(t *testing.T) {
	t.Parallel()
	cluster := harness.StartCluster(t, harness.Options{
		Args: []string{harness.AutoRejoinFlag, "--max-learners=3"}}, "", "", "", "", "")
	harness.PutOnce(t, cluster.Members[0], "before")
	harness.EmptyMembers(t, cluster.Members[3:]...)
	harness.LaunchMembers(t, cluster.Members[3:]...)
	harness.RequireRejoined(t, cluster, "before", cluster.Members[3:]...)
	requireOneLearnerAtATime(t, cluster.Members[0])
}

// The simulator covers many more crash points.
func TestRejoinResumesAfterCrashes(t *testing.T) {
	t.Parallel()
	cluster := foundedCluster(t, harness.AutoRejoinFlag)
	harness.PutOnce(t, cluster.Members[0], "before")
	for _, step := range []string{replacedLog, `"removed member"`, `"added-peer-is-learner":true`} {
		leads := harness.Leader(t, cluster)
		lost := cluster.Others(leads)[0]
		seen := strings.Count(leads.Log(), step)
		harness.EmptyMembers(t, lost)
		harness.LaunchMembers(t, lost)
		deadline := time.Now().Add(harness.Patience())
		for strings.Count(leads.Log(), step) == seen {
			if time.Now().After(deadline) {
				t.Fatalf("the leader did not log %s\n%s", step, lost.LogTail(20))
			}
			time.Sleep(time.Millisecond)
		}
		cluster.Kill()
		for _, s := range cluster.Members {
			if err := s.Launch(); err != nil {
				t.Fatal(err)
			}
		}
		harness.RequireRejoined(t, cluster, "before", lost)
	}
}

func TestRejoinNeedsTheFlagOnBothSides(t *testing.T) {
	t.Parallel()
	cluster := foundedCluster(t)
	leads := harness.Leader(t, cluster)
	lost, other := cluster.Others(leads)[0], cluster.Others(leads)[1]
	harness.PutOnce(t, lost, "before")
	old := harness.MemberID(t, lost)
	harness.EmptyMembers(t, lost)
	lost.SetArgs(harness.AutoRejoinFlag)
	harness.LaunchMembers(t, lost)
	harness.RequireStartupFailure(t, lost, "run without --auto-rejoin", "has already been bootstrapped")

	// A follower makes the offer, but the leader decides.
	other.Kill()
	other.SetArgs(harness.AutoRejoinFlag)
	other.Restart(t)
	harness.LeadAt(t, cluster, leads)
	harness.LaunchMembers(t, lost)
	harness.AwaitLogs(t, "the leader runs without --auto-rejoin", lost)
	harness.RequireMember(t, leads, old, true)

	harness.EmptyMembers(t, lost)
	harness.LeadAt(t, cluster, other)
	lost.SetArgs()
	harness.LaunchMembers(t, lost)
	harness.RequireStartupFailure(t, lost, "has already been bootstrapped")
	harness.RequireMember(t, other, old, true)

	lost.SetArgs(harness.AutoRejoinFlag)
	harness.LaunchMembers(t, lost)
	harness.RequireRejoined(t, cluster, "before", lost)
}

func TestRejoinRefusesRemovedMember(t *testing.T) {
	t.Parallel()
	cluster := foundedCluster(t, harness.AutoRejoinFlag)
	a, b := cluster.Members[0], cluster.Members[1]
	harness.PutOnce(t, b, "before")
	// An earlier rejoin must not leave a way back.
	harness.EmptyMembers(t, b)
	harness.LaunchMembers(t, b)
	harness.RequireRejoined(t, cluster, "before", b)
	id := harness.MemberID(t, b)
	harness.EmptyMembers(t, b)
	client := harness.NewClient(t, a)
	var err error
	if !harness.Eventually(harness.Patience(), func() bool {
		_, err = client.MemberRemove(harness.Context(t), id)
		return err == nil
	}) {
		t.Fatal(err)
	}
	harness.RequireKey(t, cluster.Members[2], "before")
	for _, existing := range []bool{false, true} {
		harness.EmptyMembers(t, b)
		b.Existing = existing
		harness.LaunchMembers(t, b)
		harness.RequireStartupFailure(t, b)
	}
	if status, body := postRejoin(t, harness.Leader(t, cluster), 0, b.PeerURL); status != http.StatusGone {
		t.Errorf("%d %s", status, body)
	}
	if list, err := client.MemberList(harness.Context(t)); err != nil || len(list.Members) != 2 {
		t.Fatalf("%v, %v", list, err)
	}

	// A member that the operator adds keeps the id and the role that it is given.
	var added *clientv3.MemberAddResponse
	if !harness.Eventually(harness.Patience(), func() bool {
		added, err = client.MemberAddAsLearner(harness.Context(t), []string{b.PeerURL})
		return err == nil
	}) {
		t.Fatal(err)
	}
	harness.LaunchMembers(t, b)
	harness.AwaitLogs(t, "ready to serve client requests", b)
	harness.RequireMember(t, a, added.Member.ID, true)
	harness.EmptyMembers(t, b)
	harness.PutOnce(t, a, "after")
	harness.RequireKey(t, cluster.Members[2], "after")
	harness.LaunchMembers(t, b)
	harness.AwaitLogs(t, harness.RejoinedLog, b)
	if status, err := harness.MemberStatus(b); err != nil || !status.IsLearner {
		t.Fatalf("a lost learner came back as %v, %v", status, err)
	}
}

// postRejoin sends a rejoin request for the peer URL, as a member with the id 7.
func postRejoin(t *testing.T, to *harness.Server, clusterOffset uint64, url string) (int, string) {
	t.Helper()
	status, err := harness.MemberStatus(to)
	if err != nil {
		t.Fatal(err)
	}
	response, err := http.Post(
		fmt.Sprintf("%s/chorad/rejoin/request/%x", to.PeerURL, status.Header.ClusterId+clusterOffset),
		"application/json", strings.NewReader(fmt.Sprintf(`{"id":7,"name":"x","peerURLs":[%q]}`, url)))
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)
	return response.StatusCode, string(body)
}

func TestRejoinNeedsConfirmation(t *testing.T) {
	t.Parallel()
	cluster := foundedCluster(t, harness.AutoRejoinFlag)
	leads := harness.Leader(t, cluster)
	other := cluster.Others(leads)[0]
	id := harness.MemberID(t, other)
	requireUnconfirmed := func(url string) {
		t.Helper()
		var body string
		if !harness.Eventually(harness.Patience(), func() bool {
			_, body = postRejoin(t, harness.Leader(t, cluster), 0, url)
			return strings.Contains(body, "did not confirm")
		}) {
			t.Fatal(body)
		}
		harness.RequireMember(t, leads, id, true)
	}
	requireUnconfirmed(other.PeerURL)
	requireUnconfirmed(leads.PeerURL)
	// Being absent is no reason for a removal.
	other.Kill()
	requireUnconfirmed(other.PeerURL)
	if status, body := postRejoin(t, leads, 1, other.PeerURL); status != http.StatusPreconditionFailed {
		t.Errorf("with another cluster id: %d %s", status, body)
	}
}

// etcd applies the same entries, but cannot lead a rejoin.
func TestRejoinBesideEtcd(t *testing.T) {
	t.Parallel()
	cluster := harness.NewCluster(t, harness.Options{}, "", "", harness.Tool(t, "etcd"))
	a, b, etcd := cluster.Members[0], cluster.Members[1], cluster.Members[2]
	a.SetArgs(harness.AutoRejoinFlag)
	b.SetArgs(harness.AutoRejoinFlag)
	if err := cluster.Run(); err != nil {
		t.Fatal(err)
	}
	harness.PutOnce(t, b, "before")
	old := harness.MemberID(t, b)
	harness.EmptyMembers(t, b)
	harness.RequireKey(t, a, "before")
	harness.LeadAt(t, cluster, etcd)
	harness.LaunchMembers(t, b)
	harness.AwaitLogs(t, "runs etcd or an older chorad", b)
	harness.LeadAt(t, &harness.Cluster{Members: cluster.Others(b)}, a)
	harness.RequireRejoined(t, cluster, "before", b)
	harness.RequireMember(t, etcd, old, false)
}

// A member that is restored while the others still run keeps the restored data.
func TestRejoinDoesNotUndoRestore(t *testing.T) {
	t.Parallel()
	cluster := foundedCluster(t, harness.AutoRejoinFlag, "--bootstrap-require-all")
	a, b := cluster.Members[0], cluster.Members[1]
	harness.PutOnce(t, a, "saved")
	file := filepath.Join(harness.TempDir(t), "backup.db")
	run := func(name string, args ...string) {
		t.Helper()
		if got := harness.Command(t, harness.Patience(), "", nil, name, args...); got.Code != 0 {
			t.Fatalf("%v: %s", args, got.Stderr)
		}
	}
	run(harness.Tool(t, "etcdctl"), "--endpoints", a.ClientURL, "snapshot", "save", file)
	id := harness.MemberID(t, a)
	for _, s := range cluster.Members {
		harness.EmptyMembers(t, s)
		run(s.Binary, "snapshot", "restore", file, "--name", s.Name, "--data-dir", s.DataDir,
			"--initial-cluster", s.Cluster, "--initial-advertise-peer-urls", s.PeerURL)
		harness.LaunchMembers(t, s)
		if s == a {
			harness.AwaitLogs(t, refusedHistory, a)
			harness.PutOnce(t, b, "unsaved")
			requireNoReads(t, a)
		}
	}
	for _, s := range cluster.Members {
		harness.RequireKey(t, s, "saved")
	}
	harness.RequireMember(t, b, id, true)
	harness.SameHashes(t, cluster)
}

// A stand-in at the peer URL confirms the request but never catches up.
func TestRejoinLearnerWaitsAndShowsInConsole(t *testing.T) {
	t.Parallel()
	url := fmt.Sprintf("http://127.0.0.1:%d", harness.FreePorts(t, 1)[0])
	cluster := harness.NewCluster(t, harness.Options{Args: []string{harness.AutoRejoinFlag}}, harness.ThreeMembers...)
	a, lost := cluster.Members[0], cluster.Members[2]
	a.SetArgs(harness.AutoRejoinFlag, "--listen-console-urls", url)
	if err := cluster.Run(); err != nil {
		t.Fatal(err)
	}
	harness.PutOnce(t, lost, "before")
	harness.EmptyMembers(t, lost)
	listener, err := loopback.Listen(strings.TrimPrefix(lost.PeerURL, "http://"))
	if err != nil {
		t.Fatal(err)
	}
	routes := http.NewServeMux()
	routes.HandleFunc("/chorad/rejoin/confirm/", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"id":7,"peerURLs":[%q]}`, lost.PeerURL)
	})
	standIn := &http.Server{Handler: routes}
	defer standIn.Close()
	go func() { _ = standIn.Serve(listener) }()
	accepted := 0
	if !harness.Eventually(harness.Patience(), func() bool {
		if status, _ := postRejoin(t, harness.Leader(t, cluster), 0, lost.PeerURL); status == http.StatusAccepted {
			accepted++
		}
		return accepted == 3
	}) {
		t.Fatalf("%d requests were accepted", accepted)
	}
	harness.RequireKey(t, a, "before")
	members := (&harness.Console{T: t, URL: url}).Ask("cluster", harness.JSONObject{})["members"].([]any)
	if first := members[0].(harness.JSONObject); len(members) != 3 || first["name"] != "x" || first["role"] != "rejoining" {
		t.Fatalf("%v", members)
	}

	// The member loses its directory again, and still ends as a voter.
	standIn.Close()
	harness.LaunchMembers(t, lost)
	harness.RequireRejoined(t, cluster, "before", lost)
}
