package main

// Implements the faulty agent of fleet-faulty. It repeats one step at full speed until its
// fault has the full extent, and then slowly until it is stopped.

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
)

const (
	faultyAgentName = "careless"
	faultyFolder    = fleetAgentsPrefix + faultyAgentName + "/"
	floodValueBytes = 100e3
	faultyStepPause = 200 * time.Millisecond
)

// An agentFault is one way to misbehave. Each has its own address, so that the doctor's finding
// about one fault cannot pass for a finding about the next.
type agentFault struct {
	name, source string
	culprit      string // the text that the doctor must print
	steps        int    // at full speed
	step         func(ctx context.Context, a *faultyAgent) error
	extent       string // the title of the figure that `reached` returns
	reached      func(*faultyAgent, *memberMeter) (figure string, complete bool)
}

func agentFaults(limits faultyLimits, short bool) []agentFault {
	puts, swaps := 2*limits.quotaBytes/floodValueBytes, 600
	if short {
		swaps = 100
	}
	return []agentFault{
		{name: "flood", source: "127.0.0.101", culprit: faultyAgentName, steps: puts, step: floodFolder,
			extent: "puts of 100 kB, for twice the quota",
			reached: func(a *faultyAgent, _ *memberMeter) (string, bool) {
				sent, accepted := int(a.steps.Load()), int(a.succeeded.Load())
				return fmt.Sprintf("%s sent, %s accepted", amount(sent), amount(accepted)), sent >= puts && accepted > 0
			}},
		{name: "leak", source: "127.0.0.102", culprit: "127.0.0.102", steps: limits.leaked,
			step: leakClient, extent: fmt.Sprintf("descriptors of a member that allows %s clients", amount(limits.connections)),
			reached: func(_ *faultyAgent, meter *memberMeter) (string, bool) {
				usage, _ := meter.usage() // The end of the phase reports an error.
				return amount(usage.descriptors), usage.descriptors >= limits.connections
			}},
		{name: "swap", source: "127.0.0.103", culprit: "127.0.0.103", steps: swaps, step: failSwap,
			extent: "failed swaps of 1 MB",
			reached: func(a *faultyAgent, _ *memberMeter) (string, bool) {
				failed := int(a.succeeded.Load())
				return amount(failed), failed >= swaps
			}},
	}
}

type faultyAgent struct {
	cluster          *server
	source           string
	clients          []*clientv3.Client // the first is its own, and the others are leaked
	steps, succeeded atomic.Int64
	stop             func() // closes the clients
}

// startFaultyAgent returns after the steps at full speed.
func startFaultyAgent(ctx context.Context, cluster *server, fault agentFault) (*faultyAgent, error) {
	client, err := clientFrom(cluster, fault.source)
	if err != nil {
		return nil, err
	}
	a := &faultyAgent{cluster: cluster, source: fault.source, clients: []*clientv3.Client{client}}
	ctx, cancel := context.WithCancel(ctx)
	step := func() {
		limited, cancel := context.WithTimeout(ctx, heartbeatTimeout)
		defer cancel()
		if fault.step(limited, a) == nil {
			a.succeeded.Add(1)
		}
		a.steps.Add(1)
	}
	for i := 0; i < fault.steps && ctx.Err() == nil; i++ {
		step()
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for sleepUntil(ctx, time.Now().Add(faultyStepPause)) == nil {
			step()
		}
	}()
	a.stop = func() {
		cancel()
		<-ended
		// Each Close waits for several goroutines, which is slow on a busy machine.
		var closing sync.WaitGroup
		for _, client := range a.clients {
			closing.Go(func() { _ = client.Close() })
		}
		closing.Wait()
	}
	return a, nil
}

func floodFolder(ctx context.Context, a *faultyAgent) error {
	_, err := a.clients[0].Put(ctx, fmt.Sprint(faultyFolder, a.steps.Load()), strings.Repeat("x", floodValueBytes))
	return err
}

// leakClient leaves a client with a watch on each member, because a member closes idle
// connections at its limit anyway. Watch blocks while the member does not accept the client.
func leakClient(_ context.Context, a *faultyAgent) error {
	for _, m := range a.cluster.members() {
		client, err := clientOf([]string{m.addr}, a.source)
		if err != nil {
			return err
		}
		a.clients = append(a.clients, client)
		go client.Watch(client.Ctx(), faultyFolder+"task")
	}
	time.Sleep(time.Millisecond)
	return nil
}

// failSwap is "create if missing" for a key that exists. It is outside the flooded folder, whose
// limit could refuse the request before it reaches the WAL.
func failSwap(ctx context.Context, a *faultyAgent) error {
	const key = fleetAgentsPrefix + faultyAgentName + "-state/state"
	if a.steps.Load() == 0 {
		if _, err := a.clients[0].Put(ctx, key, "old"); err != nil {
			return err
		}
	}
	_, err := a.clients[0].Txn(ctx).If(clientv3.Compare(clientv3.CreateRevision(key), "=", 0)).
		Then(clientv3.OpPut(key, strings.Repeat("x", 990e3))).Commit()
	return err
}

// clientFrom returns a client of all members that connects from this address.
func clientFrom(cluster *server, source string) (*clientv3.Client, error) {
	return clientOf(strings.Split(cluster.endpoints(), ","), source)
}

func clientOf(endpoints []string, source string) (*clientv3.Client, error) {
	return clientv3.New(clientv3.Config{Endpoints: endpoints, Logger: zap.NewNop(),
		DialOptions: []grpc.DialOption{dialFrom(source)}})
}
