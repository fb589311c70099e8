package main

// Measures the cost of continuous backup and the speed of restores, with versitygw as
// the S3 server. Values are random, so compression does not reduce the work.

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"
)

const backupValueSize = 3900 // one page of the store

// backupSizes are the number of puts in one run, the smaller database's size, and the
// number of segments on the distant server.
type backupSizes struct{ puts, megabytes, segments int }

// A backupRow has a target if `atMost` is not 0.
type backupRow struct {
	name, title, unit string
	atMost            float64
}

var backupPutRows = []backupRow{
	{"put-plain", "three members, 640 concurrent puts of 256 B: without backup", "puts/s", 0},
	{"put-backup", "with backup", "puts/s", 0},
	{"put-cost", "loss of throughput", "%", 10},
	{"memory-plain", "the leader's peak memory without backup", "MB", 0},
	{"memory-cost", "additional memory with backup", "MB", 64},
	{"replay", "restore of those puts from the log", "entries/s", 0},
	{"replay-ratio", "put rate without backup / replay rate", "x", 1},
}

func (z backupSizes) baseRows() (rows []backupRow) {
	for i, mb := range []int{z.megabytes, 10 * z.megabytes} {
		rows = append(rows,
			backupRow{fmt.Sprint("upload", i), fmt.Sprintf("database of %d MB: base upload", mb), "s", 0},
			backupRow{fmt.Sprint("upload-memory", i), "additional memory during the upload", "MB", 64},
			backupRow{fmt.Sprint("restore", i), "restore", "s", 0},
			backupRow{fmt.Sprint("restore-memory", i), "peak memory of the restore", "MB", 0})
	}
	return append(rows,
		backupRow{"upload", "growth with 10 times the data: upload time", "x", 10},
		backupRow{"upload-memory", "upload memory", "x", 10},
		backupRow{"restore", "restore time", "x", 10},
		backupRow{"restore-memory", "restore memory", "x", 10})
}

func backupWorks(z backupSizes) []work {
	with := func(name string, members int, rows []backupRow,
		measure func(context.Context, *bench, *server, *s3Server) (samples, error)) work {
		w := work{name: name, group: "backup", members: members, asked: true, choradOnly: true,
			flags: []string{"--quota-backend-bytes=8589934592"},
			run: func(ctx context.Context, b *bench, s *server) (samples, error) {
				s3, err := startS3(ctx, b)
				if err != nil {
					return nil, err
				}
				defer s3.stop()
				defer s.stop()
				return measure(ctx, b, s, s3)
			}}
		for _, r := range rows {
			w.rows = append(w.rows, row{name: r.name, title: r.title, unit: r.unit})
		}
		return w
	}
	puts := with("backup-put", 3, backupPutRows, z.measurePuts)
	puts.once = true // measurePuts alternates its own repetitions
	return []work{puts,
		with("backup-base", 1, z.baseRows(), z.measureBases),
		with("backup-distant", 1, z.distantRows(), z.measureDistant)}
}

func backupTable(b *bench, all results) string {
	var t strings.Builder
	t.WriteString("| measurement | result | target | met |\n|---|---|---|---|\n")
	for _, r := range slices.Concat(backupPutRows, b.backup.baseRows(), b.backup.distantRows()) {
		if len(all[r.name]["chorad"]) == 0 {
			continue
		}
		value, target, met := middle(all[r.name]["chorad"]).value, "", ""
		if r.atMost > 0 {
			target, met = fmt.Sprintf("at most %g", r.atMost), "met"
			if value > r.atMost {
				met = "**no**"
			}
		}
		fmt.Fprintf(&t, "| %s | %s %s | %s | %s |\n", r.title, number(value), r.unit, target, met)
	}
	return t.String()
}

func putRandom(ctx context.Context, s *server, first, n, size, depth int) (float64, error) {
	return flood(ctx, s.addr, n, depth, pathPut, func(i int) []byte {
		v := make([]byte, size)
		_, _ = rand.Read(v)
		return putRequest(nil, key(first+i), v)
	})
}

// peakMemory samples until the returned function is called, which returns megabytes.
func peakMemory(s *server) func() float64 {
	before, _ := s.memory()
	growth := watchMemory([]*server{s})
	return func() float64 { return (before + growth()) / 1e6 }
}

// restartWith restarts all members, with a backup to that prefix unless it is "".
func restartWith(ctx context.Context, s *server, prefix string, empty bool) error {
	s.stop()
	for _, m := range s.members() {
		m.more = slices.DeleteFunc(slices.Clone(m.more), func(flag string) bool {
			return strings.HasPrefix(flag, "--backup-url=")
		})
		if prefix != "" {
			m.more = append(m.more, backupURLFlag(prefix))
		}
		if empty {
			if err := os.RemoveAll(m.dir + "/data"); err != nil {
				return err
			}
		}
	}
	_, err := s.start(ctx)
	return err
}

// putRun returns the put rate and the leader's peak memory in a new cluster.
func (z backupSizes) putRun(ctx context.Context, s *server, prefix string) (rate, memory float64, err error) {
	if err = restartWith(ctx, s, prefix, true); err != nil {
		return 0, 0, err
	}
	leader, err := leaderOf(ctx, s)
	if err == nil && prefix != "" {
		err = awaitBackup(ctx, leader)
	}
	if err = errors.Join(err, calmAll(ctx, []*server{s})); err != nil {
		return 0, 0, err
	}
	peak := peakMemory(leader)
	rate, err = putRandom(ctx, leader, 0, z.puts, valueSize, 64)
	if err == nil && prefix != "" {
		err = awaitBackup(ctx, leader)
	}
	return rate, peak(), err
}

func (z backupSizes) measurePuts(ctx context.Context, b *bench, s *server, s3 *s3Server) (samples, error) {
	var rates, memory [2][]float64 // without and with backup
	for run := range 2 * b.reps {
		with := (run + run/2) % 2 // the order alternates
		rate, peak, err := z.putRun(ctx, s, []string{"", fmt.Sprint("put", run/2)}[with])
		if err != nil {
			return nil, err
		}
		b.say("backup %v: %s puts/s, %s MB", with == 1, number(rate), number(peak))
		rates[with], memory[with] = append(rates[with], rate), append(memory[with], peak)
	}
	s.stop()
	took, _, output, err := s3.restore(ctx, b, "put0")
	var restored struct{ Entries int }
	if err = errors.Join(err, json.Unmarshal(output, &restored)); err != nil {
		return nil, err
	}
	if restored.Entries < z.puts {
		return nil, fmt.Errorf("the restore replayed %d entries for %d puts", restored.Entries, z.puts)
	}
	plain, backup, replay := median(rates[0]), median(rates[1]), float64(restored.Entries)/took
	return samples{"put-plain": {value: plain}, "put-backup": {value: backup},
		"put-cost":     {value: 100 * (1 - backup/plain)},
		"memory-plain": {value: median(memory[0])},
		"memory-cost":  {value: median(memory[1]) - median(memory[0])},
		"replay":       {value: replay}, "replay-ratio": {value: plain / replay}}, nil
}

// timeBase measures the first base of a member that has had no backup so far.
func timeBase(ctx context.Context, s *server, prefix string) (seconds, extraMemory float64, err error) {
	if err = restartWith(ctx, s, "", false); err != nil {
		return 0, 0, err
	}
	peak := peakMemory(s)
	err = calmAll(ctx, s.members())
	plain := peak()
	if err = errors.Join(err, restartWith(ctx, s, prefix, false)); err != nil {
		return 0, 0, err
	}
	began, peak := time.Now(), peakMemory(s)
	err = awaitBackup(ctx, s)
	return time.Since(began).Seconds(), peak() - plain, err
}

func (z backupSizes) measureBases(ctx context.Context, b *bench, s *server, s3 *s3Server) (samples, error) {
	out := samples{}
	names := []string{"upload", "upload-memory", "restore", "restore-memory"}
	for i, factor := range []int{1, 10} {
		var values [4]float64
		prefix := fmt.Sprint("base", i)
		err := restartWith(ctx, s, "", true)
		if err == nil {
			_, err = putRandom(ctx, s, 0, factor*z.megabytes*1e6/4096, backupValueSize, 16)
		}
		if err == nil {
			values[0], values[1], err = timeBase(ctx, s, prefix)
		}
		if s.stop(); err == nil {
			err = os.RemoveAll(s.dir + "/data")
		}
		if err == nil {
			values[2], values[3], _, err = s3.restore(ctx, b, prefix)
		}
		if err != nil {
			return out, err
		}
		for k, name := range names {
			out[fmt.Sprint(name, i)] = sample{value: values[k]}
		}
	}
	for _, name := range names {
		out[name] = sample{value: out[name+"1"].value / out[name+"0"].value}
	}
	return out, nil
}
