package usedcluster

// The steps that work on data directories: restores, backups, exports, and undoing an import.

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"chorad.tests/api/harness"
)

func (l *lab) command(name string, args ...string) {
	if result := harness.Run(l.t, name, args...); result.Code != 0 {
		fail("%s %v has exit status %d:\n%s%s", name, args, result.Code, result.Stdout, result.Stderr)
	}
}

func (l *lab) saveSnapshot(h *host) string {
	var image []byte
	l.await("a snapshot", func() error {
		call(l, h, h.kv().Range, &pb.RangeRequest{Key: []byte(guardKey)})
		ctx, cancel := l.context(harness.Patience())
		defer cancel()
		stream, err := h.maintenance().Snapshot(ctx, &pb.SnapshotRequest{})
		for image = nil; err == nil; {
			var part *pb.SnapshotResponse
			part, err = stream.Recv()
			image = append(image, part.GetBlob()...)
		}
		if err == io.EOF {
			return nil
		}
		return err
	})
	return harness.WriteFile(l.t, l.newPath("snapshot"), string(image), 0o600)
}

func (l *lab) restore(source string, names []string, tool *program, s setup) {
	snapshot, token := l.saveSnapshot(l.host(source)), l.unique("token")
	l.discard(l.members...)
	l.setFounders(names, token)
	for _, h := range l.members {
		l.command(toolPath(l.t, tool.restorer), append([]string{"snapshot", "restore", snapshot, "--name", h.Name,
			"--data-dir", h.DataDir, "--initial-advertise-peer-urls", h.PeerURL,
			"--initial-cluster", l.initialCluster(), "--initial-cluster-token", token}, h.walFlags()...)...)
		h.setup = s
	}
	l.start(l.members...)
	l.awaitVersion(s.minor)
}

type backupMethod string

const byCopy, byArchive backupMethod = "cp", "tar"

// backup describes the copies of data directories from before a trial of chorad.
type backup struct {
	method backupMethod
	paths  map[string]string // of the copy of each directory
	setups map[*host]setup
	record record
}

// backUpAndTry keeps the copies sparse, because most of a WAL file is preallocated.
func (l *lab) backUpAndTry(savedNames []string, method backupMethod, triedNames []string, s setup) {
	saved := l.named(savedNames)
	l.stop(terminate, saved...)
	l.backup = backup{method, map[string]string{}, map[*host]setup{}, l.record.clone()}
	for _, h := range saved {
		l.backup.setups[h] = h.setup
		for _, dir := range h.directories() {
			path := l.newPath("backup-" + filepath.Base(dir))
			l.backup.paths[dir] = path
			if method == byCopy {
				l.command("cp", "-a", "--sparse=always", dir, path)
			} else {
				l.command("tar", "--sparse", "-C", dir, "-cf", path, ".")
			}
		}
		if slices.Contains(triedNames, h.Name) {
			h.setup = s
		}
	}
	l.start(saved...)
}

// rollBack stops the other members too. A leader would remember the entries that a rolled-back
// member has acknowledged, and etcd panics when a heartbeat commits entries that it lacks.
func (l *lab) rollBack(signal stopSignal, wholeCluster bool) {
	all := l.running()
	l.stop(signal, all...)
	for dir, path := range l.backup.paths {
		if l.backup.method == byCopy {
			l.command("cp", "-a", "--sparse=always", path+"/.", dir)
		} else {
			l.command("tar", "-C", dir, "-xf", path)
		}
		must(os.RemoveAll(path))
	}
	for h, s := range l.backup.setups {
		h.setup = s
	}
	if wholeCluster {
		l.record, l.token = l.backup.record, ""
	}
	l.start(all...)
}

func database(h *host) string { return filepath.Join(h.DataDir, "member/snap/db") }

// awaitFrozen also accepts db.stale, which endTrial checks.
func (l *lab) awaitFrozen(name string) {
	isRenamed := func() bool {
		_, err := os.Stat(database(l.host(name)))
		return errors.Is(err, fs.ErrNotExist)
	}
	// That is due a minute after the startup.
	if !harness.Eventually(time.Minute+harness.Patience(), isRenamed) {
		fail("%v has not renamed etcd's database", l.host(name))
	}
}

// endTrial returns a member to etcd. The name of etcd's database must show whether etcd can start on it.
func (l *lab) endTrial(name string, o outage, s setup) {
	h := l.host(name)
	l.takeDown(h, o)
	if err := os.Rename(database(h)+".frozen", database(h)); !errors.Is(err, fs.ErrNotExist) {
		must(err)
	}
	if _, err := os.Stat(database(h)); err == nil {
		l.counts["trials that etcd continued"]++
		l.resume(h, s)
		return
	}
	if stale, _ := filepath.Glob(database(h) + ".stale*"); len(stale) == 0 {
		fail("%v has neither db, db.frozen nor db.stale", h)
	}
	// Only a snapshot ends a trial this early: the leader's, or for etcd 3.7 also the member's own.
	if !strings.Contains(h.Log()[h.switchedAt:], appliedSnapshot) && (s.program != etcd37 || h.setup.snapshotCount == 0) {
		fail("%v has renamed etcd's database to db.stale without a snapshot", h)
	}
	if s.program == etcd37 && (len(l.runningVoters()) < l.quorum() || l.rng.IntN(2) == 0) {
		l.counts["trials with db.stale that ended by an export"]++
		l.moveToExport(h, s)
		return
	}
	l.counts["trials with db.stale that ended by a replacement"]++
	l.replace(h, s)
}

func (l *lab) export(name string, o outage, s setup) {
	l.takeDown(l.host(name), o)
	l.moveToExport(l.host(name), s)
}

// moveToExport starts a stopped member on its export, which has its own WAL.
func (l *lab) moveToExport(h *host, s setup) {
	to := l.newPath(h.Name)
	l.command(harness.Chorad(l.t), append([]string{"export", "--data-dir", h.DataDir, "--to", to}, h.walFlags()...)...)
	l.discard(h)
	h.DataDir, h.walDir = to, ""
	l.resume(h, s)
}
