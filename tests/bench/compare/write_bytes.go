package main

// Measures the bytes that reach the device for each put, on a file system with only one member.

import (
	"context"
	"errors"
	"fmt"
	"time"
)

const (
	writeBytesKeys = 20000
	// A device is idle after this long without a write. It exceeds both servers' flush intervals.
	deviceIdleAfter = 2 * time.Second
)

var writeBytesRates = []struct {
	perSecond int
	atMost    float64 // of etcd's bytes
}{{5, 0.5}, {50, 0.5}, {500, 1}}

func writeBytesWork() work {
	w := work{name: "write-bytes", group: "write-bytes", asked: true, disk: diskKind{isLoop: true}}
	for _, rate := range writeBytesRates {
		w.rows = append(w.rows, row{name: fmt.Sprint("write-bytes-", rate.perSecond), unit: "kB",
			title: fmt.Sprintf("written per put at %d puts/s", rate.perSecond), aims: []aim{{of: "value", atMost: rate.atMost}}})
	}
	w.run = func(ctx context.Context, b *bench, s *server) (samples, error) {
		_, err := load(ctx, s.addr, 0, writeBytesKeys, valueSize)
		// This also waits for the preallocation of the next WAL segment. The measured puts
		// fit into the current one.
		if err = errors.Join(err, awaitIdleDevice(ctx, s)); err != nil {
			return nil, err
		}
		out := samples{}
		for i, rate := range writeBytesRates {
			bytes, err := bytesPerPut(ctx, s, rate.perSecond, b.steadyFor)
			if err != nil {
				return out, err
			}
			out[w.rows[i].name] = sample{value: bytes / 1000}
		}
		return out, nil
	}
	return w
}

// bytesPerPut needs an idle device, and counts until it is idle again.
func bytesPerPut(ctx context.Context, s *server, perSecond int, length time.Duration) (float64, error) {
	device, err := deviceOf(s.dir)
	if err != nil {
		return 0, err
	}
	before := bytesWritten(device)
	puts, err := startSteady(s.addr, perSecond, writeBytesKeys, "")
	if err != nil {
		return 0, err
	}
	if err := errors.Join(sleepUntil(ctx, time.Now().Add(length)), puts.finish()); err != nil {
		return 0, err
	}
	lasted, failed := puts.take()
	if failed > 0 {
		return 0, fmt.Errorf("%d puts failed: %w", failed, puts.failure)
	}
	err = awaitIdleDevice(ctx, s)
	return (bytesWritten(device) - before) / float64(len(lasted)), err
}

// awaitIdleDevice returns when the member has stopped writing, and the page cache holds none of its writes.
func awaitIdleDevice(ctx context.Context, s *server) error {
	device, err := deviceOf(s.dir)
	if err != nil {
		return err
	}
	began := time.Now()
	for count, changed := -1.0, began; time.Since(changed) < deviceIdleAfter; {
		if time.Since(began) > time.Minute {
			return errors.New("the member still writes to its disk after a minute without requests")
		}
		if err := sleepUntil(ctx, time.Now().Add(100*time.Millisecond)); err != nil {
			return err
		}
		if now := bytesWritten(device); now != count {
			count, changed = now, time.Now()
		}
	}
	// One sync suffices. Each further one could add a commit of the file system's journal.
	return syncFileSystem(s.dir)
}
