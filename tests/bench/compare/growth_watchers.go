package main

// Resumes watchers that have each missed one event. They lag by as many revisions as there are watchers.

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
)

// resumeBatch is the number of watchers that are requested before their creation is awaited.
const resumeBatch = 1000

func agentKey(i int) []byte  { return fmt.Appendf(nil, "/agents/%08d/state", i) }
func configKey(i int) []byte { return fmt.Appendf(nil, "/config/%08d", i) }

// A watchedRange returns the range of the i-th watcher, and the revision of its event.
type watchedRange func(data *growthData, i int) (keys []byte, event uint64)

func ownKey(data *growthData, i int) ([]byte, uint64) {
	return appendBytes(nil, 1, agentKey(i)), data.ownEvents[i]
}

func ownPrefix(data *growthData, i int) ([]byte, uint64) {
	return prefixRange(fmt.Appendf(nil, "/agents/%08d/", i)), data.ownEvents[i]
}

func sharedPrefix(data *growthData, _ int) ([]byte, uint64) {
	return prefixRange([]byte("/config/")), data.sharedEvent
}

func resumeGrowth(watchers int) growthGroup {
	group := growthGroup{size: watchers, prepare: prepareResume}
	for _, kind := range []struct {
		name, title string
		watched     watchedRange
	}{
		{"keys", "watchers of a key each", ownKey},
		{"prefixes", "watchers of a prefix each", ownPrefix},
		{"shared", "watchers of one prefix with as many keys", sharedPrefix},
	} {
		group.cases = append(group.cases,
			growthCase{"resume-" + kind.name, kind.title + " resume on one stream, from one revision",
				resumption{watched: kind.watched, perStream: 10 * watchers}.run},
			growthCase{"resume-" + kind.name + "-streams", "the same with ten on each stream, from different revisions",
				resumption{watched: kind.watched, perStream: 10, scattered: true}.run})
	}
	return group
}

// prepareResume loads the shared prefix. The watchers then miss one put of each agent's
// key, and in the middle of those one put in the shared prefix.
func prepareResume(ctx context.Context, s *server, data *growthData) (err error) {
	half := data.size / 2
	if err = putNumbered(ctx, s, data.size, 128, configKey); err != nil {
		return err
	}
	if data.firstMissed, err = putOne(ctx, s, []byte("/other")); err != nil {
		return err
	}
	if err = putNumbered(ctx, s, half, 1, agentKey); err != nil {
		return err
	}
	if data.sharedEvent, err = putOne(ctx, s, configKey(half)); err != nil {
		return err
	}
	if err = putNumbered(ctx, s, data.size-half, 1, func(i int) []byte { return agentKey(half + i) }); err != nil {
		return err
	}
	data.ownEvents, err = modRevisions(ctx, s, prefixRange([]byte("/agents/")))
	return err
}

// modRevisions returns the revision of each key that a Range request finds, in key order.
func modRevisions(ctx context.Context, s *server, request []byte) (revisions []uint64, err error) {
	c, err := s.dial()
	if err != nil {
		return nil, err
	}
	defer c.close()
	response, err := c.unary(ctx, pathRange, request)
	err = errors.Join(err, fields(response, func(field protowire.Number, _ uint64, kv []byte) {
		if field != 2 {
			return
		}
		_ = fields(kv, func(field protowire.Number, v uint64, _ []byte) {
			if field == 3 {
				revisions = append(revisions, v)
			}
		})
	}))
	return revisions, err
}

type resumption struct {
	watched   watchedRange
	perStream int
	scattered bool // each watcher starts at a random revision up to that of its event
}

func (r resumption) request(data *growthData, i int, random *rand.Rand) []byte {
	keys, event := r.watched(data, i)
	start := data.firstMissed
	if r.scattered {
		start += random.Uint64N(event - start + 1)
	}
	return appendBytes(nil, 1, appendNumber(keys, 3, start))
}

func (r resumption) run(ctx context.Context, s *server, data *growthData) error {
	f, err := openFans(s.addr, (data.size+r.perStream-1)/r.perStream)
	if err != nil {
		return err
	}
	data.conns = f.conns
	random := rand.New(rand.NewPCG(1, 2))
	for sent, i := range random.Perm(data.size) {
		stream := sent / r.perStream
		f.conns[stream%watchConns].submit(f.streams[stream], r.request(data, i, random), false)
		if (sent+1)%resumeBatch != 0 && sent+1 != data.size {
			continue
		}
		for _, c := range f.conns {
			c.flush()
		}
		if err = f.wait(ctx, "watchers created", &f.created, int64(sent+1)); err != nil {
			return err
		}
	}
	if err = errors.Join(f.wait(ctx, "events", &f.events, int64(data.size)), awaitSynced(ctx, s)); err != nil {
		return err
	}
	if events := f.events.Load(); events != int64(data.size) {
		return fmt.Errorf("%d watchers received %d events", data.size, events)
	}
	return nil
}

// awaitSynced waits until no watcher lags. A watcher may have its event long before that.
func awaitSynced(ctx context.Context, s *server) error {
	for {
		lagging, err := s.metric(ctx, "etcd_debugging_mvcc_slow_watcher_total")
		if err != nil || lagging == 0 {
			return err
		}
		time.Sleep(50 * time.Millisecond)
	}
}
