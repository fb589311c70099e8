package main

// Measures a paged list of 200 MB, alone and beside a slow writer.

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"time"
)

const (
	listKeys   = 100000
	listValue  = 2048
	listPage   = 500
	listPuts   = 20 // per second
	listRounds = 5
)

func listWork() work {
	return work{name: "list", group: "list", run: runList, rows: []row{
		{name: "list", unit: "ms", aims: []aim{{of: "value", atMost: 0.5}},
			title: "list 100,000 keys of 2 KB in pages of 500"},
		{name: "list-writer", unit: "ms", aims: []aim{{of: "value", atMost: 0.5},
			{of: "value", row: "list", atMost: 1.25}},
			title: "the same list, concurrently with 20 puts/s"},
	}}
}

// timeList returns the milliseconds that one list takes. Keys are evenly
// distributed, so each page's first key is known without decoding the last page.
func timeList(ctx context.Context, c *conn) (float64, error) {
	const pages = listKeys / listPage
	var total int64
	began := time.Now()
	for i := range uint64(pages) {
		first := binary.BigEndian.AppendUint64(nil, math.MaxUint64/pages*i)
		size, err := c.swallow(ctx, pathRange, fromKey(first, listPage))
		if err != nil {
			return 0, err
		}
		total += size
	}
	if total < listKeys*listValue*9/10 {
		return 0, fmt.Errorf("the list returned only %d bytes", total)
	}
	return time.Since(began).Seconds() * 1000, nil
}

func timeListWithWriter(ctx context.Context, s *server, c *conn) (float64, error) {
	writer, err := startCalls(s.addr, listPuts, "", pathPut, func() []byte {
		return putRequest(nil, key(0), value(listValue))
	})
	if err != nil {
		return 0, err
	}
	time.Sleep(warmUp)
	took, err := timeList(ctx, c)
	return took, errors.Join(err, writer.finish())
}

// runList alternates between the two cases and reports the median of each.
func runList(ctx context.Context, _ *bench, s *server) (samples, error) {
	if _, err := load(ctx, s.addr, 0, listKeys, listValue); err != nil {
		return nil, err
	}
	if err := s.calm(ctx); err != nil {
		return nil, err
	}
	c, err := dial(s.addr)
	if err != nil {
		return nil, err
	}
	defer c.close()
	var alone, withWriter []float64
	for range listRounds {
		time.Sleep(warmUp)
		took, err := timeList(ctx, c)
		if err != nil {
			return nil, err
		}
		alone = append(alone, took)
		if took, err = timeListWithWriter(ctx, s, c); err != nil {
			return nil, err
		}
		withWriter = append(withWriter, took)
	}
	return samples{"list": {value: median(alone)},
		"list-writer": {value: median(withWriter)}}, nil
}
