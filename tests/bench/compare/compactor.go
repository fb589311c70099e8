package main

// Compacts periodically, as the Kubernetes API server does, and records the database size.

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// compactions holds the duration of each compaction and the database size after it.
type compactions struct{ seconds, sizesMB []float64 }

// sleepUntil returns early if the context is canceled.
func sleepUntil(ctx context.Context, t time.Time) error {
	select {
	case <-time.After(time.Until(t)):
	case <-ctx.Done():
	}
	return ctx.Err()
}

func currentRevision(ctx context.Context, s *server) (uint64, error) {
	reply, err := s.request(ctx, pathRange, rangeRequest([]byte("none"), false))
	if err != nil {
		return 0, err
	}
	return headerRevision(reply)
}

// compactPeriodically divides `length` into n intervals and compacts in the middle of
// each, up to the revision at which the previous compaction started. It starts no
// compaction after `length`, so a slow server completes fewer than n.
func compactPeriodically(ctx context.Context, c column, s *server, length time.Duration,
	n int) (done compactions, err error) {
	began, interval := time.Now(), length/time.Duration(n)
	conn, err := s.dial()
	if err != nil {
		return done, err
	}
	defer conn.close()
	previous, err := currentRevision(ctx, s)
	for i := 0; i < n && err == nil && time.Since(began) < length; i++ {
		if err = sleepUntil(ctx, began.Add(interval/2+time.Duration(i)*interval)); err != nil {
			break
		}
		physical := appendNumber(appendNumber(nil, 1, previous), 2, 1)
		if previous, err = currentRevision(ctx, s); err != nil {
			break
		}
		start := time.Now()
		if _, err = conn.unary(ctx, pathCompact, physical); err != nil {
			break
		}
		took := time.Since(start).Seconds()
		var size float64
		if size, err = dbSize(ctx, conn); err == nil {
			c.say("%s: compaction %d took %.2f s; database %.0f MB", s.program, i+1, took, size/1e6)
			done.seconds, done.sizesMB = append(done.seconds, took), append(done.sizesMB, size/1e6)
		}
	}
	if err != nil {
		err = fmt.Errorf("compaction %d: %w", len(done.seconds)+1, err)
	}
	return done, err
}

const levelTarget = "last at most 5 % above the middle"

// record sets the figures "compaction" and "size". The targets require all n compactions.
func (done compactions) record(c column, n int, shownMB func(all []float64) []float64) {
	sizes, count := done.sizesMB, len(done.sizesMB)
	if count == 0 {
		return
	}
	slowest := slices.Max(done.seconds)
	c.check("compaction", count == n && slowest < 60, "%.2f s; %d of %d completed", slowest, count, n)
	text := ""
	for _, size := range shownMB(sizes) {
		text += " / " + number(size)
	}
	c.check("size", count == n && sizes[count-1] <= 1.05*sizes[count/2], "%s MB", text[len(" / "):])
}
