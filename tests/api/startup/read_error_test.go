package startup

import (
	"os"
	"path/filepath"
	"testing"

	"chorad.tests/api/harness"
)

// The WAL already has the removals of the others, and the plan no longer shows that.
func TestStartupRefusesInterruptedRecoveryWithDamagedPlan(t *testing.T) {
	t.Parallel()
	cluster := clusterWithHistory(t, false, harness.AutoRejoinFlag)
	s := cluster.Members[0]
	id := harness.MemberID(t, s)
	cluster.Kill()
	harness.ConfirmRecovery(t, s)
	harness.CrashAtRename(t, s, "member/recovery.done")
	zeroBytes(t, filepath.Join(s.DataDir, "member/recovery.pending"), 20, 4)
	harness.LaunchMembers(t, cluster.Others(s)...)
	harness.PutOnce(t, cluster.Others(s)[0], "after")

	withdrawRecovery(t, s)
	harness.LaunchMembers(t, s)
	harness.RequireStartupFailure(t, s, "interrupted recovery")
	harness.EmptyVolume(t, s)
	harness.LaunchMembers(t, s)
	harness.RequireNewID(t, cluster, s, id, "after")
}

// The store's copy of the identity is the only evidence against a foreign WAL.
func TestStartupFailsOnUnreadableStoreIdentity(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Options{})
	s.Kill()
	s.SetEnv("LD_PRELOAD="+harness.FaultLibrary(t), "FAULTIO_OP=open", "FAULTIO_NTH=1",
		"FAULTIO_ERRNO=EIO", "FAULTIO_MATCH=member/kv/identity")
	harness.LaunchMembers(t, s)
	harness.RequireStartupFailure(t, s, "member/kv/identity")
	s.SetEnv()
	s.Restart(t)
	harness.PutOnce(t, s, "after")
}

// The repair needs the damaged store to check the WAL, and an I/O error is no damage.
func TestStartupRepairFailsOnUnreadableStore(t *testing.T) {
	t.Parallel()
	s := harness.Follower(t, clusterWithHistory(t, false))
	s.Kill()
	harness.Must(t, os.WriteFile(filepath.Join(s.DataDir, "member/repair/pending"), nil, 0o600))
	s.SetEnv("LD_PRELOAD="+harness.FaultLibrary(t), "FAULTIO_OP=open", "FAULTIO_NTH=1",
		"FAULTIO_STICKY=1", "FAULTIO_ERRNO=EIO", "FAULTIO_MATCH=member/kv/data.mdb")
	harness.LaunchMembers(t, s)
	harness.RequireStartupFailure(t, s, "cannot repair the damaged store")
}

func TestStartupSkipsDirectoryThatCannotBeSynced(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Options{})
	s.Kill()
	repair := filepath.Join(s.DataDir, "member/repair")
	harness.Must(t, os.RemoveAll(repair))
	harness.Must(t, os.Symlink("unmounted", repair))
	s.Restart(t)
	harness.PutOnce(t, s, "after")
}
