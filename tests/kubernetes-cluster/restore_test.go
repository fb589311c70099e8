package kubernetes

// Restores the chart's cluster to each kind of target.

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

const backupValues = "backup: {url: 's3://backups/store', credentialsSecret: s3}"

var s3Servers atomic.Int32

// startS3 serves the bucket `backups` on the control plane, and creates the Secret s3 for it.
func (r *release) startS3() {
	address := fmt.Sprint(os.Getenv("CONTROL_PLANE"), ":", 7070+s3Servers.Add(1))
	r.sh(`mkdir -p s3/backups metadata
		kubectl --namespace apps create secret generic s3 --from-literal=AWS_ACCESS_KEY_ID=access \
			--from-literal=AWS_SECRET_ACCESS_KEY=secret --from-literal=AWS_ENDPOINT_URL=http://` + address)
	server := exec.CommandContext(r.t.Context(), "versitygw", address, r.dir+"/s3", r.dir+"/metadata", "us-east-1", "access", "secret")
	must(r.t, server.Start())
	r.t.Cleanup(func() { _ = server.Wait() })
}

// connection returns etcdctl's flags for the Service.
func (c *client) connection() string {
	flags := fmt.Sprintf(" --endpoints=%s://%s:2379", c.scheme, c.host)
	if c.tls {
		flags += " --cacert=certs/ca.pem --cert=certs/client.pem --key=certs/client.key"
	}
	return flags
}

type position struct {
	History  string
	Revision int64
}

// save writes /key and waits until the backup has it.
func (c *client) save(value string) (stored position) {
	c.t.Helper()
	out := c.sh("etcdctl put /key " + value + c.connection() + `; "$CHORAD" backup now -w json` + c.connection())
	must(c.t, json.Unmarshal([]byte(regexp.MustCompile(`{.*}`).FindString(out)), &stored))
	return stored
}

func (c *client) writeTarget(target string) {
	must(c.t, os.WriteFile(c.dir+"/target.yaml", []byte("restore: {"+target+"}"), 0o600))
}

// restore follows the manual, and then expects that value in /key.
func (c *client) restore(target, value string) {
	c.t.Helper()
	c.writeTarget(target)
	for _, step := range c.manual("Restore a backup") {
		c.sh(step)
	}
	if got := c.prints("etcdctl get /key"+c.connection(), "/key\n"); !strings.HasSuffix(got, "\n"+value) {
		c.t.Fatalf("the restore to %s has %q, want %q", target, got, value)
	}
}

func TestRestore(t *testing.T) {
	withAndWithoutTLS(t, func(t *testing.T, tls bool) {
		r := newRelease(t, tls, shared, backupValues)
		r.startS3()
		c := r.install()
		c.check("backup", 3)
		c.stop()
		saved := c.save("right")
		c.sh("etcdctl del --prefix /w/" + c.connection())
		c.save("wrong")
		c.restore(fmt.Sprint("toRevision: ", saved.Revision), "right")
		c.start()
		c.checkData("restore", 3)
	})
}

// installEncrypted installs a single member with an encrypted backup.
func installEncrypted(t *testing.T) *client {
	r := newRelease(t, false, shared, backupValues+"\nreplicas: 1\nrestore: {identitySecret: age}")
	r.startS3()
	r.sh(`age-keygen -o identity
		kubectl --namespace apps create secret generic age --from-file=identity
		sed -i "s/^backup: {/&verifySchedule: '@yearly', encryptTo: $(age-keygen -y identity), /" store.yaml`)
	c := r.install()
	c.stop()
	return c
}

func TestRestoreTargets(t *testing.T) {
	t.Parallel()
	c := installEncrypted(t)
	first := c.save("first")
	c.save("at-time")
	when := time.Now().UTC().Format("2006-01-02T15:04:05.000Z")
	c.save("too-late")
	c.sh(`kubectl --namespace apps create job verify --from=cronjob/store-verify
		kubectl --namespace apps wait --timeout=3m --for=condition=complete job/verify`)

	c.restore("toTime: '"+when+"'", "at-time")
	c.save("latest")
	c.restore("latest: true", "latest")

	// The default timeline is now the restored cluster's, which lacks the earlier revision.
	c.save("last")
	c.writeTarget(fmt.Sprint("toRevision: ", first.Revision))
	c.refused(c.manual("Restore a backup")[0], "store-restore-check")
	c.prints("kubectl --namespace apps logs job/store-restore-check", first.History)
	c.restore(fmt.Sprintf("toRevision: %d, history: '%s'", first.Revision, first.History), "first")
}

const savedVolume = `
apiVersion: v1
kind: PersistentVolume
metadata: {name: saved}
spec:
  accessModes: [ReadOnlyMany]
  capacity: {storage: 1Gi}
  local: {path: /var/lib/volumes/saved}
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [node-1]}]}]}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: saved}
spec: {accessModes: [ReadOnlyMany], resources: {requests: {storage: 1Gi}}, storageClassName: "", volumeName: saved}
`

func TestSingleMember(t *testing.T) {
	t.Parallel()
	c := installEncrypted(t)

	// The Service must not wait for the readiness probe's delay.
	c.sh("kubectl --namespace apps delete pod/store-0")
	c.prints("etcdctl put /key restarted --command-timeout=1s"+c.connection(), "OK")
	if c.get("endpointslices -l kubernetes.io/service-name=store", "{.items[*].endpoints[*].conditions.serving}") != "false" {
		t.Error("the Service worked only after the pod had become ready")
	}

	c.save("in-snapshot")
	c.sh("etcdctl snapshot save snapshot.db" + c.connection())
	c.onNode("node-1", "install -D -m 0644 snapshot.db /var/lib/volumes/saved/snapshot.db")
	c.sh("kubectl --namespace apps create -f - <<END" + savedVolume + "END")
	c.save("after-snapshot")
	c.restore("snapshotClaim: saved", "in-snapshot")

	// The permission to start empty applies once, even if it stays in the values.
	const loseVolume = "kubectl --namespace apps delete pvc/data-store-0 pod/store-0"
	timeline := c.save("lost").History
	c.sh(loseVolume)
	c.prints("kubectl --namespace apps logs store-0", "--start-empty-after "+timeline)
	c.sh(upgrade + "--set-string backup.startEmptyAfter=" + timeline)
	c.prints("etcdctl put /key empty"+c.connection(), "OK")
	timeline = c.save("new").History
	c.sh(loseVolume)
	c.prints("kubectl --namespace apps logs store-0", "--start-empty-after "+timeline)
}
