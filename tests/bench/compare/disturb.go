package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"time"
)

type action func(context.Context, *bench, *server, *conn) error

// A disturbance is something big that a server does beside its small requests.
type disturbance struct {
	name    string
	title   string
	puts    int    // a second, where its quiet times aren't like the others'
	prepare action // what has to be there before, and isn't measured
	run     action
}

func disturbances() []disturbance {
	return []disturbance{
		{name: "nothing", title: "no other load",
			run: standBy},
		{name: "neighbour", title: "another process reads the store file", run: readFile},
		{name: "snapshot", title: "a client takes a snapshot",
			run: repeated(takeSnapshot)},
		{name: "range", title: "one Range over all keys",
			run: repeated(readWhole(pathRange))},
		{name: "pages", title: "a list of all keys in pages of 1,000",
			run: repeated(readPages)},
		{name: "range-stream", title: "a RangeStream over all keys",
			run: repeated(readWhole(pathRangeStream))},
		{name: "watchers", title: "50,000 watchers connect",
			run: repeated(manyWatchers)},
		{name: "auto-compact", title: "a compaction of one minute of " +
			"writes at 2,000 puts/s", puts: 2000, prepare: rewriteMinute,
			run: compactAll},
		{name: "compact", title: "a physical compaction of 1 M revisions",
			prepare: rewriteTwice, run: compactAll},
		{name: "defrag", title: "a defragmentation", run: defrag},
		{name: "txn", title: "a transaction that reads all keys",
			run: repeated(readByTxn)},
		// The last one: etcd takes 100 s to revoke them all.
		{name: "leases", title: "100,000 leases with a key each expire in one " +
			"second", prepare: grantLeases, run: standBy},
	}
}

// elsewhere runs it in a process that gets only what others leave of the
// processors, as if on another machine: else the latencies beside it would be
// those of this program, which has half a gigabyte to take in.
func (d disturbance) elsewhere(ctx context.Context, s *server) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	args := append([]string{"--idle", "0", self, "-disturb", d.name, "-at",
		s.addr}, os.Args[1:]...)
	cmd := exec.CommandContext(ctx, "chrt", args...)
	cmd.Dir = s.dir
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

// disturbAt is that process.
func (b *bench) disturbAt(name, addr string) error {
	for _, d := range disturbances() {
		if d.name == name {
			return d.run.at(context.Background(), b, &server{addr: addr})
		}
	}
	for _, v := range overloads(b.overload) {
		if v.name == name {
			return v.loadAt(addr)
		}
	}
	return fmt.Errorf("no disturbance is called %q", name)
}

// at runs it on a connection of its own.
func (a action) at(ctx context.Context, b *bench, s *server) error {
	c, err := dial(s.addr)
	if err != nil {
		return err
	}
	defer c.close()
	return a(ctx, b, s, c)
}

// repeated goes on until there are enough latencies for a p99.
func repeated(a action) action {
	return func(ctx context.Context, b *bench, s *server, c *conn) (err error) {
		for began := time.Now(); err == nil && time.Since(began) < 2*b.tailFor; {
			err = a(ctx, b, s, c)
		}
		return err
	}
}

func standBy(_ context.Context, b *bench, _ *server, _ *conn) error {
	time.Sleep(b.tailFor)
	return nil
}

// readFile shows what the machine makes of it when all pages are looked at, some
// 100,000 a second, and the server has no part in that.
func readFile(_ context.Context, b *bench, _ *server, _ *conn) error {
	path, size := largestFile(".")
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	mapped, err := syscall.Mmap(int(f.Fd()), 0, size, syscall.PROT_READ, syscall.MAP_SHARED)
	if err != nil {
		return err
	}
	for began := time.Now(); time.Since(began) < b.tailFor; pause(time.Millisecond) {
		for range 200 {
			crc32.ChecksumIEEE(mapped[rand.IntN(size-tailValue):][:tailValue])
		}
	}
	return nil
}

func largestFile(dir string) (path string, size int) {
	_ = filepath.Walk(dir, func(at string, info os.FileInfo, err error) error {
		if err == nil && int(info.Size()) > size {
			path, size = at, int(info.Size())
		}
		return nil
	})
	return path, size
}

func takeSnapshot(ctx context.Context, _ *bench, _ *server, c *conn) error {
	_, err := c.swallow(ctx, pathSnapshot, nil)
	return err
}

// fromKey is a range of all keys from this one on.
func fromKey(first []byte, limit int) []byte {
	b := appendBytes(appendBytes(nil, 1, first), 2, []byte{0})
	if limit > 0 {
		b = appendNumber(b, 3, uint64(limit))
	}
	return b
}

func readWhole(path string) action {
	return func(ctx context.Context, b *bench, s *server, c *conn) error {
		size, err := c.swallow(ctx, path, fromKey([]byte{0}, 0))
		if err == nil && size < int64(b.tailKeys)*valueSize {
			err = fmt.Errorf("%d bytes came only", size)
		}
		return err
	}
}

// readPages needn't look at a page to know where the next begins: keys are
// spread evenly.
func readPages(ctx context.Context, b *bench, s *server, c *conn) error {
	pages := uint64(b.tailKeys / tailPage)
	for i := range pages {
		first := binary.BigEndian.AppendUint64(nil, math.MaxUint64/pages*i)
		if _, err := c.swallow(ctx, pathRange, fromKey(first, tailPage)); err != nil {
			return err
		}
	}
	return nil
}

// readByTxn asks for 1/64 of the keys by each of the 64 ranges of one call.
func readByTxn(ctx context.Context, b *bench, s *server, c *conn) error {
	var body []byte
	for i := range 64 {
		r := appendBytes(nil, 1, []byte{byte(i * 4)})
		if i < 63 {
			r = appendBytes(r, 2, []byte{byte(i*4 + 4)})
		} else {
			r = appendBytes(r, 2, []byte{0})
		}
		body = appendBytes(body, 2, appendBytes(nil, 1, r))
	}
	_, err := c.swallow(ctx, pathTxn, body)
	return err
}

func manyWatchers(ctx context.Context, b *bench, s *server, _ *conn) error {
	f, err := openFans(s.addr, watchStreams)
	if err != nil {
		return err
	}
	err = f.add(ctx, []byte("quiet"), 50000)
	closeAll(f.conns)
	// Their end is part of it.
	time.Sleep(time.Second)
	return err
}

// all makes n calls, some at a time.
func (c *conn) all(ctx context.Context, path string, n int,
	body func(int) []byte) error {
	const depth = 256
	var left sync.WaitGroup
	var mu sync.Mutex
	var failure error
	room := make(chan struct{}, depth)
	for i := range n {
		if ctx.Err() != nil {
			break
		}
		select {
		case room <- struct{}{}:
		default:
			c.flush()
			room <- struct{}{}
		}
		left.Add(1)
		c.submit(&call{path: path, onEnd: func(_ *call, err error) {
			if err != nil {
				mu.Lock()
				failure = err
				mu.Unlock()
			}
			<-room
			left.Done()
		}}, body(i), true)
	}
	c.flush()
	left.Wait()
	if failure == nil {
		failure = ctx.Err()
	}
	return failure
}

// grantLeases has all of them end within one second, at the beginning of what
// is measured next.
func grantLeases(ctx context.Context, b *bench, s *server, c *conn) error {
	// Enough for the slower of the two to grant them and put their keys.
	granted := time.Now().Add(time.Duration(b.tailLeases) * 150 *
		time.Microsecond)
	end := granted.Add(warmUp + b.tailFor)
	err := c.all(ctx, pathLeaseGrant, b.tailLeases, func(i int) []byte {
		ttl := max(1, math.Ceil(time.Until(end).Seconds()))
		return appendNumber(appendNumber(nil, 1, uint64(ttl)), 2, uint64(i+1))
	})
	if err != nil {
		return err
	}
	err = c.all(ctx, pathPut, b.tailLeases, func(i int) []byte {
		return appendNumber(putRequest(nil, fmt.Appendf(nil, "lease/%d", i),
			[]byte("alive")), 3, uint64(i+1))
	})
	if late := time.Since(granted); err == nil && late > 0 {
		return fmt.Errorf("the leases were ready %v too late", late)
	}
	time.Sleep(time.Until(granted))
	return err
}

// rewrite makes n revisions old ones.
func rewrite(ctx context.Context, b *bench, s *server, n int) error {
	_, err := dbSizes{b.tailKeys, tailValue}.put(ctx, b, s, n)
	if err != nil {
		return err
	}
	return s.calm(ctx)
}

func rewriteMinute(ctx context.Context, b *bench, s *server, _ *conn) error {
	return rewrite(ctx, b, s, 60*2000)
}

func rewriteTwice(ctx context.Context, b *bench, s *server, _ *conn) error {
	return rewrite(ctx, b, s, 2*b.tailKeys)
}

// compactAll compacts all that is old, and waits until its records are gone.
func compactAll(ctx context.Context, _ *bench, _ *server, c *conn) error {
	reply, err := c.unary(ctx, pathRange, rangeRequest([]byte("none"), false))
	if err != nil {
		return err
	}
	revision, err := headerRevision(reply)
	if err != nil {
		return err
	}
	_, err = c.unary(ctx, pathCompact,
		appendNumber(appendNumber(nil, 1, revision), 2, 1))
	return err
}
