package kubernetes

// A client writes through the Service all the time, and keeps a record of the acknowledged writes.

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Only time tells a lost quorum from an election, because the quorum returns with the next pod.
// An election takes up to 2 s, and kube-proxy needs up to 1 s to drop a stopped pod.
const longestElection = 5 * time.Second

type client struct {
	*release
	http         http.Client
	scheme, host string
	stop         func()
	token        atomic.Value // of the user root, after a login

	mutex        sync.Mutex
	acknowledged []time.Time      // of each key
	checked      int              // the writes up to here precede the current step
	failures     map[int][]string // of the attempts to write each key
}

func key(number int) []byte { return fmt.Appendf(nil, "/w/%09d", number) }

func startClient(r *release) *client {
	r.t.Helper()
	c := &client{release: r, failures: map[int][]string{}, scheme: "http", host: "store." + r.namespace + ".svc.cluster.local"}
	// The Service chooses a pod for each new connection.
	transport := &http.Transport{DisableKeepAlives: true}
	c.http.Transport = transport
	if r.tls {
		own, err := tls.LoadX509KeyPair(r.dir+"/certs/client.pem", r.dir+"/certs/client.key")
		must(r.t, err)
		c.scheme = "https"
		transport.TLSClientConfig = &tls.Config{RootCAs: x509.NewCertPool(), Certificates: []tls.Certificate{own}, ServerName: c.host}
		transport.TLSClientConfig.RootCAs.AppendCertsFromPEM([]byte(readFile(r.t, r.dir+"/certs/ca.pem")))
	}
	c.start()
	r.t.Cleanup(func() { c.stop() })
	c.awaitWrites()
	return c
}

func (c *client) post(host, path string, limit time.Duration, request map[string]any, response any) error {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	body, _ := json.Marshal(request)
	call, _ := http.NewRequestWithContext(ctx, "POST", c.scheme+"://"+host+":2379/v3/"+path, bytes.NewReader(body))
	if token, ok := c.token.Load().(string); ok && path != "auth/authenticate" {
		call.Header.Set("Authorization", token)
	}
	result, err := c.http.Do(call)
	if err != nil {
		return err
	}
	defer result.Body.Close()
	if body, err = io.ReadAll(result.Body); err != nil || result.StatusCode != http.StatusOK {
		if bytes.Contains(body, []byte("user name is empty")) || bytes.Contains(body, []byte("invalid auth token")) {
			c.login()
		}
		return fmt.Errorf("%s at %s: %s, %v", path, host, body, err)
	}
	return json.Unmarshal(body, response)
}

const rootPassword = "a:b c"

// login leaves the retry to the next request that is refused.
func (c *client) login() {
	var response struct{ Token string }
	if c.post(c.host, "auth/authenticate", 3*time.Second, map[string]any{"name": "root", "password": rootPassword}, &response) == nil {
		c.token.Store(response.Token)
	}
}

// start repeats each key until it is acknowledged, so the keys have no gaps. Attempts overlap, because the
// Service sends some to pods that are already deleted, and their timeouts would look like a lost quorum.
func (c *client) start() {
	ctx, cancel := context.WithCancel(context.Background())
	var writer sync.WaitGroup
	c.stop = func() { cancel(); writer.Wait() }
	writer.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(200 * time.Millisecond) {
			writer.Go(func() { c.write(len(c.record())) })
		}
	})
}

func (c *client) write(number int) {
	err := c.post(c.host, "kv/put", time.Second, map[string]any{"key": key(number)}, &struct{}{})
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if err != nil {
		c.failures[number] = append(c.failures[number], time.Now().Format("15:04:05.000 ")+err.Error())
	} else if number == len(c.acknowledged) {
		c.acknowledged = append(c.acknowledged, time.Now())
	}
}

func (c *client) record() []time.Time {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	return c.acknowledged
}

func (c *client) awaitWrites() {
	c.t.Helper()
	want := len(c.record()) + 3
	eventually(c.t, func() error {
		if len(c.record()) < want {
			return fmt.Errorf("no writes succeed at %s", c.host)
		}
		return nil
	})
}

type member struct {
	ID, Name  string
	IsLearner bool
}

func (c *client) members() []member {
	c.t.Helper()
	var list struct{ Members []member }
	eventually(c.t, func() error {
		return c.post(c.host, "cluster/member/list", 5*time.Second, map[string]any{"linearizable": true}, &list)
	})
	return list.Members
}

// moveLeader repeats the request until the Service sends it to the leader.
func (c *client) moveLeader(name string) {
	c.t.Helper()
	members := c.members()
	target := members[slices.IndexFunc(members, func(m member) bool { return m.Name == name })].ID
	eventually(c.t, func() error {
		return c.post(c.host, "maintenance/transfer-leadership", 5*time.Second, map[string]any{"targetID": target}, &struct{}{})
	})
}

// count returns how many keys the member has from `from` up to `to`.
func (c *client) count(address string, from, to []byte) int {
	c.t.Helper()
	var found struct {
		Count int `json:",string"`
	}
	eventually(c.t, func() error {
		return c.post(address, "kv/range", 5*time.Second, map[string]any{"key": from, "range_end": to, "count_only": true}, &found)
	})
	return found.Count
}

// checkData ends a step. The cluster must have that many voters, each with every acknowledged write.
// It returns the step's longest time without a write.
func (c *client) checkData(step string, size int) (pause time.Duration) {
	c.t.Helper()
	c.awaitMembers(size)
	c.awaitWrites()
	if members := c.members(); len(members) != size || slices.ContainsFunc(members, func(m member) bool { return m.IsLearner }) {
		c.t.Fatalf("%s: the members are %v, want %d voters", step, members, size)
	}
	record := c.record()
	for _, address := range c.ofMembers("status.podIP") {
		if got := c.count(address, key(0), key(len(record))); got != len(record) {
			c.t.Fatalf("%s: %s has %d of %d acknowledged writes", step, address, got, len(record))
		}
	}
	var failures []string
	c.mutex.Lock()
	for ; c.checked+1 < len(record); c.checked++ {
		if gap := record[c.checked+1].Sub(record[c.checked]); gap > pause {
			pause, failures = gap, c.failures[c.checked+1]
		}
	}
	c.mutex.Unlock()
	c.t.Logf("%s, %s: %d writes so far; the longest pause was %.1f s\n%s", c.namespace, step, len(record), pause.Seconds(), strings.Join(failures, "\n"))
	return pause
}

// check also requires that the step has kept the quorum.
func (c *client) check(step string, size int) {
	c.t.Helper()
	if pause := c.checkData(step, size); pause > longestElection {
		c.t.Errorf("%s: no write succeeded for %.1f s, so the quorum was lost", c.namespace+", "+step, pause.Seconds())
	}
}
