package main

// Checks that a recovered member has the right data, and how it received them.

import (
	"context"
	"errors"
	"fmt"
	"regexp"
)

const pathHashKV = "/etcdserverpb.Maintenance/HashKV"

// The counter starts from 0 with each process.
var snapshotReceived = regexp.MustCompile(`\netcd_network_snapshot_receive_success\{[^}]*\} [1-9]`)

// contents identify a member's data. The hash covers all revisions.
type contents struct{ revision, keys, hash uint64 }

func contentsOf(ctx context.Context, m *server) (contents, error) {
	const countOnlyField, countField, hashField = 9, 4, 2
	counted, err := m.request(ctx, pathRange, appendNumber(fromKey([]byte{0}, 0), countOnlyField, 1))
	if err != nil {
		return contents{}, err
	}
	revision, err1 := headerRevision(counted)
	hashed, err2 := m.request(ctx, pathHashKV, appendNumber(nil, 1, revision))
	return contents{revision, numberField(counted, countField), numberField(hashed, hashField)}, errors.Join(err1, err2)
}

func (want contents) checkAt(ctx context.Context, m *server) error {
	got, err := contentsOf(ctx, m)
	if err == nil && (got != want || got.keys == 0) {
		err = fmt.Errorf("the recovered member has %+v, but the cluster had %+v", got, want)
	}
	return err
}

func checkSnapshotUse(ctx context.Context, m *server, expected bool) error {
	var received bool
	err := awaitPage(ctx, m.url(m.addr)+"/metrics", func(page []byte) bool {
		received = snapshotReceived.Match(page)
		return true
	})
	switch {
	case err != nil || received == expected:
		return err
	case received:
		return errors.New("the member received a snapshot, because the leader no longer had the entries; reduce --size")
	}
	return errors.New("the member received no snapshot")
}
