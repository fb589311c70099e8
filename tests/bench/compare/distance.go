package main

// Measures requests to three members that are far from each other. The clients are near.

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"
)

const (
	distanceKeys  = 1000
	distanceLease = 1
	// The concurrent clients share connections to all members.
	distanceConns, distanceDepth = 30, 10
)

// A distanceCall is one kind of request. Each renewal has a stream of its own.
type distanceCall struct {
	name, title, path string
	body              func() []byte
}

// A distanceLoad is one row. Its clients each wait for their response.
type distanceLoad struct {
	name, title string
	call        distanceCall
	depth       int
	dial        func(leader *server) ([]*conn, error)
}

func renewalRequest() []byte { return appendNumber(nil, 1, distanceLease) }

func distanceLoads() (all []distanceLoad) {
	v := value(valueSize)
	put := distanceCall{"put", "put", pathPut, func() []byte { return putRequest(nil, key(rand.IntN(distanceKeys)), v) }}
	read := distanceCall{"read", "linearizable read", pathRange,
		func() []byte { return rangeRequest(key(rand.IntN(distanceKeys)), false) }}
	for _, c := range []distanceCall{put, read, {"renew", "lease renewal", pathLeaseKeepAlive, renewalRequest}} {
		all = append(all,
			distanceLoad{c.name + "-leader", "1 client at the leader: " + c.title, c, 1,
				func(leader *server) ([]*conn, error) { return dialAll(leader.addr, 1) }},
			distanceLoad{c.name + "-follower", "1 client at a follower: " + c.title, c, 1,
				func(leader *server) ([]*conn, error) { return dialAll(leader.others[0].addr, 1) }})
	}
	for _, c := range []distanceCall{put, read} {
		all = append(all, distanceLoad{c.name + "-many",
			fmt.Sprintf("%d clients at all members: %s", distanceConns*distanceDepth, c.title), c, distanceDepth,
			func(leader *server) ([]*conn, error) { return dialMembers(leader, distanceConns) }})
	}
	return all
}

func distanceWorks() (all []work) {
	for _, roundTripMS := range []int{1, 30} {
		w := work{name: fmt.Sprint("distance-", roundTripMS), group: "distance", asked: true, members: 3,
			proxied: true, peerDelay: time.Duration(roundTripMS) * time.Millisecond / 2}
		for _, l := range distanceLoads() {
			w.rows = append(w.rows, row{name: w.name + "-" + l.name, title: fmt.Sprintf("%d ms, %s", roundTripMS, l.title)})
		}
		w.run = func(ctx context.Context, b *bench, s *server) (samples, error) {
			return measureDistance(ctx, s, w.name, b.steadyFor*3/10)
		}
		all = append(all, w)
	}
	return all
}

func measureDistance(ctx context.Context, s *server, name string, each time.Duration) (samples, error) {
	leader, err := leaderOf(ctx, s)
	if err == nil {
		err = prepareDistance(ctx, leader)
	}
	if err != nil {
		return nil, err
	}
	out, term := samples{}, highestTerm(ctx, s)
	for _, l := range distanceLoads() {
		conns, err := l.dial(leader)
		if err != nil {
			return nil, err
		}
		parts, err := measureCalls(s, l.name, func() *steady {
			return saturate(conns, l.depth, func(int) (string, []byte) { return l.call.path, l.call.body() })
		}, func() error { return sleepUntil(ctx, time.Now().Add(each)) })
		if err != nil {
			return nil, fmt.Errorf("%s: %w", l.title, err)
		}
		out[name+"-"+l.name] = parts[l.name]
	}
	if highestTerm(ctx, s) != term {
		return nil, errors.New("the leader changed during the run; repeat it on an idle machine")
	}
	return out, nil
}

// prepareDistance creates the keys and the lease. The loads do not read responses, so it
// also checks that a renewal succeeds at each member.
func prepareDistance(ctx context.Context, leader *server) error {
	const ttl = 3600
	_, err1 := load(ctx, leader.addr, 0, distanceKeys, valueSize)
	_, err2 := leader.request(ctx, pathLeaseGrant, appendNumber(appendNumber(nil, 1, ttl), 2, distanceLease))
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	for _, m := range leader.members() {
		if response, err := m.request(ctx, pathLeaseKeepAlive, renewalRequest()); err != nil || !isAlive(response) {
			return errors.Join(fmt.Errorf("%s did not renew the lease", m.name), err)
		}
	}
	return calmAll(ctx, leader.members())
}
