package clients

import (
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"chorad.tests/api/harness"
)

// A Go client logs in before it opens a stream, and alternates between two connected endpoints.
// Its streams must still reach the healthy member.
func TestPasswordAndTwoUsableEndpoints(t *testing.T) {
	t.Parallel()
	for name, restarts := range map[string]bool{"starting": true, "cut off": false} {
		harness.RunParallel(t, name, func(t *testing.T) {
			cluster := harness.NewCluster(t, harness.Options{Args: []string{"--bcrypt-cost=4"}}, "", "", "")
			links := cluster.ProxyLinks()
			harness.Must(t, cluster.Run())
			healthy := harness.Leader(t, cluster)
			faulty := cluster.Others(healthy)[0]
			id := harness.MemberID(t, faulty)
			harness.EnableAuth(t, healthy)
			client, err := clientv3.New(clientv3.Config{
				Endpoints: []string{healthy.Endpoint, faulty.Endpoint, harness.FreeAddress(t)},
				Username:  "root", Password: "secret", DialTimeout: harness.Patience(), Logger: harness.QuietLogger})
			harness.Must(t, err)
			defer client.Close()
			lease, err := client.Grant(harness.Context(t), 600)
			harness.Must(t, err)
			defer links.Isolate(t, faulty, id)()
			if restarts {
				faulty.Kill()
				harness.Must(t, faulty.Launch())
				harness.AwaitClientPort(t, faulty)
			} else {
				harness.AwaitMetricSum(t, faulty, "etcd_server_has_leader", func(n float64) bool { return n == 0 })
			}
			// The client reconnects meanwhile, so each stream meets the faulty member again.
			const reconnect = 2 * time.Second
			time.Sleep(reconnect)
			renewals, err := client.KeepAlive(harness.Context(t), lease.ID)
			harness.Must(t, err)
			if <-renewals == nil {
				t.Fatal("the lease is not renewed")
			}
			// A member that is cut off serves watches until its outage is long.
			if !restarts {
				return
			}
			time.Sleep(reconnect)
			if got := <-client.Watch(harness.Context(t), "key", clientv3.WithCreatedNotify()); !got.Created {
				t.Fatalf("the watch is not created: %v", got.Err())
			}
		})
	}
}
