package main

// Lists keys as Kubernetes does: in pages, each at the same revision and after the previous page's last key.

import (
	"context"
	"errors"
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
)

func listedKey(i int) []byte { return fmt.Appendf(nil, "/pods/%08d", i) }

func listGrowth(keys int) growthGroup {
	return growthGroup{size: keys, prepare: prepareList, cases: []growthCase{
		{"list", "a list at a past revision, in pages of 500", pagedLists{lists: 1, members: 1}.run},
		{"list-keys", "the same list without values", pagedLists{lists: 1, members: 1, keysOnly: true}.run},
		{"list-members", "the same list, whose pages go to the three members in turn", pagedLists{lists: 1, members: 3}.run},
		{"list-four", "four such lists at once, on one member", pagedLists{lists: 4, members: 1}.run},
	}}
}

// prepareList loads the keys, and then writes among them, so that their revision is a past one.
func prepareList(ctx context.Context, s *server, data *growthData) (err error) {
	if err = putNumbered(ctx, s, data.size, 128, listedKey); err != nil {
		return err
	}
	if data.listRevision, err = putOne(ctx, s, listedKey(0)); err != nil {
		return err
	}
	return putNumbered(ctx, s, data.size/100, 1, func(i int) []byte { return append(listedKey(100*i), 'x') })
}

type pagedLists struct {
	lists, members int
	keysOnly       bool
}

func (p pagedLists) run(ctx context.Context, s *server, data *growthData) (err error) {
	if data.conns, err = dialMembers(s, p.members); err != nil {
		return err
	}
	results := make(chan error, p.lists)
	for range p.lists {
		go func() { results <- p.list(ctx, data) }()
	}
	for range p.lists {
		err = errors.Join(err, <-results)
	}
	return err
}

// list reads all pages, and checks the count of each.
func (p pagedLists) list(ctx context.Context, data *growthData) error {
	start := []byte("/pods/")
	for page := 0; page*listPage < data.size; page++ {
		request := appendBytes(appendBytes(nil, 1, start), 2, []byte("/pods0"))
		request = appendNumber(appendNumber(request, 3, listPage), 4, data.listRevision)
		if p.keysOnly {
			request = appendNumber(request, 8, 1)
		}
		response, err := data.conns[page%len(data.conns)].unary(ctx, pathRange, request)
		count := 0
		if err = errors.Join(err, fields(response, func(field protowire.Number, v uint64, _ []byte) {
			if field == 4 {
				count = int(v)
			}
		})); err != nil {
			return err
		}
		if remaining := data.size - page*listPage; count != remaining {
			return fmt.Errorf("page %d counts %d keys instead of %d", page, count, remaining)
		}
		start = append(listedKey((page+1)*listPage-1), 0)
	}
	return nil
}
