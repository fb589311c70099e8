package main

// Compacts periodically, as the Kubernetes API server does, and records the database size.

import (
	"cmp"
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
// compaction after `length`, so a slow server completes fewer than n. It continues after
// a failure, and returns the first.
func compactPeriodically(ctx context.Context, c column, s *server, length time.Duration,
	n int) (done compactions, failure error) {
	began, interval := time.Now(), length/time.Duration(n)
	previous, err := currentRevision(ctx, s)
	if err != nil {
		return done, err
	}
	for i := 0; i < n && time.Since(began) < length; i++ {
		if err = sleepUntil(ctx, began.Add(interval/2+time.Duration(i)*interval)); err != nil {
			return done, cmp.Or(failure, err)
		}
		now, err := currentRevision(ctx, s)
		if err == nil {
			err, previous = done.compact(ctx, c, s, previous), now
		}
		if err != nil && failure == nil {
			failure = fmt.Errorf("compaction %d: %w", i+1, err)
		}
	}
	return done, failure
}

func (done *compactions) compact(ctx context.Context, c column, s *server, revision uint64) error {
	conn, err := s.dial()
	if err != nil {
		return err
	}
	defer conn.close()
	began, physical := time.Now(), appendNumber(appendNumber(nil, 1, revision), 2, 1)
	if _, err = conn.unary(ctx, pathCompact, physical); err != nil {
		return err
	}
	took := time.Since(began).Seconds()
	size, err := dbSize(ctx, conn)
	if err == nil {
		c.say("%s: a compaction took %.2f s; database %.0f MB", s.program, took, size/1e6)
		done.seconds, done.sizesMB = append(done.seconds, took), append(done.sizesMB, size/1e6)
	}
	return err
}

const levelTarget = "last at most 5 % above the middle"

// record sets the figures "compaction" and "size". The targets require all n compactions.
func (done compactions) record(c column, n int, shownMB func(all []float64) []float64) {
	sizes, count := done.sizesMB, len(done.sizesMB)
	if count == 0 {
		return
	}
	first, later := done.seconds[0], slices.Max(done.seconds[min(1, count-1):])
	c.check("compaction", count == n && max(first, later) < 60, "%s s; %s s; %d of %d completed",
		number(first), number(later), count, n)
	text := ""
	for _, size := range shownMB(sizes) {
		text += " / " + number(size)
	}
	c.check("size", count == n && sizes[count-1] <= 1.05*sizes[count/2], "%s MB", text[len(" / "):])
}
