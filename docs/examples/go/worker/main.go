// Worker waits for a lock or an election, and then writes its name to a key every second
// for as long as it holds it. ../../../applications.md explains it.
package main

import (
	"context"
	"errors"
	"flag"
	"log"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

const (
	ttl     = 30
	timeout = 5 * time.Second
)

// acquire waits for the worker's turn, and returns a comparison that holds while it lasts.
type acquire func(session *concurrency.Session, name string) (clientv3.Cmp, error)

func main() {
	endpoints := flag.String("endpoints", "localhost:2379", "HOST:PORT of each member, with commas")
	flag.Parse()
	wait := map[string]acquire{"lock": lock, "elect": elect}[flag.Arg(0)]
	if wait == nil || flag.NArg() != 2 {
		log.Fatal("usage: worker [FLAGS] lock|elect NAME")
	}
	client, err := clientv3.New(clientv3.Config{Endpoints: strings.Split(*endpoints, ","),
		DialKeepAliveTime: 10 * time.Second, DialKeepAliveTimeout: timeout})
	if err != nil {
		log.Fatal(err)
	}
	for {
		log.Print(work(client, wait, flag.Arg(1)))
		time.Sleep(rand.N(timeout))
	}
}

func lock(session *concurrency.Session, _ string) (clientv3.Cmp, error) {
	mutex := concurrency.NewMutex(session, "/chora/locks/report")
	err := mutex.Lock(session.Ctx())
	return mutex.IsOwner(), err
}

func elect(session *concurrency.Session, name string) (clientv3.Cmp, error) {
	election := concurrency.NewElection(session, "/chora/elections/scheduler")
	err := election.Campaign(session.Ctx(), name)
	return clientv3.Compare(clientv3.CreateRevision(election.Key()), "=", election.Rev()), err
}

// work returns the reason why the worker must queue again.
func work(client *clientv3.Client, wait acquire, name string) error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	lease, err := client.Grant(ctx, ttl)
	if err != nil {
		return err
	}
	// The session renews the lease. Close revokes it, which releases the lock.
	session, err := concurrency.NewSession(client, concurrency.WithLease(lease.ID), concurrency.WithTTL(ttl))
	if err != nil {
		return err
	}
	defer session.Close()
	isHolder, err := wait(session, name)
	if err != nil {
		return err
	}
	for ; session.Ctx().Err() == nil; time.Sleep(time.Second) {
		ctx, cancel := context.WithTimeout(session.Ctx(), timeout)
		result, err := client.Txn(ctx).If(isHolder).Then(clientv3.OpPut("/chora/config/worker", strconv.Quote(name))).Commit()
		cancel()
		if err != nil {
			log.Print(err) // An error does not show that the lock is lost.
		} else if !result.Succeeded {
			return errors.New("this worker is no longer the holder")
		}
	}
	return errors.New("the lease is no longer renewed")
}
