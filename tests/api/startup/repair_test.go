package startup

// A member with a damaged store repairs it from another member, while the others keep
// serving.

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"chorad.tests/api/harness"
)

const (
	repairFailed   = "cannot repair the damaged store"
	refusesClients = "refusing clients"
)

// repairCluster returns three members that each know two possible sources.
func repairCluster(t *testing.T, opts harness.Options) *harness.Cluster {
	t.Helper()
	cluster := harness.StartCluster(t, opts, harness.ThreeMembers...)
	harness.AwaitSources(t, cluster)
	return cluster
}

// readCode reads without a client library's retries.
func readCode(t *testing.T, s *harness.Server, key string) codes.Code {
	t.Helper()
	_, err := pb.NewKVClient(harness.DialPlain(t, s)).Range(harness.Context(t),
		&pb.RangeRequest{Key: []byte(key), Serializable: true})
	return status.Code(err)
}

func requireNoAlarm(t *testing.T, cluster *harness.Cluster) {
	t.Helper()
	for _, s := range cluster.Members {
		if strings.Contains(s.Log(), "raising an alarm") {
			t.Errorf("%s raised an alarm", s.Name)
		}
	}
}

// requireHandOver fails if the member restarted as leader, after that offset of its log.
func requireHandOver(t *testing.T, s *harness.Server, offset int) {
	t.Helper()
	before, _, restarted := strings.Cut(s.Log()[offset:], "restarting in place")
	earlier := s.Log()[:offset] + before
	changes := regexp.MustCompile(`became (leader|follower)|leadership transfer finished`).FindAllString(earlier, -1)
	if !restarted || changes[len(changes)-1] == "became leader" {
		t.Errorf("%s did not hand over leadership before it restarted\n%s", s.Name, before)
	}
}

func TestRepairUnderLoad(t *testing.T) {
	t.Parallel()
	finders := map[string]func(t *testing.T, victim, other *harness.Server, key string){
		"read": func(t *testing.T, victim, _ *harness.Server, key string) {
			harness.DamageKey(t, victim, key)
			if code := readCode(t, victim, key); code != codes.Unavailable {
				t.Errorf("the read of a damaged record returns %v", code)
			}
		},
		"apply": func(t *testing.T, victim, other *harness.Server, key string) {
			harness.DamageKey(t, victim, key)
			harness.MustCall(t)(harness.NewClient(t, other).Txn(harness.Context(t)).
				If(clientv3.Compare(clientv3.Value(key), "!=", "")).
				Then(clientv3.OpPut("compared", key)).Commit())
		},
		"startup": func(t *testing.T, victim, _ *harness.Server, key string) {
			harness.DamageStopped(t, victim, key)
			if err := victim.Launch(); err != nil {
				t.Fatal(err)
			}
		},
	}
	rounds := 2
	if harness.Slow() {
		rounds = 20
	}
	for name, find := range finders {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			// A snapshot from the leader would replace a running member's damaged store.
			args := []string{"--auto-repair-limit=20"}
			if name == "startup" {
				args = append(args, harness.ShortLog.Args...)
			}
			cluster := startSecured(t, args...).Cluster
			repairs := map[string]int{}
			for round := range rounds {
				victim := harness.Leader(t, cluster)
				if round%2 == 0 {
					victim = harness.Follower(t, cluster)
				}
				others := cluster.Others(victim)
				key := fmt.Sprint("key", round)
				harness.StoreKey(t, harness.NewClient(t, others[0]), key, victim)
				logged := len(victim.Log())
				stop := busy(t, others)
				func() {
					defer stop()
					find(t, victim, others[0], key)
					repairs[victim.Name]++
					harness.AwaitRepairs(t, victim, repairs[victim.Name])
				}()
				if name != "startup" {
					requireHandOver(t, victim, logged)
				}
				harness.RequireRepairedValue(t, harness.NewClient(t, victim), key)
				harness.SameHashes(t, cluster)
				kept, err := os.ReadFile(filepath.Join(victim.DataDir, "member/kv.damaged/data.mdb"))
				if !bytes.Contains(kept, []byte("r"+harness.RepairValue(key)[1:])) {
					t.Errorf("the damaged store was not kept: %v", err)
				}
			}
			requireNoAlarm(t, cluster)
		})
	}
}

// The damage interrupts the transaction between its two writes.
func TestRepairHidesInterruptedTransaction(t *testing.T) {
	t.Parallel()
	cluster := repairCluster(t, harness.Options{})
	victim := harness.Leader(t, cluster)
	client := harness.NewClient(t, victim)
	harness.StoreKey(t, client, "key", victim)
	harness.DamageKey(t, victim, "key")
	txn := client.Txn(harness.Context(t)).Then(clientv3.OpPut("pair/a", ""), clientv3.OpGet("key"),
		clientv3.OpPut("pair/b", ""))
	go func() { _, _ = txn.Commit() }()
	reader := pb.NewKVClient(harness.DialPlain(t, victim))
	request := &pb.RangeRequest{Key: []byte("pair/"), RangeEnd: []byte("pair0"), Serializable: true}
	var count int64
	for until := time.Now().Add(3 * harness.Patience()); count == 0 && time.Now().Before(until); {
		if got, err := reader.Range(harness.Context(t), request); err == nil {
			count = got.Count
		} else {
			time.Sleep(10 * time.Millisecond)
		}
	}
	if count != 2 {
		t.Errorf("the member serves %d of the transaction's 2 writes", count)
	}
	harness.AwaitRepairs(t, victim, 1)
}

func TestRepairSurvivesKills(t *testing.T) {
	t.Parallel()
	cluster := repairCluster(t, harness.Options{})
	victim := harness.Follower(t, cluster)
	client := harness.NewClient(t, cluster.Others(victim)[0])
	harness.StoreKey(t, client, "key", victim)
	for i := range 16 {
		harness.MustCall(t)(client.Put(harness.Context(t), fmt.Sprint("large", i), strings.Repeat("x", 1<<20)))
	}
	harness.DamageStopped(t, victim, "key")
	for _, stage := range []string{"repairing the store from", "receiving database snapshot",
		"received and saved database snapshot"} {
		harness.LaunchMembers(t, victim)
		// A kill that came too late has let the repair finish.
		for until := time.Now().Add(harness.Patience()); ; time.Sleep(time.Millisecond) {
			if log := victim.Log(); strings.Contains(log, stage) ||
				strings.Contains(log, "restarting local member") {
				break
			} else if time.Now().After(until) {
				t.Fatalf("no %q in\n%s", stage, victim.LogTail(20))
			}
		}
		victim.Kill()
		harness.MustCall(t)(client.Put(harness.Context(t), stage, ""))
	}
	harness.LaunchMembers(t, victim)
	harness.AwaitRepairs(t, victim, 1)
	harness.RequireRepairedValue(t, harness.NewClient(t, victim), "key")
	harness.SameHashes(t, cluster)
	requireNoAlarm(t, cluster)
}

// The only sound member has no quorum while it serves both repairs.
func TestRepairTwoOfThreeWithTLSAndAuth(t *testing.T) {
	t.Parallel()
	cluster := startSecured(t)
	victims := cluster.Others(harness.Follower(t, cluster.Cluster))
	harness.StoreKey(t, harness.NewClient(t, cluster.Members[0]), "key", cluster.Members...)
	for _, s := range victims {
		harness.DamageStopped(t, s, "key")
	}
	harness.LaunchMembers(t, victims...)
	for _, s := range victims {
		harness.AwaitRepairs(t, s, 1)
	}
	if err := cluster.WaitReady(); err != nil {
		t.Fatal(err)
	}
	for _, s := range victims {
		harness.RequireRepairedValue(t, harness.NewClient(t, s), "key")
	}
	cluster.requireAuth(t, victims...)
	requireNoAlarm(t, cluster.Cluster)
}

// fillForIndexCheckpoint writes enough data for a shutdown to save an index checkpoint.
func fillForIndexCheckpoint(t *testing.T, client *clientv3.Client) {
	t.Helper()
	for i := range 34 {
		harness.MustCall(t)(client.Put(harness.Context(t), fmt.Sprint("large", i), strings.Repeat("y", 1<<20)))
	}
}

// Startup with an index checkpoint leaves this page to the background check. The etcd
// member is not a source, and must tolerate the member that is being repaired.
func TestRepairPageBesideEtcd(t *testing.T) {
	t.Parallel()
	cluster := harness.StartCluster(t, harness.Options{}, "", "", harness.Tool(t, "etcd"))
	victim := cluster.Members[0]
	client := harness.NewClient(t, victim)
	for i := range 50 {
		harness.MustCall(t)(client.Put(harness.Context(t), fmt.Sprint("small", i), strings.Repeat("x", 1000)))
	}
	fillForIndexCheckpoint(t, client)
	if !harness.Eventually(harness.Patience(), func() bool {
		_, err := os.Stat(filepath.Join(victim.DataDir, "member/repair/peers"))
		return err == nil
	}) {
		t.Fatal("the member has not saved its source")
	}
	victim.Shutdown(t)
	// A page begins with its own number. Freed copies of the page are damaged too.
	data, err := os.ReadFile(harness.StoreFileOf(victim))
	harness.MustCall(t)(data, err)
	for at := 0; at+4096 <= len(data); at += 4096 {
		if bytes.Contains(data[at:at+4096], []byte("small7")) {
			harness.FlipBit(t, harness.StoreFileOf(victim), int64(at))
		}
	}
	harness.LaunchMembers(t, victim)
	if err = victim.WaitReady(); err != nil {
		t.Fatal(err)
	}
	readCode(t, victim, "small7")
	harness.AwaitRepairs(t, victim, 1)
	harness.RequireKey(t, victim, "small7")
	harness.SameHashes(t, cluster)
	requireNoAlarm(t, cluster)
}

func requireNoRepair(t *testing.T, s *harness.Server, reason string) {
	t.Helper()
	harness.AwaitLogs(t, repairFailed, s)
	harness.AwaitLogs(t, reason, s)
	harness.AwaitLogs(t, "etcdctl member remove", s)
}

func requireFailedStartup(t *testing.T, s *harness.Server, reason string) {
	t.Helper()
	harness.LaunchMembers(t, s)
	select {
	case <-s.Exited():
	case <-time.After(2 * harness.Patience()):
		t.Fatalf("%s has not exited\n%s", s.Name, s.LogTail(10))
	}
	requireNoRepair(t, s, reason)
	if s.ExitError() == nil || !strings.Contains(s.LogTail(1), "the store is damaged") {
		t.Errorf("%v\n%s", s.ExitError(), s.LogTail(5))
	}
}

func TestRepairImpossible(t *testing.T) {
	t.Parallel()
	t.Run("single member", func(t *testing.T) {
		t.Parallel()
		s := harness.Start(t, harness.Options{})
		harness.StoreKey(t, harness.NewClient(t, s), "key", s)
		harness.DamageStopped(t, s, "key")
		requireFailedStartup(t, s, "no other member can be a source")
	})
	t.Run("turned off", func(t *testing.T) {
		t.Parallel()
		cluster := repairCluster(t, harness.Options{Args: []string{"--auto-repair=false"}})
		victim := cluster.Members[2]
		harness.StoreKey(t, harness.NewClient(t, victim), "key", victim)
		harness.DamageKey(t, victim, "key")
		if code := readCode(t, victim, "key"); code != codes.DataLoss {
			t.Errorf("the read of a damaged record returns %v", code)
		}
		requireNoRepair(t, victim, "--auto-repair is off")
		harness.AwaitLogs(t, refusesClients, victim)
		harness.PutOnce(t, cluster.Members[0], "after")
		requireNoAlarm(t, cluster)
	})
	t.Run("limit reached", func(t *testing.T) {
		t.Parallel()
		cluster := repairCluster(t, harness.Options{Args: []string{"--auto-repair-limit=1"}})
		victim := harness.Follower(t, cluster)
		harness.StoreKey(t, harness.NewClient(t, victim), "key", victim)
		harness.DamageStopped(t, victim, "key")
		harness.LaunchMembers(t, victim)
		harness.AwaitRepairs(t, victim, 1)
		harness.DamageStopped(t, victim, "key")
		requireFailedStartup(t, victim, "replace the disk")
	})
	t.Run("no source", func(t *testing.T) {
		t.Parallel()
		cluster := repairCluster(t, harness.Options{Args: []string{
			"--heartbeat-interval=30", "--election-timeout=300"}})
		victim := cluster.Members[0]
		harness.StoreKey(t, harness.NewClient(t, victim), "key", cluster.Members...)
		for _, s := range cluster.Others(victim) {
			s.Kill()
		}
		harness.DamageKey(t, victim, "key")
		readCode(t, victim, "key")
		requireNoRepair(t, victim, "is unreachable")
		if code := readCode(t, victim, "key/next"); code != codes.OK {
			t.Errorf("the read of a sound record returns %v", code)
		}
		victim.Kill()
		harness.DamageKey(t, victim, "key/next")
		_ = os.Remove(filepath.Join(victim.DataDir, "member/kv/index"))
		requireFailedStartup(t, victim, "is unreachable")
	})
}

func TestRepairOnceASourceReturns(t *testing.T) {
	t.Parallel()
	cluster := repairCluster(t, harness.Options{Args: []string{
		"--heartbeat-interval=30", "--election-timeout=300"}})
	victim := cluster.Members[0]
	harness.StoreKey(t, harness.NewClient(t, victim), "key", cluster.Members...)
	// The request that raises the alarm would time out without a quorum.
	harness.MustCall(t)(pb.NewMaintenanceClient(harness.DialPlain(t, victim)).Alarm(harness.Context(t), &pb.AlarmRequest{
		Action: pb.AlarmRequest_ACTIVATE, MemberID: harness.MemberID(t, victim), Alarm: pb.AlarmType_CORRUPT}))
	for _, s := range cluster.Others(victim) {
		s.Kill()
	}
	harness.DamageKey(t, victim, "key")
	readCode(t, victim, "key")
	harness.AwaitLogs(t, repairFailed, victim)
	harness.LaunchMembers(t, cluster.Others(victim)...)
	harness.AwaitRepairs(t, victim, 1)
	harness.PutOnce(t, victim, "after the alarm")
	harness.SameHashes(t, cluster)
}

// The index checkpoint lets the startup miss the damage, and no client reads it again.
func TestRepairIsRetriedAfterAFailedTransfer(t *testing.T) {
	harness.ReleaseOnly(t)
	t.Parallel()
	cluster := repairCluster(t, harness.Options{})
	victim := cluster.Members[0]
	client := harness.NewClient(t, victim)
	harness.StoreKey(t, client, "key", victim)
	fillForIndexCheckpoint(t, client)
	victim.Shutdown(t)
	cluster.Kill()
	harness.DamageKey(t, victim, "key")
	harness.WriteFile(t, filepath.Join(victim.DataDir, "member/repair/pending"), "", 0o600)
	harness.LaunchMembers(t, victim)
	harness.AwaitLogs(t, repairFailed, victim)
	harness.LaunchMembers(t, cluster.Others(victim)...)
	harness.AwaitRepairs(t, victim, 1)
	harness.AwaitLogs(t, "the scrub found damage in the store", victim)
	harness.SameHashes(t, cluster)
}

func TestRepairNeedsFreeSpace(t *testing.T) {
	t.Parallel()
	disk := harness.SmallDisk(t, 256)
	cluster := harness.NewCluster(t, harness.Options{Args: []string{
		"--heartbeat-interval=30", "--election-timeout=300"}}, harness.ThreeMembers...)
	victim := cluster.Members[2]
	victim.DataDir = filepath.Join(disk, "data")
	if err := cluster.Run(); err != nil {
		t.Fatal(err)
	}
	harness.AwaitSources(t, cluster)
	harness.StoreKey(t, harness.NewClient(t, victim), "key", victim)
	ballast := nearlyFillDisk(t, disk, victim)

	harness.DamageKey(t, victim, "key")
	readCode(t, victim, "key")
	requireNoRepair(t, victim, "needs free disk space")
	harness.AwaitLogs(t, refusesClients, victim)
	harness.PutOnce(t, cluster.Members[0], "beside the damage")
	if strings.Contains(victim.Log(), "restarting in place") {
		t.Error("the member restarted without room for a repair")
	}

	harness.Must(t, os.Remove(ballast))
	harness.AwaitRepairs(t, victim, 1)
	harness.PutOnce(t, victim, "after the repair")
	requireNoAlarm(t, cluster)
	harness.RequireRepairedValue(t, harness.NewClient(t, victim), "key")
}

func TestRepairRouteRefusesStrangers(t *testing.T) {
	t.Parallel()
	cluster := repairCluster(t, harness.Options{})
	source := cluster.Members[0]
	other, err := harness.MemberStatus(cluster.Members[1])
	harness.MustCall(t)(other, err)
	var request []byte
	for _, n := range []uint64{1, other.Header.ClusterId, other.Header.MemberId, 0, 1 << 60} {
		for shift := 56; shift >= 0; shift -= 8 {
			request = append(request, byte(n>>shift))
		}
	}
	for body, want := range map[string]string{
		"short": "malformed",
		string(request) + fmt.Sprintf("origin=1 %x=1", other.Header.MemberId): "does not know this member",
	} {
		got := harness.Command(t, harness.Patience(), body, nil, "curl", "-s", "--data-binary", "@-",
			source.PeerURL+"/chorad/repair")
		if !strings.Contains(got.Stdout, want) {
			t.Errorf("%q instead of %q", got.Stdout, want)
		}
	}
	if strings.Contains(source.Log(), "sending the store") {
		t.Error("the member sent its store")
	}
}

func TestScrub(t *testing.T) {
	t.Parallel()
	const walFindings = `chorad_scrub_findings_total{part="wal"}`
	cluster := repairCluster(t, harness.Options{Args: []string{"--scrub-interval=100ms"}})
	victim := harness.Follower(t, cluster)
	other := cluster.Others(victim)[0]
	client := harness.NewClient(t, other)
	// More than one batch comes before the damage.
	for i := range 4 {
		harness.MustCall(t)(client.Put(harness.Context(t), fmt.Sprint("large", i), strings.Repeat("x", 200<<10)))
	}
	harness.StoreKey(t, client, "key", victim)

	// Concurrent appends are not findings.
	stop := busy(t, cluster.Others(victim))
	func() {
		defer stop()
		const passes = "chorad_scrub_passes_total"
		harness.AwaitMetric(t, other, passes, int(harness.Metric(t, other, passes))+2)
	}()
	if n := harness.Metric(t, other, walFindings); n != 0 {
		t.Errorf("%v findings in a sound WAL\n%s", n, other.LogTail(10))
	}

	harness.DamageKey(t, victim, "key")
	harness.AwaitRepairs(t, victim, 1)
	harness.AwaitLogs(t, "the scrub found damage in the store", victim)
	harness.SameHashes(t, cluster)
	requireNoAlarm(t, cluster)

	segments, err := filepath.Glob(filepath.Join(other.DataDir, "member/wal/*.wal"))
	harness.MustCall(t)(segments, err)
	for _, path := range segments {
		if data, _ := os.ReadFile(path); bytes.Contains(data, []byte(harness.RepairValue("key"))) {
			harness.FlipText(t, path, harness.RepairValue("key"))
		}
	}
	harness.RequireStartupFailure(t, other, "the scrub found damage in the WAL")
}
