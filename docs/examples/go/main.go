// Agent registers a capability in the Chora registry, and prints the keys of each
// capability that it depends on when they change. ../../applications.md explains it.
package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
)

const (
	capabilities = "/chora/capabilities/"
	timeout      = 5 * time.Second
)

// maxPause limits the pause before a retry, which must leave time to renew the lease.
var maxPause time.Duration

func main() {
	folder := flag.String("credentials", "", "folder from chorad app add; the other flags override it")
	endpoints := flag.String("endpoints", "localhost:2379", "HOST:PORT of each member, with commas")
	ca := flag.String("cacert", "", "CA certificate; turns on TLS")
	cert := flag.String("cert", "", "client certificate")
	key := flag.String("key", "", "key of the client certificate")
	user := flag.String("user", "", "user that logs in with $REGISTRY_PASSWORD")
	ttl := flag.Int64("ttl", 30, "seconds until a dead agent's health key disappears")
	needs := flag.String("dependencies", "", "namespaces to watch instead of its own, with commas")
	all := flag.Bool("watch-all", false, "print the whole registry after each change; does not scale")
	flag.Parse()
	if flag.NArg() != 1 {
		log.Fatal("usage: agent [FLAGS] NAMESPACE")
	}
	password := os.Getenv("REGISTRY_PASSWORD")
	if *folder != "" {
		file := func(name string) string { return filepath.Join(*folder, name) }
		*endpoints = readLine(file("endpoints"))
		if exists(file("ca.pem")) {
			*ca = file("ca.pem")
		}
		if exists(file("client.pem")) {
			*cert, *key = file("client.pem"), file("client.key")
		}
		if exists(file("password")) {
			*user, password = readLine(file("user")), readLine(file("password"))
		}
		flag.Parse() // The other flags override the folder.
	}
	if *ca == "" && (*cert != "" || *key != "") {
		log.Fatal("--cert and --key need --cacert")
	}
	namespace := flag.Arg(0)
	dependencies := strings.FieldsFunc(*needs, func(r rune) bool { return r == ',' })
	maxPause = min(max(time.Duration(*ttl)*time.Second/6, time.Second), timeout)

	// By default, gRPC waits for up to two minutes before it reconnects.
	reconnect := grpc.ConnectParams{Backoff: backoff.DefaultConfig, MinConnectTimeout: 20 * time.Second}
	reconnect.Backoff.MaxDelay = maxPause
	config := clientv3.Config{
		Endpoints:            strings.Split(*endpoints, ","),
		DialTimeout:          timeout,
		DialKeepAliveTime:    10 * time.Second,
		DialKeepAliveTimeout: timeout,
		DialOptions:          []grpc.DialOption{grpc.WithConnectParams(reconnect)},
		Username:             *user,
		Password:             password,
	}
	var err error
	if *ca != "" {
		files := transport.TLSInfo{TrustedCAFile: *ca, CertFile: *cert, KeyFile: *key}
		if config.TLS, err = files.ClientConfig(); err != nil {
			log.Fatal(err)
		}
	}
	// With a password, New logs in, which fails while the cluster has no leader.
	var client *clientv3.Client
	retry("connect", func() error {
		client, err = clientv3.New(config)
		return err
	})
	defer client.Close()

	for _, prefix := range watchedPrefixes(namespace, dependencies, *all) {
		go retry("watch "+prefix, func() error { return follow(client, prefix) })
	}
	stayRegistered(client, namespace, dependencies, *ttl)
}

func watchedPrefixes(namespace string, dependencies []string, all bool) (prefixes []string) {
	if all {
		return []string{capabilities}
	}
	if len(dependencies) == 0 {
		dependencies = []string{namespace}
	}
	for _, name := range dependencies {
		prefixes = append(prefixes, capabilities+name+"/")
	}
	return prefixes
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return !errors.Is(err, os.ErrNotExist)
}

func readLine(path string) string {
	text, err := os.ReadFile(path)
	if err != nil {
		log.Fatal(err)
	}
	return strings.TrimRight(strings.TrimPrefix(string(text), "\ufeff"), "\r\n")
}

// retry repeats a task until it succeeds. A failed write may have been applied, so
// the task must be safe to run twice.
func retry(name string, task func() error) {
	for limit := time.Second; ; limit = min(2*limit, maxPause) {
		start := time.Now()
		err := task()
		if err == nil {
			return
		}
		if time.Since(start) > time.Minute { // The task has worked, so this is a new outage.
			limit = time.Second
		}
		pause := rand.N(limit) // Agents that fail together must not retry together.
		log.Printf("%s: %v; retrying in %.3f s", name, err, pause.Seconds())
		time.Sleep(pause)
	}
}

// stayRegistered keeps its lease through every error, and registers again only when
// the cluster reports that the lease is gone.
func stayRegistered(client *clientv3.Client, namespace string, dependencies []string, ttl int64) {
	key := capabilities + namespace + "/health"
	for {
		var lease clientv3.LeaseID
		retry("register", func() (err error) {
			lease, err = register(client, namespace, dependencies, ttl)
			return err
		})
		retry("renew", func() error { return renew(client, key, lease) })
		log.Print("the lease is gone; registering again")
	}
}

// register publishes the capability, and returns a new lease. It writes no key that agents share.
func register(client *clientv3.Client, namespace string, dependencies []string, ttl int64) (clientv3.LeaseID, error) {
	prefix := capabilities + namespace + "/"
	metadata := map[string]string{
		"dc_identifier": namespace, "dc_title": "Example", "dc_description": "An agent in Go"}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	_, err := client.Txn(ctx).Then(
		clientv3.OpPut(prefix+"metadata", encode(metadata)),
		clientv3.OpPut(prefix+"type", `"service"`),
		clientv3.OpPut(prefix+"version", `"1.0.0"`),
		clientv3.OpPut(prefix+"dependencies", encode(dependencies)),
	).Commit()
	if err != nil {
		return 0, err
	}
	lease, err := client.Grant(ctx, ttl)
	if err != nil {
		return 0, err
	}
	return lease.ID, nil
}

// renew sends a heartbeat after each renewal. It returns nil when the lease is gone.
func renew(client *clientv3.Client, key string, lease clientv3.LeaseID) error {
	// The renewals last as long as their context, so it has no timeout.
	renewing, stop := context.WithCancel(context.Background())
	defer stop()
	renewals, err := client.KeepAlive(renewing, lease)
	if err != nil {
		return err
	}
	for range renewals {
		if err := heartbeat(client, key, lease); err != nil {
			return err
		}
	}
	// The channel also closes if responses are overdue, so the lease may still exist.
	if err := heartbeat(client, key, lease); !errors.Is(err, rpctypes.ErrLeaseNotFound) {
		return cmp.Or(err, errors.New("the renewals got no response"))
	}
	return nil
}

// heartbeat uses compare-and-swap, so that a delayed write cannot replace a later one.
func heartbeat(client *clientv3.Client, key string, lease clientv3.LeaseID) error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	current, err := client.Get(ctx, key)
	if err != nil {
		return err
	}
	var revision int64 // A missing key compares as revision 0.
	if len(current.Kvs) > 0 {
		revision = current.Kvs[0].ModRevision
	}
	now := encode(time.Now().UTC().Format(time.RFC3339))
	result, err := client.Txn(ctx).
		If(clientv3.Compare(clientv3.ModRevision(key), "=", revision)).
		Then(clientv3.OpPut(key, now, clientv3.WithLease(lease))).Commit()
	if err == nil && !result.Succeeded {
		return errors.New("the health key changed during the heartbeat")
	}
	return err
}

// follow lists the prefix, and keeps that view current until the watch fails.
func follow(client *clientv3.Client, prefix string) error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	listing, err := client.Get(ctx, prefix, clientv3.WithPrefix())
	if err != nil {
		return err
	}
	view := map[string]string{}
	for _, kv := range listing.Kvs {
		view[string(kv.Key)] = string(kv.Value)
	}
	changed(prefix, view, listing.Header.Revision)

	// client.Watch resumes after a reconnect, even if the cluster's data was reset.
	watching, stop := context.WithCancel(clientv3.WithRequireLeader(context.Background()))
	defer stop()
	watch, err := pb.NewWatchClient(client.ActiveConnection()).Watch(watching)
	if err != nil {
		return err
	}
	// Recv reports why a Send failed.
	_ = watch.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{
		CreateRequest: &pb.WatchCreateRequest{
			Key:           []byte(prefix),
			RangeEnd:      []byte(clientv3.GetPrefixRangeEnd(prefix)),
			StartRevision: listing.Header.Revision + 1,
		}}})
	for {
		response, err := watch.Recv()
		switch {
		case err != nil:
			return err
		case response.CompactRevision != 0:
			return rpctypes.ErrCompacted
		case response.Canceled:
			return errors.New(response.CancelReason)
		}
		for _, event := range response.Events {
			if event.Type == clientv3.EventTypeDelete {
				delete(view, string(event.Kv.Key))
			} else {
				view[string(event.Kv.Key)] = string(event.Kv.Value)
			}
		}
		// The header's revision can be ahead of the events that have arrived.
		if n := len(response.Events); n > 0 {
			changed(prefix, view, response.Events[n-1].Kv.ModRevision)
		}
	}
}

// changed is the place for the application's own work. Each prefix has its own goroutine.
func changed(prefix string, view map[string]string, revision int64) {
	line := map[string]any{"revision": revision, "keys": view}
	if prefix != capabilities {
		line["prefix"] = prefix
	}
	fmt.Println(encode(line))
}

func encode(value any) string {
	text, _ := json.Marshal(value) // Strings and numbers always encode.
	return string(text)
}
