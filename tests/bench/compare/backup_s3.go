package main

// Runs the S3 server of the backup benchmark, and restores from it.

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"chorad.tests/loopback"
)

type s3Server struct {
	dir, addr string
	cmd       *exec.Cmd
}

func backupURLFlag(prefix string) string { return "--backup-url=s3://bench/" + prefix }

// startS3 also sets the environment, so that later processes use only this server.
func startS3(ctx context.Context, b *bench) (*s3Server, error) {
	const region, keyID, secret = "us-east-1", "bench", "bench-secret"
	addr, err := loopback.ReserveAddress()
	dir := filepath.Join(b.dir, "s3")
	for name, value := range map[string]string{"AWS_ENDPOINT_URL_S3": "http://" + addr, "AWS_REGION": region,
		"AWS_ACCESS_KEY_ID": keyID, "AWS_SECRET_ACCESS_KEY": secret, "AWS_SESSION_TOKEN": "", "no_proxy": "*"} {
		err = errors.Join(err, os.Setenv(name, value))
	}
	s3 := &s3Server{dir, addr, exec.Command(b.tool("versitygw"), addr, dir+"/objects", dir+"/metadata", region, keyID, secret)}
	if err = errors.Join(err, os.MkdirAll(dir+"/objects/bench", 0o700), os.MkdirAll(dir+"/metadata", 0o700)); err != nil {
		return nil, err
	}
	if err = s3.cmd.Start(); err != nil {
		return nil, err
	}
	if err = awaitPage(ctx, "http://"+addr+"/health", func([]byte) bool { return true }); err != nil {
		s3.stop()
		return nil, err
	}
	b.note("chorad", "backup", "backed up to versitygw, an S3 server on the same cores and disk")
	return s3, nil
}

func (s3 *s3Server) stop() {
	_ = s3.cmd.Process.Kill()
	_ = s3.cmd.Wait()
	_ = os.RemoveAll(s3.dir)
}

func awaitPage(ctx context.Context, url string, holds func(page []byte) bool) error {
	return awaitPageTLS(ctx, url, nil, holds)
}

func awaitPageTLS(ctx context.Context, url string, certs *certificates, holds func(page []byte) bool) error {
	client := http.Client{Timeout: 10 * time.Second}
	if certs != nil {
		client.Transport = &http.Transport{TLSClientConfig: certs.client.Clone(), ForceAttemptHTTP2: true}
	}
	defer client.CloseIdleConnections()
	for began := time.Now(); time.Since(began) < 5*time.Minute && ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
		if response, err := client.Get(url); err == nil {
			page, err := io.ReadAll(response.Body)
			if response.Body.Close(); err == nil && holds(page) {
				return nil
			}
		}
	}
	return errors.Join(ctx.Err(), fmt.Errorf("%s did not reach the expected state", url))
}

// awaitBackup waits until the backup has a base and all committed entries.
func awaitBackup(ctx context.Context, leader *server) error {
	return awaitPage(ctx, "http://"+leader.addr+"/metrics", func(page []byte) bool {
		return bytes.Contains(page, []byte("\nchorad_backup_lag_entries 0\n")) &&
			!bytes.Contains(page, []byte("\nchorad_backup_last_base_timestamp_seconds 0\n"))
	})
}

// restore returns the duration, the peak memory in MB and the JSON output of a restore.
func (s3 *s3Server) restore(ctx context.Context, b *bench, prefix string, flags ...string) (seconds, memory float64, output []byte, err error) {
	dir := filepath.Join(s3.dir, "restored")
	defer os.RemoveAll(dir)
	var stdout, stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, b.chorad, "backup", "restore", backupURLFlag(prefix), "--data-dir", dir, "-w", "json")
	cmd.Args = append(cmd.Args, flags...)
	cmd.Stdout, cmd.Stderr, cmd.Env = &stdout, &stderr, withoutEtcd(os.Environ())
	syscall.Sync()
	began := time.Now()
	if err = cmd.Start(); err != nil {
		return 0, 0, nil, err
	}
	peak := peakMemory(&server{cmd: cmd})
	if err = cmd.Wait(); err != nil {
		err = fmt.Errorf("chorad backup restore: %w: %s", err, stderr.Bytes())
	}
	return time.Since(began).Seconds(), peak(), stdout.Bytes(), err
}
