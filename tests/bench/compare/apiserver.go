package main

// Measures creates, updates and paged lists through a real Kubernetes API server.

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
)

const (
	apiPage = 500
	// uncachedResource has no watch cache, so its lists read the store.
	uncachedResource = "secrets"
)

var apiClients = []int{1, 8, 64}

// An apiLoad is a row for each number of clients. `call` makes the i-th of its requests.
type apiLoad struct {
	name, title string
	requests    int
	call        func(ctx context.Context, c apiClient, namespace string, i int) error
}

func apiObject(i int, fill string) string {
	return fmt.Sprintf(`{"metadata": {"name": "object-%d"}, "data": {"value": %q}}`, i, strings.Repeat(fill, 1024))
}

func apiCreate(resource string, objects int) apiLoad {
	return apiLoad{"create", "create a ConfigMap of 1 KB", objects,
		func(ctx context.Context, c apiClient, namespace string, i int) error {
			_, err := c.call(ctx, "POST", "namespaces/"+namespace+"/"+resource, apiObject(i, "a"))
			return err
		}}
}

func apiLoads(objects int) []apiLoad {
	list := fmt.Sprintf("list %s objects in pages of %d, ", amount(objects), apiPage)
	return []apiLoad{
		apiCreate("configmaps", objects),
		{"update", "update it", objects, func(ctx context.Context, c apiClient, namespace string, i int) error {
			_, err := c.call(ctx, "PUT", fmt.Sprintf("namespaces/%s/configmaps/object-%d", namespace, i), apiObject(i, "b"))
			return err
		}},
		{"list", list + "from the watch cache", 128, func(ctx context.Context, c apiClient, namespace string, _ int) error {
			return c.list(ctx, "namespaces/"+namespace+"/configmaps", objects)
		}},
		{"uncached", list + "from the store", 64, func(ctx context.Context, c apiClient, _ string, _ int) error {
			return c.list(ctx, "namespaces/default/"+uncachedResource, objects)
		}},
	}
}

func apiServerWork(o overloadOptions) work {
	objects := o.scaled(2560)
	w := work{name: "apiserver", group: "apiserver", asked: true, members: 3, tls: true,
		flags: []string{"--watch-progress-notify-interval=5s"}}
	for _, load := range apiLoads(objects) {
		for _, clients := range apiClients {
			w.rows = append(w.rows, row{name: fmt.Sprint(load.name, "-", clients), title: fmt.Sprintf("%s; clients: %d", load.title, clients)})
		}
	}
	w.run = func(ctx context.Context, b *bench, s *server) (samples, error) {
		api, err := startAPIServer(ctx, b, s)
		if err != nil {
			return nil, err
		}
		defer api.kill()
		if _, err := apiCreate(uncachedResource, objects).run(ctx, api, "default", 8); err != nil {
			return nil, err
		}
		out := samples{}
		for _, clients := range apiClients {
			namespace := fmt.Sprint("clients-", clients)
			if _, err := newAPIClient(api).call(ctx, "POST", "namespaces", fmt.Sprintf(`{"metadata": {"name": %q}}`, namespace)); err != nil {
				return out, err
			}
			for _, load := range apiLoads(objects) {
				result, err := measured(s, load.requests, func() (sample, error) { return load.run(ctx, api, namespace, clients) })
				if err != nil {
					return out, err
				}
				out[fmt.Sprint(load.name, "-", clients)] = result
			}
		}
		return out, nil
	}
	return w
}

// run divides the requests between clients that each wait for their response.
func (l apiLoad) run(ctx context.Context, api *server, namespace string, count int) (sample, error) {
	clients := make([]apiClient, count)
	for n := range clients {
		clients[n] = newAPIClient(api)
		defer clients[n].CloseIdleConnections()
		if _, err := clients[n].call(ctx, "GET", "namespaces/default", ""); err != nil {
			return sample{}, err
		}
	}
	lasted, errs, began := make([]time.Duration, l.requests), make([]error, count), time.Now()
	var all sync.WaitGroup
	for n, client := range clients {
		all.Go(func() {
			for i := n; i < l.requests && errs[n] == nil; i += count {
				sent := time.Now()
				errs[n] = l.call(ctx, client, namespace, i)
				lasted[i] = time.Since(sent)
			}
		})
	}
	all.Wait()
	return sample{rate: float64(l.requests) / time.Since(began).Seconds(), p: percentiles(lasted)}, errors.Join(errs...)
}

// list reads all pages, and checks the number of objects.
func (c apiClient) list(ctx context.Context, path string, want int) error {
	got := 0
	for token, first := "", true; first || token != ""; first = false {
		page, err := c.call(ctx, "GET", fmt.Sprintf("%s?limit=%d&continue=%s", path, apiPage, url.QueryEscape(token)), "")
		if err != nil {
			return err
		}
		// The prefix precedes an envelope, whose field 2 is the list. That has its metadata in 1 and its items in 2.
		list := submessages(bytes.TrimPrefix(page, []byte("k8s\x00")), 2)
		if len(list) != 1 {
			return fmt.Errorf("%s has returned no list", path)
		}
		got += len(submessages(list[0], 2))
		token = ""
		for _, metadata := range submessages(list[0], 1) {
			for _, next := range submessages(metadata, 3) {
				token = string(next)
			}
		}
	}
	if got != want {
		return fmt.Errorf("%s has %d objects instead of %d", path, got, want)
	}
	return nil
}

// submessages returns each occurrence of a field, up to the first malformed byte.
func submessages(message []byte, wanted protowire.Number) (found [][]byte) {
	_ = fields(message, func(field protowire.Number, _ uint64, content []byte) {
		if field == wanted {
			found = append(found, content)
		}
	})
	return found
}
