package main

// Compares the repair of a damaged store with adding a fresh member to the same cluster.

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
)

const (
	pathMemberAdd    = "/etcdserverpb.Cluster/MemberAdd"
	pathMemberRemove = "/etcdserverpb.Cluster/MemberRemove"

	repairValueSize = 3900 // one page of the store
	repairLimit     = 2 * time.Minute
	repairKey       = "damaged"
	repairText      = "this value is going to be damaged"
)

func repairWork(keys int) work {
	return work{name: "repair", group: "repair", members: 3, asked: true, choradOnly: true,
		// The short log makes the fresh member receive a snapshot at every size.
		flags: []string{"--quota-backend-bytes=4294967296", "--snapshot-count=1000", "--snapshot-catchup-entries=100"},
		rows: []row{
			{name: "add-member", unit: "s", title: "three members: from the startup of a fresh " +
				"member until it serves a linearizable read"},
			{name: "repair", unit: "s", aims: []aim{{of: "value", atMost: 1.5, row: "add-member"}},
				title: "from the read of a damaged record until that member serves it again"},
		},
		run: func(ctx context.Context, b *bench, s *server) (samples, error) {
			return measureRepair(ctx, b, s, keys)
		}}
}

func measureRepair(ctx context.Context, b *bench, s *server, keys int) (samples, error) {
	leader, err := leaderOf(ctx, s)
	if err != nil {
		return nil, err
	}
	c, err := dial(leader.addr)
	if err != nil {
		return nil, err
	}
	defer c.close()
	// The padding gives the value pages of its own, so the file has one copy of it.
	padded := append([]byte(repairText), make([]byte, 5000)...)
	if _, err = c.unary(ctx, pathPut, putRequest(nil, []byte(repairKey), padded)); err != nil {
		return nil, err
	}
	if _, err = (dbSizes{keys, repairValueSize}).put(ctx, b, leader, keys); err != nil {
		return nil, err
	}
	size, err := dbSize(ctx, c)
	if err != nil {
		return nil, err
	}
	b.note(s.program, "repair", fmt.Sprintf("had %d keys in a store of %.0f MB", keys, size/1e6))
	repaired, err := timeRepair(ctx, leader.others[0])
	if err != nil {
		return nil, err
	}
	added, err := timeFreshMember(ctx, leader.others[0])
	return samples{"repair": {value: repaired.Seconds()}, "add-member": {value: added.Seconds()}}, err
}

func calmAll(ctx context.Context, members []*server) (err error) {
	for _, m := range members {
		err = errors.Join(err, m.calm(ctx))
	}
	syscall.Sync()
	return err
}

// untilAccepted repeats a call, each time on a new connection, until it succeeds.
func untilAccepted(ctx context.Context, addr, path string, body []byte) (reply []byte, err error) {
	ctx, cancel := context.WithTimeout(ctx, repairLimit)
	defer cancel()
	for ; ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
		var c *conn
		if c, err = dial(addr); err != nil {
			continue
		}
		reply, err = c.unary(ctx, path, body)
		if c.close(); err == nil {
			return reply, nil
		}
	}
	return nil, errors.Join(ctx.Err(), err)
}

func flipRepairText(path string) error {
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer file.Close()
	// The value was written first, so it is near the start.
	head := make([]byte, 64<<20)
	n, _ := file.ReadAt(head, 0)
	at := bytes.Index(head[:n], []byte(repairText))
	if at < 0 {
		return fmt.Errorf("%s does not contain the value to damage", path)
	}
	_, err = file.WriteAt([]byte{head[at] ^ 1}, int64(at))
	return err
}

func timeRepair(ctx context.Context, m *server) (time.Duration, error) {
	member := filepath.Join(m.dir, "data/member")
	if err := errors.Join(calmAll(ctx, m.members()), flipRepairText(filepath.Join(member, "kv/data.mdb"))); err != nil {
		return 0, err
	}
	began := time.Now()
	if _, err := untilAccepted(ctx, m.addr, pathRange, rangeRequest([]byte(repairKey), false)); err != nil {
		return 0, fmt.Errorf("%w\n%s", err, m.logTail())
	}
	took := time.Since(began)
	if _, err := os.Stat(filepath.Join(member, "kv.damaged")); err != nil {
		return 0, fmt.Errorf("the member served the key without a repair: %w", err)
	}
	return took, nil
}

func memberIDOf(ctx context.Context, m *server) (id uint64, err error) {
	reply, err := untilAccepted(ctx, m.addr, pathStatus, nil)
	if err != nil {
		return 0, err
	}
	err = fields(reply, func(n protowire.Number, _ uint64, header []byte) {
		if n == 1 {
			_ = fields(header, func(n protowire.Number, v uint64, _ []byte) {
				if n == 2 {
					id = v
				}
			})
		}
	})
	return id, err
}

// timeFreshMember replaces the member. The membership changes are not timed.
func timeFreshMember(ctx context.Context, m *server) (time.Duration, error) {
	id, err := memberIDOf(ctx, m)
	if err != nil {
		return 0, err
	}
	m.kill()
	if _, err = untilAccepted(ctx, m.others[0].addr, pathMemberRemove, appendNumber(nil, 1, id)); err != nil {
		return 0, err
	}
	if _, err = untilAccepted(ctx, m.others[0].addr, pathMemberAdd, appendBytes(nil, 1, []byte(m.peer))); err != nil {
		return 0, err
	}
	if err = errors.Join(os.RemoveAll(filepath.Join(m.dir, "data")), calmAll(ctx, m.others)); err != nil {
		return 0, err
	}
	m.more = append([]string{"--initial-cluster-state=existing"}, m.more...)
	began := time.Now()
	if err = m.launch(); err != nil {
		return 0, err
	}
	if _, err = untilAccepted(ctx, m.addr, pathRange, rangeRequest([]byte(repairKey), false)); err != nil {
		return 0, fmt.Errorf("%w\n%s", err, m.logTail())
	}
	return time.Since(began), nil
}
