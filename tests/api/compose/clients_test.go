package compose

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"chorad.tests/api/harness"
)

const (
	writerPrefix = "/chora/writer/"
	capabilities = "/chora/capabilities/"
	callTimeout  = 5 * time.Second
	// restoreBump is the least by which a restore raises the revision.
	restoreBump = 1_000_000_000
)

// viewLine matches the lines of an agent's output that are not its log.
var viewLine = regexp.MustCompile(`(?m)^\{.*\n`)

// clients are a writer and both example agents, which run on the host.
type clients struct {
	c          *checkout
	programs   map[string][]string
	config     clientv3.Config
	agentFlags []string
	agents     map[string]*harness.Background
	stop       func()

	mu           sync.Mutex
	written      int
	acknowledged map[string]int64 // the revision of each key
	newest       int64
}

// startClients starts clients that have no credentials.
func startClients(c *checkout) *clients {
	l := &clients{c: c, programs: harness.ExampleAgents(c.t), acknowledged: map[string]int64{}}
	endpoints := "localhost:2379,localhost:2389,localhost:2399"
	l.start(clientv3.Config{Endpoints: strings.Split(endpoints, ",")}, "--endpoints", endpoints)
	c.t.Cleanup(func() { l.stop() })
	l.check()
	return l
}

// useFolder restarts the clients with the certificate of an application.
func (l *clients) useFolder(name string) {
	folder := filepath.Join(l.c.dir, "apps", name)
	endpoints, err := os.ReadFile(folder + "/endpoints")
	harness.Must(l.c.t, err)
	files := transport.TLSInfo{TrustedCAFile: folder + "/ca.pem", CertFile: folder + "/client.pem", KeyFile: folder + "/client.key"}
	tls, err := files.ClientConfig()
	harness.Must(l.c.t, err)
	l.stop()
	l.start(clientv3.Config{Endpoints: strings.Split(strings.TrimSpace(string(endpoints)), ","), TLS: tls}, "--credentials", folder)
}

func (l *clients) start(config clientv3.Config, agentFlags ...string) {
	config.Logger = zap.NewNop()
	l.config, l.agentFlags, l.agents = config, agentFlags, map[string]*harness.Background{}
	for language, command := range l.programs {
		// Nothing is inherited, because Python's gRPC would obey proxy variables.
		l.agents[language] = harness.RunInBackground(l.c.t, "env", slices.Concat([]string{"-i"}, command,
			agentFlags, []string{"--dependencies", "marker", "--ttl", fmt.Sprint(harness.ShortTTL), language})...)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var writer sync.WaitGroup
	writer.Go(func() { l.write(ctx) })
	l.stop = func() {
		cancel()
		writer.Wait()
		for _, agent := range l.agents {
			agent.Kill()
		}
	}
}

// call connects for one request, so that gRPC's backoff after an outage delays nothing.
func (l *clients) call(endpoints []string, request func(context.Context, *clientv3.Client) error) error {
	config := l.config
	config.Endpoints = endpoints
	client, err := clientv3.New(config)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
	defer cancel()
	return request(ctx, client)
}

// write puts one new key after another, and records those that are acknowledged.
func (l *clients) write(running context.Context) {
	for running.Err() == nil {
		_ = l.call(l.config.Endpoints, func(ctx context.Context, client *clientv3.Client) error {
			for range 20 {
				time.Sleep(25 * time.Millisecond)
				l.written++
				key := fmt.Sprint(writerPrefix, l.written)
				put, err := client.Put(ctx, key, "")
				if err != nil {
					return err
				}
				l.mu.Lock()
				l.acknowledged[key], l.newest = put.Header.Revision, put.Header.Revision
				l.mu.Unlock()
			}
			return nil
		})
	}
}

func (l *clients) revision() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.newest
}

// awaitWrite returns the revision of a write that began after this call.
func (l *clients) awaitWrite() int64 {
	for range 2 {
		before := l.revision()
		harness.Await(l.c.t, "an acknowledged write", func() bool { return l.revision() != before })
	}
	return l.revision()
}

// restoredTo forgets the writes that a restore to this revision, or to a later one, may lose.
// It returns their keys.
func (l *clients) restoredTo(revision int64) (keys []string) {
	if now := l.awaitWrite(); now < revision+restoreBump {
		l.c.t.Fatalf("the revision is %d after a restore to %d", now, revision)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for key, at := range l.acknowledged {
		if at > revision && at < revision+restoreBump {
			keys = append(keys, key)
			delete(l.acknowledged, key)
		}
	}
	return keys
}

// await repeats a request until it succeeds.
func (l *clients) await(what string, endpoints []string, request func(context.Context, *clientv3.Client) error) {
	l.c.t.Helper()
	var err error
	if !harness.Eventually(2*harness.Patience(), func() bool {
		if err = l.call(endpoints, request); err != nil {
			time.Sleep(200 * time.Millisecond)
		}
		return err == nil
	}) {
		l.c.t.Fatalf("%s: %v", what, err)
	}
}

// check requires that the clients work, and that every member has every acknowledged write and
// none of the absent keys. Separate clusters would each lack some writes.
func (l *clients) check(absent ...string) {
	t := l.c.t
	t.Helper()
	l.awaitWrite()
	l.mu.Lock()
	want := maps.Clone(l.acknowledged)
	l.mu.Unlock()
	for _, endpoint := range l.config.Endpoints {
		stored := map[string]int64{}
		l.await("read at "+endpoint, []string{endpoint}, func(ctx context.Context, client *clientv3.Client) error {
			got, err := client.Get(ctx, writerPrefix, clientv3.WithPrefix())
			for i := 0; err == nil && i < len(got.Kvs); i++ {
				stored[string(got.Kvs[i].Key)] = got.Kvs[i].ModRevision
			}
			return err
		})
		for key, revision := range want {
			if stored[key] != revision {
				t.Fatalf("%s has %s at revision %d, but it was acknowledged at %d", endpoint, key, stored[key], revision)
			}
		}
		for _, key := range absent {
			if stored[key] != 0 {
				t.Fatalf("%s has %s, which was written after the restored point", endpoint, key)
			}
		}
	}
	l.checkAgents()
}

// checkAgents requires that each agent sees a new key, and writes its health key afterwards.
func (l *clients) checkAgents() {
	l.c.t.Helper()
	marker := fmt.Sprint("marker-", time.Now().UnixNano())
	var revision int64
	l.await("put the marker", l.config.Endpoints, func(ctx context.Context, client *clientv3.Client) error {
		put, err := client.Put(ctx, capabilities+"marker/type", marker)
		if err == nil {
			revision = put.Header.Revision
		}
		return err
	})
	for language, agent := range l.agents {
		l.await("the agent in "+language, l.config.Endpoints, func(ctx context.Context, client *clientv3.Client) error {
			got, err := client.Get(ctx, capabilities+language+"/health", clientv3.WithMinModRev(revision))
			if output := agent.Output(); err == nil && (len(got.Kvs) == 0 || !strings.Contains(output, marker)) {
				return fmt.Errorf("it does not write or does not watch:\n%s", viewLine.ReplaceAllString(output, ""))
			}
			return err
		})
	}
}
