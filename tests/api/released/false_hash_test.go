package released

// A sound backup in which 1726597b has recorded a HashKV that its own replay does not compute.

import (
	"os"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"chorad.tests/api/harness"
)

const falseHashRelease = "1726597b"

// writeFalseHash compacts at a revision without a live key, after the backup has hashed it.
func writeFalseHash(t *testing.T, fixture, old string) {
	dir := harness.TempDir(t)
	a := harness.Archive(dir + "/backups")
	s := backupMember(t, old, dir, a, "--backup-base-interval", "90s")
	s.Restart(t)
	harness.AwaitUpload(t, s, harness.UploadCaughtUp)
	client := harness.NewClient(t, s)
	compact := func() {
		harness.Succeeds(client.Compact(harness.Context(t), harness.HeadRevision(t, client), clientv3.WithCompactPhysical()))
	}
	harness.PutOnce(t, s, "lock")
	compact()
	harness.Succeeds(client.Delete(harness.Context(t), "lock"))
	// The backup hashes the store after a sixth of the base interval, and does not report it.
	time.Sleep(20 * time.Second)
	compact()
	harness.PutOnce(t, s, "later")
	history := endHistory(t, s)
	harness.Must(t, os.RemoveAll(s.DataDir))
	harness.Run(t, old, "backup", "restore", "--backup-url", "file://"+string(a), "--data-dir", harness.TempDir(t)+"/data").
		Expect(t, 1, "but the cluster recorded")
	packBackup(t, fixture, dir, storedBackup{Histories: []storedHistory{history}})
}

func TestReleasedBackupWithFalseHash(t *testing.T) {
	t.Parallel()
	const fixture = falseHashRelease + "/backup-false-hash"
	if *writeReleaseFlag == falseHashRelease {
		writeFalseHash(t, fixture, harness.Released(t, falseHashRelease))
		return
	}
	dir := harness.TempDir(t)
	unpackFixture(t, fixture, dir)
	requireStoredBackup(t, dir)
}
