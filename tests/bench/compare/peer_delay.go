package main

// Adds the latency of a network to a proxied connection, without limiting its bandwidth.

import (
	"bytes"
	"io"
	"time"
)

// A delayedWriter passes each write on after a fixed time. Only one goroutine may use it.
type delayedWriter struct {
	delay  time.Duration
	chunks chan delayedChunk
}

type delayedChunk struct {
	due  time.Time
	data []byte
}

// delayed closes `to` after a failed write, and once it has written all chunks.
func delayed(to io.WriteCloser, delay time.Duration) io.WriteCloser {
	if delay == 0 {
		return to
	}
	w := delayedWriter{delay, make(chan delayedChunk, 1024)}
	go func() {
		defer to.Close()
		for chunk := range w.chunks {
			pause(time.Until(chunk.due))
			if _, err := to.Write(chunk.data); err != nil {
				_ = to.Close()
			}
		}
	}()
	return w
}

func (w delayedWriter) Write(data []byte) (int, error) {
	w.chunks <- delayedChunk{time.Now().Add(w.delay), bytes.Clone(data)}
	return len(data), nil
}

func (w delayedWriter) Close() error {
	close(w.chunks)
	return nil
}
