package api

// Damage in one member's store or WAL loses no write and does not stop the others.

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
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
	mustCall(t)(file, err)
	defer file.Close()
	mustCall(t)(file.WriteAt(make([]byte, length), int64(offset)))
}

// Only `sound` and `damaged` have the keys. A repair from `stale` must not let `damaged`
// vote with the part of its WAL that precedes the hole.
func TestStartupRepairDoesNotHideWALHole(t *testing.T) {
	t.Parallel()
	withEachWALDir(t, nil, func(t *testing.T, cluster *harness.Cluster) {
		const keys, block = 200, 4096
		sound := leader(t, cluster)
		damaged, stale := cluster.Others(sound)[0], cluster.Others(sound)[1]
		stale.Kill()
		client := httpClient(t, sound)
		for i := range keys {
			mustCall(t)(client.Put(timeout(t), fmt.Sprintf("key/%03d", i), strings.Repeat("x", 1000)))
		}
		cluster.Kill()
		segment, err := os.ReadFile(firstSegmentOf(damaged))
		mustCall(t)(segment, err)
		zeroBytes(t, firstSegmentOf(damaged), bytes.Index(segment, []byte("key/010"))/block*block, block)
		zeroBytes(t, storeFileOf(damaged), 0, 2*block)

		launchMembers(t, damaged, stale)
		awaitCondition(t, damaged, "it exits or is ready", func() bool {
			return !damaged.Alive() || passesProbe(damaged, "/readyz")
		})
		if passesProbe(damaged, "/readyz") {
			t.Fatal("two members that lack acknowledged writes have formed a quorum")
		}
		requireExitStatus1(t, damaged)
		sound.Restart(t)
		requireKey(t, stale, "before")
		got, err := httpClient(t, stale).Get(timeout(t), "key/", clientv3.WithPrefix(), clientv3.WithCountOnly())
		if err != nil || got.Count != keys {
			t.Fatalf("want %d keys: %v, %v", keys, got, err)
		}
	})
}

// The WAL alone cannot show that it has lost its tail, but a store with a damaged record can.
func TestStartupRepairDoesNotHideLostWALTail(t *testing.T) {
	t.Parallel()
	for _, pending := range []bool{false, true} {
		runParallel(t, fmt.Sprint("pending repair: ", pending), func(t *testing.T) {
			cluster := harness.StartCluster(t, harness.Options{}, three...)
			s := follower(t, cluster)
			storeKey(t, httpClient(t, s), "key", s)
			damageStopped(t, s, "key")
			if pending {
				harness.Must(t, os.WriteFile(filepath.Join(s.DataDir, "member/repair/pending"), nil, 0o600))
			}
			segment := succeeds(os.ReadFile(firstSegmentOf(s)))
			at := bytes.Index(segment, []byte(repairValue("key")))
			harness.Must(t, os.Truncate(firstSegmentOf(s), int64(at)))

			launchMembers(t, s)
			requireExitStatus1(t, s)
			awaitLogs(t, "has lost entries that the store", s)
		})
	}
}

// Without its term, the store's last entry seems to contradict the WAL.
func TestStartupRepairsStoreWithDamagedTermKey(t *testing.T) {
	t.Parallel()
	cluster := harness.StartCluster(t, harness.Options{}, three...)
	s := follower(t, cluster)
	storeKey(t, httpClient(t, s), "key", s)
	s.Kill()
	data := succeeds(os.ReadFile(storeFileOf(s)))
	harness.Must(t, os.WriteFile(storeFileOf(s), bytes.ReplaceAll(data, []byte("term\x00"), []byte("tern\x00")), 0o600))
	launchMembers(t, s)
	awaitLogs(t, "repaired the store", s)
}

// readDamagedRecord damages a record of a running member and lets the member find it.
func readDamagedRecord(t *testing.T, s *harness.Server) {
	t.Helper()
	storeKey(t, httpClient(t, s), "key", s)
	damageKey(t, s, "key")
	if readCode(t, s, "key") == codes.OK {
		t.Fatal("the read of a damaged record succeeds")
	}
}

// requireOnlyVotes checks that a damaged member serves no clients but counts for the quorum.
func requireOnlyVotes(t *testing.T, cluster *harness.Cluster, victim *harness.Server) {
	t.Helper()
	others := cluster.Others(victim)
	awaitCondition(t, victim, "it fails /readyz", func() bool { return !passesProbe(victim, "/readyz") })
	requireWritesContinue(t, others[0])
	awaitCondition(t, victim, "it refuses to read a sound record", func() bool {
		return readCode(t, victim, "before") == codes.Unavailable
	})
	if passesProbe(victim, "/readyz") || !victim.Alive() {
		t.Fatalf("the member is ready or has exited\n%s", victim.LogTail(10))
	}
	others[1].Kill()
	putOnce(t, others[0], "with the damaged member's vote")
}

func TestStartupUnrepairableStoreStaysLocal(t *testing.T) {
	t.Parallel()
	for name, choose := range map[string]func(*testing.T, *harness.Cluster) *harness.Server{
		"leader": leader, "follower": follower} {
		runParallel(t, name, func(t *testing.T) {
			cluster := clusterWithKey(t, false, noRepairFlag)
			victim := choose(t, cluster)
			readDamagedRecord(t, victim)
			requireOnlyVotes(t, cluster, victim)
		})
	}
	runParallel(t, "scrub on a full disk", func(t *testing.T) {
		disk := smallDisk(t, 256)
		cluster := harness.NewCluster(t, harness.Options{
			Args: slices.Concat(fastElections, []string{fastScrubFlag})}, three...)
		victim := cluster.Members[2]
		victim.DataDir = filepath.Join(disk, "data")
		runWithKey(t, cluster, false)
		storeKey(t, httpClient(t, victim), "key", victim)
		var space syscall.Statfs_t
		harness.Must(t, syscall.Statfs(disk, &space))
		mustRun(t, "fallocate", "-l", fmt.Sprint(int64(space.Bavail)*space.Bsize-8<<20),
			filepath.Join(disk, "ballast"))
		damageKey(t, victim, "key")
		requireOnlyVotes(t, cluster, victim)
	})
	runParallel(t, "a single member raises the alarm", func(t *testing.T) {
		cluster := harness.StartCluster(t, harness.Options{}, "")
		id := memberID(t, cluster.Members[0])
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
			storeKey(t, httpClient(t, s), "key", s)
			damageKey(t, s, "key")
		},
		"startup": func(t *testing.T, s *harness.Server) {
			storeKey(t, httpClient(t, s), "key", s)
			damageStopped(t, s, "key")
			launchMembers(t, s)
		},
	} {
		runParallel(t, name, func(t *testing.T) {
			withEachWALDir(t, []string{noRepairFlag, autoRejoin}, func(t *testing.T, cluster *harness.Cluster) {
				victim := follower(t, cluster)
				id := memberID(t, victim)
				damage(t, victim)
				requireWritesContinue(t, cluster.Others(victim)[0])
				requireNewID(t, cluster, victim, id, "continued")
				requireRepairedValue(t, httpClient(t, victim), "key")
				requireDataInLost(t, victim)
			})
		})
	}
}

// damageRunningWAL flips a bit in a synced record that other records follow.
func damageRunningWAL(t *testing.T, s *harness.Server) {
	t.Helper()
	storeKey(t, httpClient(t, s), "key", s)
	flipText(t, firstSegmentOf(s), repairValue("key"))
}

func TestStartupScrubbedWALDamage(t *testing.T) {
	t.Parallel()
	runParallel(t, "rejoins", func(t *testing.T) {
		withEachWALDir(t, []string{fastScrubFlag, autoRejoin}, func(t *testing.T, cluster *harness.Cluster) {
			victim := follower(t, cluster)
			id := memberID(t, victim)
			damageRunningWAL(t, victim)
			requireNewID(t, cluster, victim, id, "key")
			requireDataInLost(t, victim)
		})
	})
	runParallel(t, "exits", func(t *testing.T) {
		withEachWALDir(t, []string{fastScrubFlag}, func(t *testing.T, cluster *harness.Cluster) {
			victim := follower(t, cluster)
			damageRunningWAL(t, victim)
			requireExitStatus1(t, victim)
			putOnce(t, cluster.Others(victim)[0], "after")
		})
	})
	for _, rejoins := range []bool{false, true} {
		flag := fmt.Sprint(autoRejoin, "=", rejoins)
		runParallel(t, "runs while the quorum needs it "+flag, func(t *testing.T) {
			cluster := clusterWithKey(t, false, fastScrubFlag, flag)
			leads := leader(t, cluster)
			victim, down := cluster.Others(leads)[0], cluster.Others(leads)[1]
			id := memberID(t, victim)
			down.Kill()
			damageRunningWAL(t, victim)
			awaitRepairMetric(t, victim, `chorad_scrub_findings_total{part="wal"}`, 1)
			requireWritesContinue(t, leads)
			requireMember(t, leads, id, true)

			down.Restart(t)
			if rejoins {
				requireNewID(t, cluster, victim, id, "continued")
			} else {
				requireExitStatus1(t, victim)
			}
		})
	}
}

func TestStartupDisarmsAlarmAfterCrash(t *testing.T) {
	t.Parallel()
	cluster := clusterWithKey(t, false)
	victim := follower(t, cluster)
	client := httpClient(t, cluster.Others(victim)[0])
	storeKey(t, client, "key", victim)
	id := memberID(t, victim)
	damageStopped(t, victim, "key")
	mustCall(t)(pb.NewMaintenanceClient(client.ActiveConnection()).Alarm(timeout(t), &pb.AlarmRequest{
		Action: pb.AlarmRequest_ACTIVATE, MemberID: id, Alarm: pb.AlarmType_CORRUPT}))

	launchMembers(t, victim)
	// harness.Eventually polls too slowly to kill the member before it disarms the alarm.
	for until := time.Now().Add(harness.Patience()); !strings.Contains(victim.Log(), "repaired the store"); {
		if time.Now().After(until) {
			t.Fatalf("no repair\n%s", victim.LogTail(10))
		}
		time.Sleep(100 * time.Microsecond)
	}
	victim.Kill()
	launchMembers(t, victim)
	awaitCondition(t, victim, "the alarm is disarmed", func() bool {
		list, err := client.AlarmList(timeout(t))
		return err == nil && len(list.Alarms) == 0
	})
	putOnce(t, victim, "after")
}

// damageAfterSnapshot stops a member and damages a record that its WAL cannot replace.
// The cluster must run with shortLog.
func damageAfterSnapshot(t *testing.T, s *harness.Server) {
	t.Helper()
	client := httpClient(t, s)
	storeKey(t, client, "key", s)
	for i := range 120 {
		mustCall(t)(client.Put(timeout(t), "filler", fmt.Sprint(i)))
	}
	awaitLogs(t, "saved snapshot", s)
	storeKey(t, client, "after", s)
	damageStopped(t, s, "key")
}

// crashBetweenRenames interrupts the repair of a stopped member with a damaged store.
func crashBetweenRenames(t *testing.T, s *harness.Server) {
	t.Helper()
	crashAtRename(t, s, "member/kv", "FAULTIO_ARM="+filepath.Join(s.DataDir, "member/kv.damaged"))
	if pathExists(filepath.Join(s.DataDir, "member/kv")) {
		t.Fatal("the crash came before the first rename")
	}
	requireDamagedCopy(t, s)
}

func requireDamagedCopy(t *testing.T, s *harness.Server) {
	t.Helper()
	kept, err := os.ReadFile(filepath.Join(s.DataDir, "member/kv.damaged/data.mdb"))
	if !bytes.Contains(kept, []byte("r"+repairValue("key")[1:])) {
		t.Fatalf("member/kv.damaged lacks the damaged record (read error: %v)", err)
	}
}

func TestStartupKeepsDamagedCopyAfterCrash(t *testing.T) {
	t.Parallel()
	cluster := clusterWithKey(t, false, slices.Concat(fastElections, shortLog.Args)...)
	victim := follower(t, cluster)
	damageAfterSnapshot(t, victim)
	crashBetweenRenames(t, victim)

	cluster.Kill()
	launchMembers(t, victim)
	requireExitStatus1(t, victim)

	launchMembers(t, cluster.Others(victim)...)
	putOnce(t, cluster.Others(victim)[0], "sources are back")
	launchMembers(t, victim)
	awaitLogs(t, "repaired the store", victim)
	requireVoters(t, cluster, "sources are back")
	requireDamagedCopy(t, victim)
}
