package main

// Measures puts while a member on a cloud volume defragments. The member is alone, because
// a quorum of other members would hide its slow WAL syncs.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

const defragPutRate = 500

func recoveryDefragRows(size string) []row {
	return []row{
		{name: "recovery-defrag", unit: "s", title: "one member with " + size + ": defragmentation"},
		{name: "recovery-defrag-before", unit: "ms", title: fmt.Sprintf("p99 of %d puts/s before it", defragPutRate)},
		{name: "recovery-defrag-during", unit: "ms", title: "p99 during it and for 2 s after"},
		{name: "recovery-defrag-slowest", unit: "ms", title: "slowest put in that time"},
	}
}

func measureVolumeDefrag(ctx context.Context, b *bench, s *server, keys int) (samples, error) {
	if err := errors.Join(putPages(ctx, s, keys), s.calm(ctx), awaitIdleDevice(ctx, s)); err != nil {
		return nil, err
	}
	before, _, err := timePuts(s, keys, func() error { return sleepUntil(ctx, time.Now().Add(b.steadyFor)) })
	if err != nil {
		return nil, err
	}
	var took time.Duration
	during, slowest, err := timePuts(s, keys, func() error {
		began := time.Now()
		_, err := s.request(ctx, pathDefrag, nil)
		took = time.Since(began)
		return errors.Join(err, sleepUntil(ctx, time.Now().Add(defragTail)))
	})
	if err != nil {
		return nil, err
	}
	return samples{"recovery-defrag": {value: took.Seconds()}, "recovery-defrag-before": before,
		"recovery-defrag-during": during, "recovery-defrag-slowest": slowest}, nil
}

// timePuts measures the puts that are due until `wait` returns, in milliseconds.
func timePuts(s *server, keys int, wait func() error) (p99, slowest sample, err error) {
	puts, err := startSteady(s.addr, defragPutRate, keys, "")
	if err != nil {
		return p99, slowest, err
	}
	if err := errors.Join(wait(), puts.finish()); err != nil {
		return p99, slowest, err
	}
	lasted, failed := puts.take()
	return sample{value: percentiles(lasted)[2], failed: failed}, sample{value: slices.Max(lasted).Seconds() * 1000}, nil
}
