package main

// Measures clusters at fixed rates, on disks and links like those of a cloud.

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"
)

// A cloudSetup is one kind of cluster. It runs all cloudLoads in turn.
type cloudSetup struct {
	name, title string
	disk        diskKind
	peerDelay   time.Duration
	tls         bool
	isAlone     bool // one member instead of three
}

var cloudSetups = []cloudSetup{
	{name: "local", title: "local disk, TLS", tls: true},
	{name: "3000", title: "3,000 writes/s", disk: diskKind{writesPerSecond: 3000}},
	{name: "500", title: "500 writes/s", disk: diskKind{writesPerSecond: 500}},
	{name: "500-alone", title: "500 writes/s, one member", disk: diskKind{writesPerSecond: 500}, isAlone: true},
	{name: "distant", title: "2 ms per sync, 1 ms between members",
		disk: diskKind{syncDelay: 2 * time.Millisecond}, peerDelay: time.Millisecond},
}

type cloudLoad struct {
	name, title string
	reads, puts int // per second
	compacts    bool
}

var cloudLoads = []cloudLoad{
	{"puts", "5,000 puts/s", 0, mixedPuts, false},
	{"mixed", "also 10,000 reads/s", mixedReads, mixedPuts, false},
	{"compact", "also a compaction", mixedReads, mixedPuts, true},
	// This one comes last, because a new member preallocates a WAL segment after a few writes.
	{"light", "200 puts/s", 0, 200, false},
}

// A compaction is measured until it ends, but at least this long.
const cloudCompactionMin = 2 * time.Second

func cloudWorks() (all []work) {
	for _, setup := range cloudSetups {
		w := work{name: "cloud-" + setup.name, group: "cloud", asked: true, members: 3,
			tls: setup.tls, disk: setup.disk, peerDelay: setup.peerDelay, proxied: setup.peerDelay > 0}
		if setup.isAlone {
			w.members = 1
		}
		for _, load := range cloudLoads {
			name := w.name + "-" + load.name
			w.rows = append(w.rows, row{name: name, title: setup.title + ": " + load.title},
				row{name: name + "-reads"}, row{name: name + "-puts"})
		}
		w.run = func(ctx context.Context, b *bench, s *server) (samples, error) {
			out := samples{}
			err := loadMixedKeys(ctx, s)
			for _, load := range cloudLoads {
				if err == nil {
					err = load.measure(ctx, b, s, w.name+"-"+load.name, out)
				}
			}
			return out, err
		}
		all = append(all, w)
	}
	return all
}

func (l cloudLoad) measure(ctx context.Context, b *bench, s *server, name string, out samples) error {
	conns, err := dialMembers(s, mixedConns)
	if err != nil {
		return err
	}
	defer closeAll(conns)
	before, err := s.countWrites(ctx)
	if err != nil {
		return err
	}
	began := time.Now()
	parts, err := measureCalls(s, name, func() *steady { return offerRates(conns, l.reads, l.puts) }, func() error {
		if !l.compacts {
			return sleepUntil(ctx, began.Add(b.steadyFor))
		}
		return errors.Join(compactAll(ctx, b, s, conns[0]), sleepUntil(ctx, began.Add(cloudCompactionMin)))
	})
	if err != nil {
		return err
	}
	after, err := s.countWrites(ctx)
	all := parts[name]
	all.writes = diskCounts{(after.syncs - before.syncs) / all.took, (after.bytes - before.bytes) / all.took}
	parts[name] = all
	maps.Copy(out, parts)
	return err
}

// cloudTable has one row for each load and program.
func cloudTable(b *bench, all results) string {
	var t strings.Builder
	t.WriteString("| setup: load | server | requests/s | put p50 / p95 / p99 ms | read p50 / p95 / p99 ms | " +
		"cores | WAL syncs/s | MB/s written |\n|---|---|---|---|---|---|---|---|\n")
	for _, w := range b.works {
		for _, r := range w.rows {
			if r.title == "" {
				continue
			}
			for _, program := range b.programs {
				s := middle(all[r.name][program])
				fmt.Fprintf(&t, "| %s | %s | %s | %s | %s | %s | %s | %s |\n", r.title, program, rateCell(r, s),
					latencyCell(middle(all[r.name+"-puts"][program])), latencyCell(middle(all[r.name+"-reads"][program])),
					number(s.cpu*s.rate/1e6), number(s.writes.syncs), number(s.writes.bytes/1e6))
			}
		}
	}
	return t.String()
}
