package main

// Defines the loads of the overload table and the data that they need.

import (
	"context"
	"encoding/binary"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
)

const (
	pathDeleteRange = "/etcdserverpb.KV/DeleteRange"
	pathLeaseRevoke = "/etcdserverpb.Lease/LeaseRevoke"

	bulkLease = 7
	bulkValue = 100
)

func overloads(o overloadOptions) []overload {
	conns, puts := o.scaled(400), o.scaled(80000)
	keys, leased, read := o.scaled(1000000), o.scaled(500000), o.scaled(200000)
	count := func(n int) string {
		whole, _, _ := strings.Cut(number(float64(n)), ".")
		return whole
	}
	return []overload{
		{name: "overload-puts", seconds: 0.5, ratio: 0.1, growthMB: 400,
			title: fmt.Sprintf("%s connections x 100 concurrent puts of 16 KB, %s in all",
				count(conns), count(puts)),
			load: func(ctx context.Context, leader, _ *server) (int, error) {
				return concurrently(ctx, leader, conns, 100, puts, pathPut,
					putRequest(nil, bulkKey(0), value(16<<10)))
			}},
		{name: "overload-delete", seconds: 0.7, ratio: 0.1, growthMB: 200,
			title:   fmt.Sprintf("`del --prefix` of %s keys", count(keys)),
			prepare: fill(keys, bulkValue, 0), load: once(pathDeleteRange, bulkRange())},
		{name: "overload-watch", seconds: 0.7, ratio: 0.1, growthMB: 300,
			title:   "the same with three `--prev-kv` watchers at the follower",
			prepare: fill(keys, bulkValue, 0), load: deleteWatched(keys)},
		{name: "overload-revoke", seconds: 0.5, ratio: 0.1, growthMB: 100,
			title:   fmt.Sprintf("revoking a lease with %s keys", count(leased)),
			prepare: fill(leased, bulkValue, bulkLease),
			load:    once(pathLeaseRevoke, appendNumber(nil, 1, bulkLease))},
		{name: "overload-txn", seconds: 0.1, growthMB: 128,
			title: fmt.Sprintf("8 read-only transactions, each a range of %s MB",
				count(max(1, read/1000))),
			prepare: fill(read, 1000, 0),
			load: func(ctx context.Context, leader, _ *server) (int, error) {
				return concurrently(ctx, leader, 8, 1, 8, pathTxn,
					appendBytes(nil, 2, appendBytes(nil, 1, bulkRange())))
			}},
	}
}

func bulkKey(i int) []byte { return fmt.Appendf(nil, "bulk/%027d", i) }

// bulkRange covers all keys of bulkKey. Range, delete and watch requests share
// these two fields.
func bulkRange() []byte {
	return appendBytes(appendBytes(nil, 1, []byte("bulk/")), 2, []byte("bulk0"))
}

// fill puts n keys in transactions. A lease other than 0 is granted and attached.
func fill(n, size int, lease uint64) func(context.Context, *server) error {
	return func(ctx context.Context, s *server) error {
		if lease != 0 {
			grant := appendNumber(appendNumber(nil, 1, 3600), 2, lease)
			if _, err := s.request(ctx, pathLeaseGrant, grant); err != nil {
				return err
			}
		}
		// A request must fit HTTP/2's initial window.
		each, v := min(128, 48<<10/(size+keySize)), value(size)
		_, err := flood(ctx, s.addr, (n+each-1)/each, 4, pathTxn, func(i int) (body []byte) {
			for k := i * each; k < min(n, (i+1)*each); k++ {
				put := appendNumber(putRequest(nil, bulkKey(k), v), 3, lease)
				body = appendBytes(body, 2, appendBytes(nil, 2, put))
			}
			return body
		})
		return err
	}
}

// concurrently sends one request n times, with depth calls in flight on each
// connection. It discards the responses and returns the number of failures.
func concurrently(ctx context.Context, s *server, conns, depth, n int, path string,
	body []byte) (int, error) {
	all, err := openClients(ctx, s.addr, conns)
	if err != nil {
		return 0, err
	}
	defer closeAll(all)
	var sent, failed atomic.Int64
	var group sync.WaitGroup
	for i := range conns * depth {
		group.Go(func() {
			for sent.Add(1) <= int64(n) && ctx.Err() == nil {
				if _, err := all[i%conns].swallow(ctx, path, body); err != nil {
					failed.Add(1)
				}
			}
		})
	}
	group.Wait()
	return int(failed.Load()), ctx.Err()
}

// once is a load of one request at the leader.
func once(path string, body []byte) func(context.Context, *server, *server) (int, error) {
	return func(ctx context.Context, leader, _ *server) (int, error) {
		return concurrently(ctx, leader, 1, 1, 1, path, body)
	}
}

// deleteWatched deletes the keys, and waits until three watchers have the events.
func deleteWatched(keys int) func(context.Context, *server, *server) (int, error) {
	return func(ctx context.Context, leader, follower *server) (int, error) {
		ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
		defer cancel()
		conns, err := dialAll(follower.addr, 3)
		if err != nil {
			return 0, err
		}
		defer closeAll(conns)
		var streams []<-chan int
		for _, c := range conns {
			sizes := messageSizes(c, pathWatch, appendBytes(nil, 1, appendNumber(bulkRange(), 6, 1)))
			if err := receive(ctx, sizes, 1); err != nil {
				return 0, fmt.Errorf("cannot create a watcher: %w", err)
			}
			streams = append(streams, sizes)
		}
		failed, err := once(pathDeleteRange, bulkRange())(ctx, leader, follower)
		for _, sizes := range streams {
			if receive(ctx, sizes, keys*(2*keySize+bulkValue)) != nil {
				failed++
			}
		}
		return failed, err
	}
}

// messageSizes opens a stream and reports the size of each complete response,
// without keeping its bytes. The channel is closed when the stream ends.
func messageSizes(c *conn, path string, body []byte) <-chan int {
	sizes := make(chan int, 16)
	var prefix []byte
	left := 0
	c.submit(&call{path: path, onEnd: func(*call, error) { close(sizes) },
		onData: func(b []byte) {
			for len(b) > 0 {
				if len(prefix) < 5 {
					if prefix, b = append(prefix, b[0]), b[1:]; len(prefix) == 5 {
						left = int(binary.BigEndian.Uint32(prefix[1:]))
					}
					continue
				}
				n := min(left, len(b))
				if b, left = b[n:], left-n; left == 0 {
					sizes <- int(binary.BigEndian.Uint32(prefix[1:]))
					prefix = prefix[:0]
				}
			}
		}}, body, false)
	c.flush()
	return sizes
}

// receive waits for the next response, which must have at least that many bytes.
func receive(ctx context.Context, sizes <-chan int, atLeast int) error {
	select {
	case size := <-sizes:
		if size < atLeast {
			return fmt.Errorf("a response has %d bytes instead of at least %d", size, atLeast)
		}
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// request makes one call on a connection of its own.
func (s *server) request(ctx context.Context, path string, body []byte) ([]byte, error) {
	c, err := dial(s.addr)
	if err != nil {
		return nil, err
	}
	defer c.close()
	return c.unary(ctx, path, body)
}

func numberField(message []byte, wanted protowire.Number) (n uint64) {
	_ = fields(message, func(field protowire.Number, v uint64, _ []byte) {
		if field == wanted {
			n = v
		}
	})
	return n
}
