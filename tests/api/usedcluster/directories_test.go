package usedcluster

// The steps that work on data directories: restores, backups, exports, and undoing an import.

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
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
		l.command(toolPath(l.t, tool.restorer), "snapshot", "restore", snapshot, "--name", h.Name,
			"--data-dir", h.DataDir, "--initial-advertise-peer-urls", h.PeerURL,
			"--initial-cluster", l.initialCluster(), "--initial-cluster-token", token)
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
	paths  map[*host]string
	setups map[*host]setup
	record record
}

// backUpAndTry keeps the copies sparse, because most of a WAL file is preallocated.
func (l *lab) backUpAndTry(savedNames []string, method backupMethod, triedNames []string, s setup) {
	saved := l.named(savedNames)
	l.stop(terminate, saved...)
	l.backup = backup{method, map[*host]string{}, map[*host]setup{}, l.record.clone()}
	for _, h := range saved {
		path := l.newPath("backup-" + h.Name)
		l.backup.paths[h], l.backup.setups[h] = path, h.setup
		if method == byCopy {
			l.command("cp", "-a", "--sparse=always", h.DataDir, path)
		} else {
			l.command("tar", "--sparse", "-C", h.DataDir, "-cf", path, ".")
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
	for h, path := range l.backup.paths {
		if l.backup.method == byCopy {
			l.command("cp", "-a", "--sparse=always", path+"/.", h.DataDir)
		} else {
			l.command("tar", "-C", h.DataDir, "-xf", path)
		}
		must(os.RemoveAll(path))
		h.setup = l.backup.setups[h]
	}
	if wholeCluster {
		l.record, l.token = l.backup.record, ""
	}
	l.start(all...)
}

func database(h *host) string { return filepath.Join(h.DataDir, "member/snap/db") }

func (l *lab) awaitFrozen(name string) {
	time.Sleep(50 * time.Second)
	l.await("db.frozen", func() error {
		_, err := os.Stat(database(l.host(name)) + ".frozen")
		return err
	})
}

func (l *lab) undoImport(name string, signal stopSignal, s setup) {
	h := l.host(name)
	l.stopUnderWrites(h, signal)
	if err := os.Rename(database(h)+".frozen", database(h)); !errors.Is(err, fs.ErrNotExist) {
		must(err)
	}
	h.setup = s
	l.start(h)
}

func (l *lab) export(name string, signal stopSignal, s setup) {
	h, to := l.host(name), l.newPath(name)
	l.stopUnderWrites(h, signal)
	l.command(harness.Chorad(l.t), "export", "--data-dir", h.DataDir, "--to", to)
	l.discard(h)
	h.DataDir, h.setup = to, s
	l.start(h)
}
