package examples

import (
	"context"
	"fmt"
	"path/filepath"
	"syscall"
	"testing"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"chorad.tests/api/harness"
)

// TestWorker takes the lock or the leadership from a paused worker, which must not write again.
func TestWorker(t *testing.T) {
	t.Parallel()
	const key = "/chora/config/worker"
	worker := filepath.Join(harness.Memory(t), "worker")
	harness.Run(t, "go", "build", "-C", filepath.Join(harness.Root(), "docs/examples/go"), "-ldflags=-s -w",
		"-o", worker, "./worker").Expect(t, 0, "")
	for mode, queue := range map[string]string{"lock": "/chora/locks/report/", "elect": "/chora/elections/scheduler/"} {
		harness.RunParallel(t, mode, func(t *testing.T) {
			member := harness.Start(t, harness.Options{})
			r := newRegistry(t, member)
			awaitWriter := func(name string) *mvccpb.KeyValue {
				return r.awaitKey(key, "to be "+name, func(kv *mvccpb.KeyValue) bool { return string(kv.GetValue()) == name })
			}
			awaitTwoInQueue := func() (holder string) {
				r.await("two workers in the queue", func(ctx context.Context) error {
					got, err := r.admin.Get(ctx, queue, clientv3.WithFirstCreate()...)
					if err != nil || got.Count != 2 {
						return fmt.Errorf("it is %v (%v)", got, err)
					}
					holder = string(got.Kvs[0].Key)
					return nil
				})
				return holder
			}
			first := harness.RunInBackground(t, worker, "--endpoints", member.Endpoint, mode, "first")
			awaitWriter(`"first"`)
			harness.RunInBackground(t, worker, "--endpoints", member.Endpoint, mode, "second")
			holder := awaitTwoInQueue()

			// The lease remains, so only the comparison can stop the first worker.
			first.Signal(syscall.SIGSTOP)
			r.delete(holder)
			takeover := awaitWriter(`"second"`)
			first.Signal(syscall.SIGCONT)
			if !first.WaitOutput("no longer", harness.Patience()) {
				t.Fatalf("the first worker has not noticed its loss:\n%s", first.Output())
			}
			awaitTwoInQueue()
			end := r.put("/unwatched")
			for revision := takeover.ModRevision; revision <= end; revision++ {
				if writer := r.keysAt(key, revision)[key]; writer != `"second"` {
					t.Fatalf("%s has written at revision %d, after the takeover", writer, revision)
				}
			}
		})
	}
}
