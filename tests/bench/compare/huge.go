package main

// Measures one member whose database is larger than its memory limit. The writers
// overwrite a fixed set of additional keys, so the amount of live data is constant. Every
// tenth put overwrites a loaded key instead, so compactions also delete cold records. The
// hot set is every hundredth loaded key, so it is spread over the whole file.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

const (
	hugeValue       = 1900 // two records fill a page, so 10 million keys take 20 GB
	hugeWrite       = 4096
	hugeRate        = 1000 // puts per second, and as many gets
	hugeHotEvery    = 100
	hugeColdEvery   = 10
	hugeCompactions = 6
	hugeLists       = 30
	// The database, two intervals of history and a backup base.
	hugeDiskPerKey = 5000
	hugeStartLimit = 15 * time.Minute
)

type huge struct {
	keys, hot, limitMB int // `hot` is also the number of keys that the writers overwrite
	length             time.Duration
}

func hugeWork(o overloadOptions) work {
	length := 30 * time.Minute
	if o.short {
		o.size, length = o.size/100, 6*time.Second
	}
	h := huge{keys: max(o.scaled(1e7), hugeHotEvery), length: cmp.Or(o.duration, length),
		limitMB: cmp.Or(o.memoryLimitMB, max(o.scaled(8000), 300))}
	h.hot = h.keys / hugeHotEvery
	const cached = "at most 10 % of the hot set from disk"
	w := work{name: "huge", memoryLimitMB: h.limitMB,
		figures: []figure{
			{"load", fmt.Sprintf("load %s keys of 1.9 KB with %s MB of memory: time; database size",
				amount(h.keys), amount(h.limitMB)), ""},
			{"put", fmt.Sprintf("1,000 puts/s for %v, nine in ten of 4 KB: p99; maximum", h.length), "under 20 ms"},
			{"get", fmt.Sprintf("1,000 gets/s of %s hot keys: p99; maximum", amount(h.hot)), ""},
			{"page", "lists of 1/256 of the keys, in pages of 500: p99; maximum", ""},
			{"compaction", fmt.Sprintf("a compaction every %v: the first; the slowest other", h.length/hugeCompactions), "under 60 s"},
			{"size", "database size after each compaction", levelTarget},
			{"memory", "peak anonymous memory under that load", ""},
			{"crash", "start after `kill -9` at the end of that load, until a linearizable read succeeds", "under 10 s"},
			{"restart", "a clean stop; the start after it", "start under 10 s"},
			{"hot-idle", fmt.Sprintf("reading the hot set (%s MB) again: disk reads; get p99", number(h.hotMB())), ""},
			{"hot-snapshot", "the same after a snapshot", cached},
			{"hot-restart", "the same after a restart", ""},
			{"hot-backup", "the same after a backup base to `file://`", cached},
			{"hot-scrub", "the same after a scrub of the database or of 1.25 times the memory", cached},
		}}
	return withFigures(w, h.length+5*time.Minute+time.Duration(o.size*float64(90*time.Minute)), h.measure)
}

func (h huge) hotMB() float64 { return float64(h.hot) * hugeValue / 1e6 }

func (h huge) measure(ctx context.Context, c column, s *server) error {
	free, err := freeDisk(s.dir)
	if need := int64(h.keys)*hugeDiskPerKey + int64(h.length.Seconds())*3e6 + 1e9; err == nil && free < need {
		err = fmt.Errorf("%.0f GB of disk are needed and %.0f GB are free; use --dir or a smaller --size",
			float64(need)/1e9, float64(free)/1e9)
	}
	if err != nil {
		return err
	}
	if err := h.load(ctx, c, s); err != nil {
		return fmt.Errorf("load: %w", err)
	}
	// A server that has failed some requests can still be measured further.
	return errors.Join(h.sustain(ctx, c, s), h.restarts(ctx, c, s))
}

// restarts measures the startup and the page cache.
func (h huge) restarts(ctx context.Context, c column, s *server) error {
	if err := cmp.Or(ctx.Err(), s.alive()); err != nil {
		return err
	}
	s.kill()
	began := time.Now()
	starting, cancel := context.WithTimeout(ctx, hugeStartLimit)
	defer cancel()
	took, err := s.start(starting)
	if err != nil && ctx.Err() == nil && time.Since(began) >= hugeStartLimit {
		return fmt.Errorf("the startup after `kill -9` did not finish within %.0f minutes", hugeStartLimit.Minutes())
	}
	if err != nil {
		return fmt.Errorf("the startup after `kill -9`: %w", err)
	}
	c.check("crash", took < 10*time.Second, "%.2f s", took.Seconds())
	for _, step := range h.cacheSteps(ctx, c, s) {
		_, err := h.readHot(ctx, s, 2)
		began := time.Now()
		if err == nil {
			err = step.run()
		}
		took := time.Since(began)
		if err != nil {
			return fmt.Errorf("%s: %w", step.name, err)
		}
		before, err1 := foregroundReads(s)
		lasted, err := h.readHot(ctx, s, 1)
		after, err2 := foregroundReads(s)
		if err = errors.Join(err, err1, err2); err != nil {
			return fmt.Errorf("gets after %s: %w", step.name, err)
		}
		mb := 0.0
		for thread, bytes := range after {
			mb += (bytes - before[thread]) / 1e6
		}
		c.check("hot-"+step.name, mb <= h.hotMB()/10, "%.1f MB; %.2f ms (after %.1f s)",
			mb, percentiles(lasted)[2], took.Seconds())
	}
	return nil
}

func (h huge) load(ctx context.Context, c column, s *server) error {
	began := time.Now()
	if _, err := (dbSizes{h.keys, hugeValue}).put(ctx, c.bench, s, h.keys); err != nil {
		return err
	}
	if _, err := load(ctx, s.addr, h.keys, h.hot, hugeWrite); err != nil {
		return err
	}
	took := time.Since(began)
	err := s.calm(ctx)
	status, err2 := s.request(ctx, pathStatus, nil)
	if err = errors.Join(err, err2); err != nil {
		return err
	}
	c.set("load", "%s s; %s MB", number(took.Seconds()), number(float64(numberField(status, 3))/1e6))
	_, err = h.readHot(ctx, s, 2)
	return err
}

// sustain runs the puts, gets, lists and compactions concurrently.
func (h huge) sustain(ctx context.Context, c column, s *server) error {
	conns, err := dialAll(s.addr, 9)
	if err != nil {
		return err
	}
	defer closeAll(conns)
	began, peak, v := time.Now(), peakMemory(s), value(hugeWrite)
	puts := startOn(conns[:4], hugeRate, func(i int) (string, []byte) {
		if i%hugeColdEvery == 0 {
			return pathPut, putRequest(nil, key(rand.IntN(h.keys)|1), v[:hugeValue])
		}
		return pathPut, putRequest(nil, key(h.keys+rand.IntN(h.hot)), v)
	})
	gets := startOn(conns[4:8], hugeRate, func(int) (string, []byte) {
		return pathRange, rangeRequest(key(rand.IntN(h.hot)*hugeHotEvery), false)
	})
	var pages timings
	var clients sync.WaitGroup
	listing, stop := context.WithCancel(ctx)
	clients.Go(func() {
		for i := 0; sleepUntil(listing, began.Add(time.Duration(i)*h.length/hugeLists)) == nil && i < hugeLists; i++ {
			lasted, err := new(apiServer).list(ctx, conns[8], string([]byte{byte(1 + i)}))
			pages.add(err, lasted...)
		}
	})
	var done compactions
	var compactErr, getErr error
	clients.Go(func() { done, compactErr = compactPeriodically(ctx, c, s, h.length, hugeCompactions) })
	for time.Since(began) < h.length && err == nil {
		err = cmp.Or(sleepUntil(ctx, time.Now().Add(100*time.Millisecond)), s.alive())
	}
	stop()
	clients.Go(func() { getErr = gets.finish() })
	putErr := puts.finish()
	clients.Wait()
	c.set("memory", "%s MB", number(peak()))
	done.record(c, hugeCompactions, slices.Clone)
	// The latencies of a shorter load, or without its unanswered calls, would be too low.
	if err = errors.Join(err, putErr, getErr); err != nil {
		return err
	}
	lasted, failed := puts.take()
	c.latency("put", 20, lasted, failed)
	lasted, failed = gets.take()
	c.latency("get", math.Inf(1), lasted, failed)
	c.latency("page", math.Inf(1), pages.lasted, pages.failed)
	return compactErr
}

// A cacheStep runs between two reads of the hot set.
type cacheStep struct {
	name string
	run  func() error
}

// cacheSteps enables the backup and the scrub by a restart, and then reads the hot set,
// because some hosts evict pages that no process has mapped.
func (h huge) cacheSteps(ctx context.Context, c column, s *server) []cacheStep {
	common := slices.Clone(s.more)
	restart := func(flags ...string) (time.Duration, error) {
		s.stop()
		s.more = flags
		return s.start(ctx)
	}
	// await polls until one of the metrics reaches its threshold.
	await := func(thresholds map[string]float64) error {
		for ; ; time.Sleep(250 * time.Millisecond) {
			for name, threshold := range thresholds {
				if n, err := s.metric(ctx, name); err != nil || n >= threshold {
					return err
				}
			}
		}
	}
	steps := []cacheStep{
		{"idle", func() error { return s.calm(ctx) }},
		{"snapshot", func() error {
			conn, err := s.dial()
			if err != nil {
				return err
			}
			defer conn.close()
			return takeSnapshot(ctx, c.bench, s, conn)
		}},
		{"restart", func() error {
			began := time.Now()
			took, err := restart(common...)
			if err == nil {
				c.check("restart", took < 10*time.Second, "%.2f s; %.2f s",
					(time.Since(began) - took).Seconds(), took.Seconds())
			}
			return err
		}},
	}
	if s.program != "chorad" {
		return steps
	}
	return append(steps, cacheStep{"backup", func() error {
		dir, err := filepath.Abs(filepath.Join(s.dir, "backup"))
		if err = errors.Join(err, os.Mkdir(dir, 0o700)); err != nil {
			return err
		}
		_, err = restart(append(common, "--backup-url=file://"+dir, "--scrub-interval=1s")...)
		if err == nil {
			_, err = h.readHot(ctx, s, 2)
		}
		if err != nil {
			return err
		}
		return await(map[string]float64{"chorad_backup_last_base_timestamp_seconds": 1})
	}}, cacheStep{"scrub", func() error {
		// The current pass began before this step, so it does not count.
		thresholds := map[string]float64{"chorad_scrub_passes_total": 2,
			"chorad_scrub_read_bytes_total": 1.25e6 * float64(h.limitMB)}
		for name := range thresholds {
			n, err := s.metric(ctx, name)
			if err != nil {
				return err
			}
			thresholds[name] += n
		}
		return await(thresholds)
	}})
}

// readHot reads each hot key in each pass, and returns the latencies. Linux moves a page
// to the active list on its second access, so a warm-up needs two passes.
func (h huge) readHot(ctx context.Context, s *server, passes int) (lasted []time.Duration, err error) {
	conn, err := s.dial()
	if err != nil {
		return nil, err
	}
	defer conn.close()
	for i := range passes * h.hot {
		began := time.Now()
		size, err := conn.swallow(ctx, pathRange, rangeRequest(key(i%h.hot*hugeHotEvery), false))
		if err == nil && size < hugeValue {
			err = errors.New("a hot key is missing")
		}
		if err != nil {
			return nil, err
		}
		lasted = append(lasted, time.Since(began))
	}
	return lasted, nil
}

// foregroundReads returns the bytes that each thread has read from disk. It omits the
// scrub, backup and page check threads, which can still be running.
func foregroundReads(s *server) (map[string]float64, error) {
	bytes := map[string]float64{}
	threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*", s.cmd.Process.Pid))
	for _, thread := range threads {
		name := firstLine(thread+"/comm", "")
		n, err := strconv.ParseFloat(firstLine(thread+"/io", "read_bytes"), 64)
		if err == nil && !strings.Contains(name, "scrub") && !strings.Contains(name, "backup") && name != "check" {
			bytes[thread] = n
		}
	}
	if len(bytes) == 0 {
		err = errors.New("cannot read the I/O counters in /proc/PID/task")
	}
	return bytes, err
}
