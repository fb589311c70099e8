package main

// Stops a benchmark before it exhausts the machine's memory.

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"
)

func checkMemoryReserve(reserveMB int) error {
	kib, err := strconv.Atoi(strings.TrimSuffix(firstLine("/proc/meminfo", "MemAvailable"), " kB"))
	if err != nil {
		return fmt.Errorf("cannot read MemAvailable in /proc/meminfo: %w", err)
	}
	if available := kib * 1024 / 1e6; available < reserveMB {
		return fmt.Errorf("only %d MB of memory are available, which is less than the reserve of %d MB; "+
			"lower --agents or --reserve", available, reserveMB)
	}
	return nil
}

// guard returns a context that ends as soon as the check fails, with that failure as its cause.
func guard(parent context.Context, check func() error) context.Context {
	ctx, cancel := context.WithCancelCause(parent)
	go func() {
		var err error
		for err == nil {
			if err = check(); err == nil {
				err = sleepUntil(ctx, time.Now().Add(memorySampleInterval))
			}
		}
		cancel(err)
	}()
	return ctx
}
