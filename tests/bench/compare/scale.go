package main

import (
	"context"
	cryptorand "crypto/rand"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// scale is how both programs behave as the database grows.
type scale struct {
	dbSizes
	asked bool
	limit time.Duration // of each step
}

// scaleRate is how many puts and how many gets a second there are.
const scaleRate = 200

type dbSizes struct{ keys, value int }

// flags are this part's own.
func (z *scale) flags() {
	flag.BoolVar(&z.asked, "scale", false, "how both behave as they grow")
	flag.IntVar(&z.keys, "keys", 1e6, "with -scale: so many keys")
	flag.IntVar(&z.value, "value", 1024, "with -scale: bytes of a value")
	flag.DurationVar(&z.limit, "limit", 15*time.Minute,
		"with -scale: how long a step may take")
}

func (z *scale) work() work {
	return work{name: z.String(), once: true, rows: z.rows(),
		flags: []string{"--quota-backend-bytes", fmt.Sprint(2 * z.disk())},
		run: func(ctx context.Context, b *bench, s *server) (samples, error) {
			return z.run(ctx, b, s, z.limit)
		}}
}

func (z dbSizes) String() string {
	return strings.TrimSuffix(number(float64(z.keys)), ".00") +
		" keys with values of " + number(float64(z.value)) + " B"
}

// disk is what one server may take of it, with the second copy that a
// defragmentation makes, and its log.
func (z dbSizes) disk() int64 {
	return 2*int64(z.keys)*(int64(z.value)*3/2+150) + 2e9
}

// freeDisk returns the available bytes of the file system that holds dir.
func freeDisk(dir string) (int64, error) {
	var disk syscall.Statfs_t
	if err := syscall.Statfs(dir, &disk); err != nil {
		return 0, fmt.Errorf("%s: %w", dir, err)
	}
	return int64(disk.Bavail) * disk.Bsize, nil
}

// room says when there is too little of it for one server at a time.
func (z *scale) room(dir string) error {
	free, err := freeDisk(dir)
	if err != nil {
		return err
	}
	if z.asked && free < z.disk() {
		return fmt.Errorf("%s needs %.0f GB of disk and %s has %.0f GB "+
			"free: name another place with --dir, or fewer keys with "+
			"--keys", z, float64(z.disk())/1e9, dir, float64(free)/1e9)
	}
	return nil
}

func (z dbSizes) rows() []row {
	start := []aim{}
	if z.keys >= 1e7 && z.value >= 1024 {
		start = []aim{{of: "value", alone: 5}, {of: "value", atMost: 0.05}}
	}
	beside := "; p50 / p95 / p99 of puts meanwhile"
	return []row{
		{name: "load", title: "loading, in transactions", unit: "keys/s"},
		{name: "disk", title: "disk used", unit: "MB"},
		{name: "memory", title: "anonymous memory", unit: "MB",
			aims: []aim{{of: "value", atMost: 0.25}}},
		{name: "memory-key", title: "anonymous memory per key", unit: "B"},
		{name: "stop", title: "a clean stop", unit: "s"},
		{name: "start", title: "start from a cold disk until a linearizable " +
			"read succeeds", unit: "s", aims: start},
		{name: "start-cpu", title: "CPU time of that startup", unit: "s"},
		{name: "start-read", title: "read from disk during that startup", unit: "MB"},
		{name: "start-memory", title: "anonymous memory after that startup", unit: "MB"},
		{name: "put", title: fmt.Sprintf("%d puts a second", scaleRate)},
		{name: "get", title: "concurrent linearizable gets at the same rate"},
		{name: "page", title: "a page of 500 keys from the middle"},
		{name: "count", title: "the number of all keys"},
		{name: "snapshot", title: "streaming a snapshot" + beside,
			unit: "MB/s"},
		{name: "compact", title: "compacting all that is old, a tenth of " +
			"the keys" + beside, unit: "s"},
		{name: "defrag", title: "defragmenting" + beside, unit: "s"},
	}
}

// A scaleStep fills in the row that it is named by, and maybe others.
type scaleStep struct {
	name string
	run  func(context.Context, *bench, *server, samples) error
}

func (z dbSizes) steps() []scaleStep {
	return []scaleStep{
		{"load", z.load}, {"stop", stopCleanly}, {"start", startCold},
		{"put", z.steady}, {"page", again(fromKey([]byte{0x80}, 500), "page")},
		{"count", again(appendNumber(fromKey([]byte{0}, 0), 9, 1), "count")},
		{"snapshot", z.snapshot}, {"compact", z.compact},
		{"defrag", z.defrag},
	}
}

// run ends with the first step that takes longer than it may: what such a
// server would do next says little.
func (z dbSizes) run(ctx context.Context, b *bench, s *server,
	limit time.Duration) (samples, error) {
	out := samples{}
	for _, step := range z.steps() {
		b.say("%s: %s: %s", s.program, z, step.name)
		limited, cancel := context.WithTimeout(ctx, limit)
		quiet := b.reminder(s.program + ": still at " + step.name)
		err := step.run(limited, b, s, out)
		quiet()
		cancel()
		over := errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil
		if over {
			b.say("%s: %s takes more than %v", s.program, step.name, limit)
			out[step.name] = sample{value: limit.Seconds(), over: true}
			return out, nil
		}
		if err != nil {
			return out, fmt.Errorf("%s: %w", step.name, err)
		}
	}
	return out, nil
}

// reminder says every half minute that something goes on, until it is told to
// be quiet.
func (b *bench) reminder(text string) (quiet func()) {
	done := make(chan struct{})
	go func() {
		for tick := time.Tick(30 * time.Second); ; {
			select {
			case <-done:
				return
			case <-tick:
				b.say("%s", text)
			}
		}
	}()
	return func() { close(done) }
}

// ---- the steps ----

// put is a load of n puts, one key after the other, by transactions: etcd takes 128 operations in
// one, and our client sends what fits a frame.
func (z dbSizes) put(ctx context.Context, b *bench, s *server, n int) (float64,
	error) {
	each := max(1, min(128, 16<<10/(z.value+keySize+16)))
	calls := (n + each - 1) / each
	// As many keys under way for all sizes of values; with more of them etcd
	// doesn't answer in time.
	depth := max(1, 400/each)
	rate, err := flood(ctx, s.addr, calls, depth, pathTxn, func(i int) []byte {
		if i%(1e6/each) == 0 && i > 0 {
			b.say("%s: %d of %d keys", s.program, i*each, n)
		}
		var body []byte
		v := make([]byte, z.value)
		for k := i * each; k < min(n, (i+1)*each); k++ {
			_, _ = cryptorand.Read(v) // so that a backup cannot compress it
			body = appendBytes(body, 2, appendBytes(nil, 2,
				putRequest(nil, key(k%z.keys), v)))
		}
		return body
	})
	return rate * float64(n) / float64(calls), err
}

func (z dbSizes) load(ctx context.Context, b *bench, s *server,
	out samples) error {
	rate, err := z.put(ctx, b, s, z.keys)
	if err != nil {
		return err
	}
	out["load"] = sample{value: rate}
	// What is in memory only goes to the store.
	time.Sleep(5 * time.Second)
	memory, err := s.memory()
	if err != nil {
		return err
	}
	out["memory"] = sample{value: memory / 1e6}
	out["memory-key"] = sample{value: memory / float64(z.keys)}
	used, err := diskUsed(s.dir)
	out["disk"] = sample{value: used / 1e6}
	return err
}

// diskUsed is that of all files: one with holes counts by what it has.
func diskUsed(dir string) (sum float64, err error) {
	err = filepath.WalkDir(dir, func(_ string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := d.Info()
		if err == nil {
			sum += float64(info.Sys().(*syscall.Stat_t).Blocks) * 512
		}
		return err
	})
	return sum, err
}

func stopCleanly(ctx context.Context, b *bench, s *server, out samples) error {
	began := time.Now()
	_ = s.cmd.Process.Signal(syscall.SIGTERM)
	select {
	case <-s.exited:
	case <-ctx.Done():
		return ctx.Err()
	}
	out["stop"] = sample{value: time.Since(began).Seconds()}
	return nil
}

func startCold(ctx context.Context, b *bench, s *server, out samples) error {
	if err := dropCache(s.dir); err != nil {
		b.note(s.program, "cache", fmt.Sprintf(
			"started from a warm disk: its pages stay cached (%v)", err))
	}
	took, err := s.start(ctx)
	if err != nil {
		return err
	}
	cpu, err1 := s.cpu()
	read, err2 := s.proc("io", "read_bytes:")
	memory, err3 := s.memory()
	out["start"] = sample{value: took.Seconds()}
	out["start-cpu"] = sample{value: cpu.Seconds()}
	out["start-read"] = sample{value: read / 1e6}
	out["start-memory"] = sample{value: memory / 1e6}
	return errors.Join(err1, err2, err3)
}

// dropCache takes what the disk has from the kernel's memory: of all programs
// where it may, else of these files.
func dropCache(dir string) error {
	syscall.Sync()
	if os.WriteFile("/proc/sys/vm/drop_caches", []byte("3"), 0) == nil {
		return nil
	}
	const dontNeed = 4
	return filepath.WalkDir(dir, func(path string, d fs.DirEntry,
		err error) error {
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		defer f.Close()
		if _, _, code := syscall.Syscall6(syscall.SYS_FADVISE64, f.Fd(), 0, 0,
			dontNeed, 0, 0); code != 0 {
			return fmt.Errorf("posix_fadvise: %w", code)
		}
		return nil
	})
}

// small are puts and linearizable gets, so few that etcd can go on with them
// while it has much else to do.
func (z dbSizes) small(s *server) (both smallRequests, err error) {
	v := value(z.value)
	both.puts, err = startCalls(s.addr, scaleRate, "", pathPut,
		func() []byte { return putRequest(nil, key(rand.IntN(z.keys)), v) })
	if err != nil {
		return both, err
	}
	both.gets, err = startCalls(s.addr, scaleRate, "", pathRange,
		func() []byte { return rangeRequest(key(rand.IntN(z.keys)), false) })
	if err != nil {
		_ = both.puts.finish()
	}
	return both, err
}

func (z dbSizes) steady(ctx context.Context, b *bench, s *server,
	out samples) error {
	small, err := z.small(s)
	if err != nil {
		return err
	}
	// The first seconds warm up.
	time.Sleep(3 * time.Second)
	small.take()
	time.Sleep(b.steadyFor)
	err = small.finish()
	out["put"], out["get"] = small.take()
	return err
}

// again asks for the same a hundred times, or for as long as it takes to know
// better.
func again(body []byte, name string) func(context.Context, *bench, *server,
	samples) error {
	return func(ctx context.Context, b *bench, s *server, out samples) error {
		c, err := dial(s.addr)
		if err != nil {
			return err
		}
		defer c.close()
		var lasted []time.Duration
		for first := time.Now(); len(lasted) < 100 &&
			time.Since(first) < 10*time.Second; {
			began := time.Now()
			if _, err = c.unary(ctx, pathRange, body); err != nil {
				return err
			}
			lasted = append(lasted, time.Since(began))
		}
		out[name] = sample{p: percentiles(lasted)}
		return nil
	}
}

// beside says how many seconds f takes, with the latencies of puts meanwhile.
func (z dbSizes) beside(ctx context.Context, b *bench, s *server,
	f func(*conn) error) (sample, error) {
	c, err := dial(s.addr)
	if err != nil {
		return sample{}, err
	}
	defer c.close()
	small, err := z.small(s)
	if err != nil {
		return sample{}, err
	}
	began := time.Now()
	err = f(c)
	took := time.Since(began).Seconds()
	// Those that wait for an answer are the ones that count.
	err = errors.Join(err, small.finish())
	put, get := small.take()
	b.say("%s: %.1f s, puts %s ms, gets %s ms", s.program, took,
		latencyCell(put), latencyCell(get))
	put.value = took
	return put, err
}

func (z dbSizes) snapshot(ctx context.Context, b *bench, s *server,
	out samples) error {
	var size int64
	took, err := z.beside(ctx, b, s, func(c *conn) (err error) {
		size, err = c.swallow(ctx, pathSnapshot, nil)
		return err
	})
	took.value = float64(size) / 1e6 / took.value
	out["snapshot"] = took
	return err
}

func (z dbSizes) compact(ctx context.Context, b *bench, s *server,
	out samples) error {
	_, err := z.put(ctx, b, s, z.keys/10)
	if err != nil {
		return err
	}
	out["compact"], err = z.beside(ctx, b, s, func(c *conn) error {
		return compactAll(ctx, b, s, c)
	})
	return err
}

func (z dbSizes) defrag(ctx context.Context, b *bench, s *server,
	out samples) (err error) {
	out["defrag"], err = z.beside(ctx, b, s, func(c *conn) error {
		_, err := c.unary(ctx, pathDefrag, nil)
		return err
	})
	return err
}

// ---- the table ----

func (z *scale) table(b *bench, all results) string {
	var t strings.Builder
	for _, w := range b.works {
		fmt.Fprintf(&t, "| %s | chorad | etcd | chorad/etcd | target | met |\n"+
			"|---|---|---|---|---|---|\n", w.name)
		for _, r := range w.rows {
			chorad := middle(all[r.name]["chorad"])
			etcd := middle(all[r.name]["etcd"])
			ratio := ratios(r, chorad, etcd)
			if chorad.over || etcd.over && r.unit != "s" {
				ratio = ""
			} else if etcd.over {
				ratio = "below " + ratio
			}
			aims, met := verdicts(r, all)
			fmt.Fprintf(&t, "| %s | %s | %s | %s | %s | %s |\n", r.title,
				scaleCell(r, chorad), scaleCell(r, etcd), ratio, aims, met)
		}
		t.WriteString("\n")
	}
	return strings.TrimSuffix(t.String(), "\n")
}

func scaleCell(r row, s sample) string {
	var parts []string
	if s.over {
		parts = append(parts, "more than "+number(s.value)+" s")
	} else if r.unit != "" {
		parts = append(parts, number(s.value)+" "+r.unit)
	}
	if s.p[2] > 0 {
		parts = append(parts, latencyCell(s)+" ms")
	}
	if s.failed > 0 {
		parts = append(parts, fmt.Sprintf("%d failed", s.failed))
	}
	return strings.Join(parts, "; ")
}
