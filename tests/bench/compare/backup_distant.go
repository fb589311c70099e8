package main

// Measures the restore of many small segments from an S3 server that responds late.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"
)

const distantDelay = 50 * time.Millisecond

func (z backupSizes) distantRows() []backupRow {
	return []backupRow{
		{"distant", fmt.Sprintf("log of %s segments, %d ms per request: restore",
			number(float64(z.segments)), distantDelay.Milliseconds()), "s", 40},
		{"distant-memory", "peak memory of the restore", "MB", 0},
	}
}

// writeSegments puts keys until the member has uploaded at least z.segments segments.
func (z backupSizes) writeSegments(ctx context.Context, s *server, s3 *s3Server, prefix string) error {
	// The uploader starts at most one segment per tick, which follows the heartbeat.
	s.more = append(s.more, "--backup-segment-interval=1ms", "--heartbeat-interval=10")
	if err := restartWith(ctx, s, prefix, true); err != nil {
		return err
	}
	c, err := s.dial()
	if err != nil {
		return err
	}
	defer c.close()
	err = awaitBackup(ctx, s)
	for i, stored := 0, 0; err == nil && stored < z.segments; i++ {
		_, err = c.unary(ctx, pathPut, putRequest(nil, key(i), value(valueSize)))
		time.Sleep(time.Millisecond)
		if i%100 == 0 {
			names, _ := filepath.Glob(filepath.Join(s3.dir, "objects/bench", prefix, "*/log/*.log"))
			stored = len(names)
		}
	}
	return errors.Join(err, awaitBackup(ctx, s))
}

// startDelay starts a proxy that delays each request, and counts those for segments.
func (s3 *s3Server) startDelay(segments *atomic.Int64) *httptest.Server {
	return httptest.NewServer(&httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			if strings.HasSuffix(r.In.URL.Path, ".log") {
				segments.Add(1)
			}
			time.Sleep(distantDelay)
			r.SetURL(&url.URL{Scheme: "http", Host: s3.addr})
			r.Out.Host = r.In.Host // it is signed
		},
		Transport: &http.Transport{MaxIdleConnsPerHost: 100, DisableCompression: true},
		ErrorLog:  log.New(io.Discard, "", 0),
	})
}

func (z backupSizes) measureDistant(ctx context.Context, b *bench, s *server, s3 *s3Server) (samples, error) {
	if err := z.writeSegments(ctx, s, s3, "distant"); err != nil {
		return nil, err
	}
	s.stop()
	var segments atomic.Int64
	proxy := s3.startDelay(&segments)
	defer proxy.Close()
	took, memory, _, err := s3.restore(ctx, b, "distant", "--backup-s3-endpoint="+proxy.URL)
	b.say("the restore read %d segments", segments.Load())
	if err == nil && segments.Load() < int64(z.segments)*99/100 {
		err = fmt.Errorf("the restore read only %d of %d segments", segments.Load(), z.segments)
	}
	return samples{"distant": {value: took}, "distant-memory": {value: memory}}, err
}
