package startup

// Damage in one member's store or WAL loses no write and does not stop the others.

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"

	"chorad.tests/api/harness"
)

const (
	noRepairFlag  = "--auto-repair=false"
	fastScrubFlag = "--scrub-interval=100ms"
)

func zeroBytes(t *testing.T, path string, offset, length int) {
	t.Helper()
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	harness.MustCall(t)(file, err)
	defer file.Close()
	harness.MustCall(t)(file.WriteAt(make([]byte, length), int64(offset)))
}

// Only `sound` and `damaged` have the keys. A repair from `stale` must not let `damaged`
// vote with the part of its WAL that precedes the hole.
func TestStartupRepairDoesNotHideWALHole(t *testing.T) {
	t.Parallel()
	withEachWALDir(t, nil, func(t *testing.T, cluster *harness.Cluster) {
		const keys, block = 200, 4096
		sound := harness.Leader(t, cluster)
		damaged, stale := cluster.Others(sound)[0], cluster.Others(sound)[1]
		stale.Kill()
		client := harness.NewClient(t, sound)
		for i := range keys {
			harness.MustCall(t)(client.Put(harness.Context(t), fmt.Sprintf("key/%03d", i), strings.Repeat("x", 1000)))
		}
		cluster.Kill()
		segment, err := os.ReadFile(harness.FirstSegmentOf(damaged))
		harness.MustCall(t)(segment, err)
		zeroBytes(t, harness.FirstSegmentOf(damaged), bytes.Index(segment, []byte("key/010"))/block*block, block)
		zeroBytes(t, harness.StoreFileOf(damaged), 0, 2*block)

		harness.LaunchMembers(t, damaged, stale)
		harness.AwaitCondition(t, damaged, "it exits or is ready", func() bool {
			return !damaged.Alive() || harness.PassesProbe(damaged, "/readyz")
		})
		if harness.PassesProbe(damaged, "/readyz") {
			t.Fatal("two members that lack acknowledged writes have formed a quorum")
		}
		requireExitStatus1(t, damaged)
		sound.Restart(t)
		harness.RequireKey(t, stale, "before")
		got, err := harness.NewClient(t, stale).Get(harness.Context(t), "key/", clientv3.WithPrefix(), clientv3.WithCountOnly())
		if err != nil || got.Count != keys {
			t.Fatalf("want %d keys: %v, %v", keys, got, err)
		}
	})
}

// The WAL alone cannot show that it has lost its tail, but a store with a damaged record can.
func TestStartupRepairDoesNotHideLostWALTail(t *testing.T) {
	t.Parallel()
	for _, pending := range []bool{false, true} {
		harness.RunParallel(t, fmt.Sprint("pending repair: ", pending), func(t *testing.T) {
			cluster := harness.StartCluster(t, harness.Options{}, harness.ThreeMembers...)
			s := harness.Follower(t, cluster)
			harness.StoreKey(t, harness.NewClient(t, s), "key", s)
			harness.DamageStopped(t, s, "key")
			if pending {
				harness.Must(t, os.WriteFile(filepath.Join(s.DataDir, "member/repair/pending"), nil, 0o600))
			}
			segment := harness.Succeeds(os.ReadFile(harness.FirstSegmentOf(s)))
			at := bytes.Index(segment, []byte(harness.RepairValue("key")))
			harness.Must(t, os.Truncate(harness.FirstSegmentOf(s), int64(at)))

			harness.LaunchMembers(t, s)
			requireExitStatus1(t, s)
			harness.AwaitLogs(t, "has lost entries that the store", s)
		})
	}
}

// Without its term, the store's last entry seems to contradict the WAL.
func TestStartupRepairsStoreWithDamagedTermKey(t *testing.T) {
	t.Parallel()
	cluster := harness.StartCluster(t, harness.Options{}, harness.ThreeMembers...)
	s := harness.Follower(t, cluster)
	harness.StoreKey(t, harness.NewClient(t, s), "key", s)
	s.Kill()
	data := harness.Succeeds(os.ReadFile(harness.StoreFileOf(s)))
	harness.Must(t, os.WriteFile(harness.StoreFileOf(s), bytes.ReplaceAll(data, []byte("term\x00"), []byte("tern\x00")), 0o600))
	harness.LaunchMembers(t, s)
	harness.AwaitLogs(t, "repaired the store", s)
}

// readDamagedRecord damages a record of a running member and lets the member find it.
func readDamagedRecord(t *testing.T, s *harness.Server) {
	t.Helper()
	harness.StoreKey(t, harness.NewClient(t, s), "key", s)
	harness.DamageKey(t, s, "key")
	if readCode(t, s, "key") == codes.OK {
		t.Fatal("the read of a damaged record succeeds")
	}
}

// requireOnlyVotes checks that a damaged member serves no clients but counts for the quorum.
func requireOnlyVotes(t *testing.T, cluster *harness.Cluster, victim *harness.Server) {
	t.Helper()
	others := cluster.Others(victim)
	harness.AwaitCondition(t, victim, "it fails /readyz", func() bool { return !harness.PassesProbe(victim, "/readyz") })
	requireWritesContinue(t, others[0])
	harness.AwaitCondition(t, victim, "it refuses to read a sound record", func() bool {
		return readCode(t, victim, "before") == codes.Unavailable
	})
	if harness.PassesProbe(victim, "/readyz") || !victim.Alive() {
		t.Fatalf("the member is ready or has exited\n%s", victim.LogTail(10))
	}
	others[1].Kill()
	harness.PutOnce(t, others[0], "with the damaged member's vote")
}

func TestStartupUnrepairableStoreStaysLocal(t *testing.T) {
	t.Parallel()
	for name, choose := range map[string]func(*testing.T, *harness.Cluster) *harness.Server{
		"leader": harness.Leader, "follower": harness.Follower} {
		harness.RunParallel(t, name, func(t *testing.T) {
			cluster := clusterWithKey(t, false, noRepairFlag)
			victim := choose(t, cluster)
			readDamagedRecord(t, victim)
			requireOnlyVotes(t, cluster, victim)
		})
	}
	harness.RunParallel(t, "scrub on a full disk", func(t *testing.T) {
		disk := harness.SmallDisk(t, 256)
		cluster := harness.NewCluster(t, harness.Options{
			Args: slices.Concat(fastElections, []string{fastScrubFlag})}, harness.ThreeMembers...)
		victim := cluster.Members[2]
		victim.DataDir = filepath.Join(disk, "data")
		harness.RunWithKey(t, cluster, false)
		harness.StoreKey(t, harness.NewClient(t, victim), "key", victim)
		nearlyFillDisk(t, disk, victim)
		harness.DamageKey(t, victim, "key")
		requireOnlyVotes(t, cluster, victim)
	})
	harness.RunParallel(t, "a single member raises the alarm", func(t *testing.T) {
		cluster := harness.StartCluster(t, harness.Options{}, "")
		id := harness.MemberID(t, cluster.Members[0])
		readDamagedRecord(t, cluster.Members[0])
		alarmed(t, cluster, id)
	})
}

func TestStartupUnrepairableStoreRejoins(t *testing.T) {
	t.Parallel()
	for name, damage := range map[string]func(*testing.T, *harness.Server){
		"read": readDamagedRecord,
		"scrub": func(t *testing.T, s *harness.Server) {
			s.Kill()
			s.AddArgs(fastScrubFlag)
			s.Restart(t)
			harness.StoreKey(t, harness.NewClient(t, s), "key", s)
			harness.DamageKey(t, s, "key")
		},
		"startup": func(t *testing.T, s *harness.Server) {
			harness.StoreKey(t, harness.NewClient(t, s), "key", s)
			harness.DamageStopped(t, s, "key")
			harness.LaunchMembers(t, s)
		},
	} {
		harness.RunParallel(t, name, func(t *testing.T) {
			withEachWALDir(t, []string{noRepairFlag, harness.AutoRejoinFlag}, func(t *testing.T, cluster *harness.Cluster) {
				victim := harness.Follower(t, cluster)
				id := harness.MemberID(t, victim)
				damage(t, victim)
				requireWritesContinue(t, cluster.Others(victim)[0])
				harness.RequireNewID(t, cluster, victim, id, "continued")
				harness.RequireRepairedValue(t, harness.NewClient(t, victim), "key")
				harness.RequireDataInLost(t, victim)
			})
		})
	}
}

// damageRunningWAL flips a bit in a synced record that other records follow.
func damageRunningWAL(t *testing.T, s *harness.Server) {
	t.Helper()
	harness.StoreKey(t, harness.NewClient(t, s), "key", s)
	harness.FlipText(t, harness.FirstSegmentOf(s), harness.RepairValue("key"))
}

func TestStartupScrubbedWALDamage(t *testing.T) {
	t.Parallel()
	harness.RunParallel(t, "rejoins", func(t *testing.T) {
		withEachWALDir(t, []string{fastScrubFlag, harness.AutoRejoinFlag}, func(t *testing.T, cluster *harness.Cluster) {
			victim := harness.Follower(t, cluster)
			id := harness.MemberID(t, victim)
			damageRunningWAL(t, victim)
			harness.RequireNewID(t, cluster, victim, id, "key")
			harness.RequireDataInLost(t, victim)
		})
	})
	harness.RunParallel(t, "exits", func(t *testing.T) {
		withEachWALDir(t, []string{fastScrubFlag}, func(t *testing.T, cluster *harness.Cluster) {
			victim := harness.Follower(t, cluster)
			damageRunningWAL(t, victim)
			requireExitStatus1(t, victim)
			harness.PutOnce(t, cluster.Others(victim)[0], "after")
		})
	})
	for _, rejoins := range []bool{false, true} {
		flag := fmt.Sprint(harness.AutoRejoinFlag, "=", rejoins)
		harness.RunParallel(t, "runs while the quorum needs it "+flag, func(t *testing.T) {
			cluster := clusterWithKey(t, false, fastScrubFlag, flag)
			leads := harness.Leader(t, cluster)
			victim, down := cluster.Others(leads)[0], cluster.Others(leads)[1]
			id := harness.MemberID(t, victim)
			down.Kill()
			damageRunningWAL(t, victim)
			harness.AwaitMetric(t, victim, `chorad_scrub_findings_total{part="wal"}`, 1)
			requireWritesContinue(t, leads)
			harness.RequireMember(t, leads, id, true)

			down.Restart(t)
			if rejoins {
				harness.RequireNewID(t, cluster, victim, id, "continued")
			} else {
				requireExitStatus1(t, victim)
			}
		})
	}
}

func TestStartupDisarmsAlarmAfterCrash(t *testing.T) {
	t.Parallel()
	cluster := clusterWithKey(t, false)
	victim := harness.Follower(t, cluster)
	client := harness.NewClient(t, cluster.Others(victim)[0])
	harness.StoreKey(t, client, "key", victim)
	id := harness.MemberID(t, victim)
	harness.DamageStopped(t, victim, "key")
	harness.MustCall(t)(pb.NewMaintenanceClient(client.ActiveConnection()).Alarm(harness.Context(t), &pb.AlarmRequest{
		Action: pb.AlarmRequest_ACTIVATE, MemberID: id, Alarm: pb.AlarmType_CORRUPT}))

	harness.LaunchMembers(t, victim)
	// harness.Eventually polls too slowly to kill the member before it disarms the alarm.
	for until := time.Now().Add(harness.Patience()); !strings.Contains(victim.Log(), "repaired the store"); {
		if time.Now().After(until) {
			t.Fatalf("no repair\n%s", victim.LogTail(10))
		}
		time.Sleep(100 * time.Microsecond)
	}
	victim.Kill()
	harness.LaunchMembers(t, victim)
	harness.AwaitCondition(t, victim, "the alarm is disarmed", func() bool {
		list, err := client.AlarmList(harness.Context(t))
		return err == nil && len(list.Alarms) == 0
	})
	harness.PutOnce(t, victim, "after")
}

func TestStartupKeepsDamagedCopyAfterCrash(t *testing.T) {
	t.Parallel()
	cluster := clusterWithKey(t, false, slices.Concat(fastElections, harness.ShortLog.Args)...)
	victim := harness.Follower(t, cluster)
	harness.DamageAfterSnapshot(t, victim)
	harness.CrashBetweenRenames(t, victim)

	cluster.Kill()
	harness.LaunchMembers(t, victim)
	requireExitStatus1(t, victim)

	harness.LaunchMembers(t, cluster.Others(victim)...)
	harness.PutOnce(t, cluster.Others(victim)[0], "sources are back")
	harness.LaunchMembers(t, victim)
	harness.AwaitLogs(t, "repaired the store", victim)
	harness.RequireVoters(t, cluster, "sources are back")
	harness.RequireDamagedCopy(t, victim)
}
