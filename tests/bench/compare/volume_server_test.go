package main

import (
	"testing"
	"time"
)

func TestVolumeSharesBandwidthAndOverlapsLatency(t *testing.T) {
	var q volumeQueue
	began := time.Now()
	for _, write := range []struct{ arrivesMS, bytes, completesMS int }{
		{0, 1250000, 13},
		{1, 125000, 14}, // waits for the first transfer, but not for its latency
		{100, 125000, 104},
	} {
		done := q.admit(began.Add(time.Duration(write.arrivesMS)*time.Millisecond), write.bytes).Sub(began)
		if done != time.Duration(write.completesMS)*time.Millisecond {
			t.Errorf("%+v completes after %v", write, done)
		}
	}
}
