package main

// Measures how long a member on a cloud volume takes to catch up, and to be restored.

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"
)

const (
	recoveryLimit = 20 * time.Minute // of one program at one size

	// A leader sends a snapshot to a member that lacks this many entries.
	entriesForSnapshot = 12000
	// A member that catches up by the Raft log lacks one part in so many of the data. chorad
	// keeps at most 256 MiB of entries for a member that is down.
	logShare = 10
)

// A recovery is one run of one program at one size. Its steps share the loaded data.
type recovery struct {
	*bench
	name   string
	keys   int
	member *server // on the volume
	out    samples
}

func (r recovery) measure(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, recoveryLimit)
	defer cancel()
	if err := r.catchUp(ctx, "snapshot", r.loadAll); err != nil {
		return fmt.Errorf("catch-up by snapshot: %w", err)
	}
	file := filepath.Join(r.dir, "snapshot.db")
	defer os.Remove(file)
	saved, err := r.save(ctx, file)
	if err != nil {
		return err
	}
	if err := r.catchUp(ctx, "log", func(ctx context.Context, leader *server) error {
		return putPages(ctx, leader, max(1, r.keys/logShare))
	}); err != nil {
		return fmt.Errorf("catch-up by the Raft log: %w", err)
	}
	if err := r.restore(ctx, file, saved); err != nil {
		return fmt.Errorf("restore: %w", err)
	}
	return nil
}

// putPages puts random values of one page to the first n keys. Its transactions fit HTTP/2's
// initial window, and 200 MB are fewer than the 5,000 entries that a leader keeps.
func putPages(ctx context.Context, s *server, n int) error {
	const each = 16
	_, err := flood(ctx, s.addr, (n+each-1)/each, 2, pathTxn, func(i int) (body []byte) {
		v := make([]byte, repairValueSize)
		for k := i * each; k < min(n, (i+1)*each); k++ {
			_, _ = rand.Read(v)
			body = appendBytes(body, 2, appendBytes(nil, 2, putRequest(nil, key(k), v)))
		}
		return body
	})
	return err
}

// loadAll ends with deletes of a missing key, which add Raft entries but no data.
func (r recovery) loadAll(ctx context.Context, leader *server) error {
	if err := putPages(ctx, leader, r.keys); err != nil {
		return err
	}
	_, err := flood(ctx, leader.addr, entriesForSnapshot, 64, pathDeleteRange, func(int) []byte {
		return appendBytes(nil, 1, []byte("missing"))
	})
	return err
}

func (r recovery) record(step string, took time.Duration, memoryMB float64) {
	r.out[r.name+"-"+step] = sample{value: took.Seconds()}
	r.out[r.name+"-"+step+"-memory"] = sample{value: memoryMB}
}

// catchUp stops the member, writes, and starts it again. `step` is "snapshot" or "log".
func (r recovery) catchUp(ctx context.Context, step string, write func(context.Context, *server) error) error {
	m := r.member
	if err := errors.Join(calmAll(ctx, m.members()), m.cmd.Process.Signal(syscall.SIGTERM)); err != nil {
		return err
	}
	select {
	case <-m.exited:
	case <-ctx.Done():
		return ctx.Err()
	}
	running := *m.others[0]
	running.others = m.others[1:]
	leader, err := leaderOf(ctx, &running)
	if err == nil {
		err = write(ctx, leader)
	}
	if err = errors.Join(err, calmAll(ctx, m.others)); err != nil {
		return err
	}
	began := time.Now()
	if err := m.launch(); err != nil {
		return err
	}
	peak := peakMemory(m)
	err = m.ready(ctx, began.Add(recoveryLimit))
	took, memory := time.Since(began), peak()
	if err != nil {
		return fmt.Errorf("%w\n%s", err, m.logTail())
	}
	want, err := contentsOf(ctx, leader)
	if err == nil {
		err = errors.Join(want.checkAt(ctx, m), checkSnapshotUse(ctx, m, step == "snapshot"))
	}
	if err == nil {
		r.record(step, took, memory)
	}
	return err
}

// save takes a snapshot from a member on the machine's disk.
func (r recovery) save(ctx context.Context, file string) (contents, error) {
	from := r.member.others[0]
	if _, err := run(ctx, r.tool("etcdctl"), "--endpoints", from.addr, "snapshot", "save", file); err != nil {
		return contents{}, err
	}
	info, err := os.Stat(file)
	if err != nil {
		return contents{}, err
	}
	r.out[r.name+"-file"] = sample{value: float64(info.Size()) / 1e6}
	return contentsOf(ctx, from)
}

// restore replaces the cluster by one member on the volume.
func (r recovery) restore(ctx context.Context, file string, want contents) error {
	for _, old := range r.member.members() {
		old.kill()
		if err := os.RemoveAll(filepath.Join(old.dir, "data")); err != nil {
			return err
		}
	}
	m := *r.member
	m.others = nil
	program := m.binary
	if m.program == "etcd" {
		program = r.tool("etcdutl")
	}
	var output bytes.Buffer
	cmd := exec.CommandContext(ctx, program, "snapshot", "restore", file, "--data-dir", filepath.Join(m.dir, "data"),
		"--name", m.name, "--initial-cluster", m.name+"="+m.peer, "--initial-advertise-peer-urls", m.peer)
	cmd.Stdout, cmd.Stderr, cmd.Env = &output, &output, withoutEtcd(os.Environ())
	syscall.Sync()
	began := time.Now()
	if err := cmd.Start(); err != nil {
		return err
	}
	peak := peakMemory(&server{cmd: cmd})
	// etcdutl syncs its files, but not all directories that it creates.
	err := errors.Join(cmd.Wait(), syncFileSystem(m.dir))
	took, memory := time.Since(began), peak()
	if err != nil {
		return fmt.Errorf("%s: %w\n%s", filepath.Base(program), err, output.Bytes())
	}
	if err := m.launch(); err != nil {
		return err
	}
	defer m.kill()
	if err := m.ready(ctx, time.Now().Add(recoveryLimit)); err != nil {
		return fmt.Errorf("%w\n%s", err, m.logTail())
	}
	if err := want.checkAt(ctx, &m); err != nil {
		return err
	}
	r.record("restore", took, memory)
	return nil
}
