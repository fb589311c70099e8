// Package compose runs the commands of docs/compose.md on containers, beside a writer and both
// example agents. `scripts/test compose` provides the image and both Compose programs.
package compose

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"chorad.tests/api/harness"
)

// withPrograms runs a test with both programs in the release tier, and otherwise with those named.
func withPrograms(t *testing.T, test func(*testing.T, *checkout), inCI ...program) {
	if len(inCI) == 0 {
		harness.ReleaseOnly(t)
	}
	for _, p := range harness.Size(inCI, []program{compose1, compose2}) {
		t.Run(string(p), func(t *testing.T) { test(t, newCheckout(t, p)) })
	}
}

// start starts a cluster in a fresh clone.
func (c *checkout) start() *clients {
	c.publish()
	c.clone()
	c.follow("start")
	return startClients(c)
}

// secure turns on TLS and authentication, and gives the clients a certificate.
func (c *checkout) secure(l *clients) {
	c.follow("turn-on-tls")
	c.follow("add-an-application")
	c.follow("add-an-application", "/shop/greeting", "/chora/greeting", "--prefix /shop/", "--prefix /chora/", "shop", "agent")
	l.useFolder("agent")
	l.check()
	c.follow("turn-on-authentication", "--user root", "--user root:secret")
	l.check()
}

// backUp returns a revision that the backup has.
func (c *checkout) backUp(l *clients) int64 {
	revision := l.awaitWrite()
	c.shell("docker exec etcd1 chorad backup now --timeout 2m")
	return revision
}

// history returns the ID of the backup's current timeline, which release 0.4.0 calls a history.
func (c *checkout) history() string {
	pattern := `(?:timeline|history) (\w+) \(default`
	return regexp.MustCompile(pattern).FindStringSubmatch(c.try("docker exec etcd1 chorad backup list").Expect(c.t, 0, pattern))[1]
}

// restore follows a section of "Restore", and returns the keys that it may have lost.
func (c *checkout) restore(l *clients, revision int64, heading string, replacements ...string) []string {
	c.follow(heading, replacements...)
	c.follow("check-the-restore")
	return l.restoredTo(revision)
}

func TestRestore(t *testing.T) {
	withPrograms(t, func(t *testing.T, c *checkout) {
		l := c.start()
		c.follow("back-up-to-the-host")

		c.shell("docker exec etcd1 etcdctl put /shop/greeting hello")
		good := l.awaitWrite()
		c.shell("docker exec etcd1 etcdctl del /shop/greeting")
		c.follow("undo-a-mistake", "1234", fmt.Sprint(good))

		t.Log("to a revision, on the old volumes")
		revision := c.backUp(l)
		l.check(c.restore(l, revision, "from-the-continuous-backup", "backup restore", fmt.Sprint("backup restore --to-revision ", revision))...)
		for _, member := range members {
			c.shell("docker exec " + member + " sh -c 'test -n \"$(find /etcd-data/before-restore-* -name data.mdb)\"'")
		}

		t.Log("to the last write, without volumes")
		revision = c.backUp(l)
		c.run(under(t, "stop-or-delete-the-cluster")[1])
		c.restore(l, revision, "from-the-continuous-backup")
		l.check()

		t.Log("from a snapshot, with one lost volume")
		revision = l.awaitWrite()
		c.follow("save-a-snapshot")
		c.loseVolumes("etcd2")
		c.restore(l, revision, "from-a-snapshot")
		l.check()
	}, compose2)
}

// TestUpgrade begins with the compose files and the server of the last release.
func TestUpgrade(t *testing.T) {
	withPrograms(t, func(t *testing.T, c *checkout) {
		c.publishRelease()
		c.clone()
		c.shell("docker compose build")
		c.follow("start")
		l := startClients(c)
		c.shell("sed -i 's/RETENTION: 1h/RETENTION: 3h/' docker-compose.yml")
		c.publish()
		released := c.shell("docker exec etcd1 chorad --version")
		current := c.shell("docker run --rm --network none " + image + " chorad --version")
		for _, step := range []struct{ heading, version string }{{"upgrade", current}, {"roll-back", released}} {
			c.keepsQuorum(func() {
				if got := c.follow(step.heading); released == current || strings.Count(got, step.version) != len(members) {
					t.Fatalf("after #%s, want three members with %q, got:\n%s", step.heading, step.version, got)
				}
			})
			c.try("docker exec etcd2 printenv ETCD_AUTO_COMPACTION_RETENTION").Expect(t, 0, "3h")
			l.check()
		}
	}, compose1)
}

// TestUpgradeWithOverlays keeps the volumes of the last release's certificates and backups.
func TestUpgradeWithOverlays(t *testing.T) {
	withPrograms(t, func(t *testing.T, c *checkout) {
		const files = "docker-compose.yml:docker-compose.tls.yml:docker-compose.backup.yml"
		c.publishRelease()
		c.clone()
		c.shell("docker build -t chorad -f docker/Dockerfile .; COMPOSE_FILE=" + files + " docker compose up -d")
		c.run(under(t, "start")[1])
		c.shell(`docker cp etcd1:/certs/client ../old-client
			docker exec etcd1 etcdctl put /old kept
			docker exec etcd1 chorad backup now`)
		history := c.history()
		c.publish()
		c.try("git pull -q; docker/rolling-update").Expect(t, 1, "Add its overlay to COMPOSE_FILE")
		c.shell("echo COMPOSE_FILE=" + files + " >>.env")
		c.keepsQuorum(func() { c.follow("upgrade") })
		c.try(`cd ../old-client; etcdctl --endpoints https://localhost:2399 --cacert ca.pem --cert client.pem --key client.key get /old`).
			Expect(t, 0, "kept")
		c.try("docker exec etcd2 chorad backup verify").Expect(t, 0, history)
		c.follow("add-an-application")
		c.keepsQuorum(func() { c.follow("roll-back") })
	})
}

func TestPlainCluster(t *testing.T) {
	withPrograms(t, func(t *testing.T, c *checkout) {
		l := c.start()
		c.follow("connect-from-the-host")
		c.connectProject(0)
		c.follow("add-an-application")
		c.follow("limit-each-agent")
		c.keepsQuorum(func() { c.follow("change-a-setting") })
		l.check()

		t.Log("an invalid setting stops only one member")
		c.try(`sed -i 's/RETENTION: 2h/RETENTION: never/' docker-compose.yml; docker/rolling-update`).Expect(t, 1, "etcd1 is not ready")
		l.awaitWrite()
		c.shell(`sed -i 's/RETENTION: never/RETENTION: 2h/; s/"8589934592"/"16777216"/' docker-compose.yml; docker/rolling-update`)
		l.check()

		l.await("exceed the quota", l.config.Endpoints, func(ctx context.Context, client *clientv3.Client) (err error) {
			for err == nil {
				_, err = client.Put(ctx, "/large", strings.Repeat("x", 1<<20))
			}
			if strings.Contains(err.Error(), "database space exceeded") {
				return nil
			}
			return err
		})
		// The page offers to raise the quota during the alarm.
		c.shell(`sed -i 's/"16777216"/"33554432"/' docker-compose.yml; docker/rolling-update`)
		c.follow("clear-a-nospace-alarm")
		l.check()

		c.survivesLostVolumes(l)
		c.run(under(t, "stop-or-delete-the-cluster")[0])
		c.follow("start")
		l.check()

		t.Log("passwords without TLS")
		c.follow("turn-on-authentication", "--user root", "--user root:secret")
		c.follow("revoke-an-application", "revoke shop", "revoke shop --user root:secret", "renew shop", "renew shop --user root:secret")
	})
}

// connectProject runs a block of the other project, and removes that project's network.
func (c *checkout) connectProject(index int) {
	defer c.shell("cd ../shop; docker compose down")
	c.run(under(c.t, "connect-from-another-compose-project")[index])
}

func (c *checkout) survivesLostVolumes(l *clients) {
	c.follow("replace-a-lost-volume")
	l.check()
	// Once etcd1 is part of every quorum, it has every acknowledged write.
	c.loseVolumes("etcd2")
	l.awaitWrite()
	c.loseVolumes("etcd3")
	c.shell("docker compose up -d")
	c.follow("recover-a-lost-quorum")
	l.check()
}

func TestSecuredCluster(t *testing.T) {
	withPrograms(t, func(t *testing.T, c *checkout) {
		l := c.start()
		c.connectProject(0)
		c.secure(l)
		c.connectProject(1)
		c.follow("revoke-an-application")
		c.keepsQuorum(func() { c.follow("renew-the-certificates") })
		c.follow("monitor")
		c.keepsQuorum(func() { c.follow("back-up-to-the-host") })
		l.check()
		c.survivesLostVolumes(l)

		t.Log("a restore to a time")
		revision := l.awaitWrite()
		// The time of a write is known only to within a segment of the backup.
		c.backUp(l)
		point := time.Now().UTC().Format("2006-01-02T15:04:05.000Z")
		c.backUp(l)
		c.restore(l, revision, "from-the-continuous-backup", "backup restore", "backup restore --to-time "+point)
		l.check()

		t.Log("a restore after the loss of all volumes, with the CA")
		revision = c.backUp(l)
		c.follow("stop-or-delete-the-cluster")
		c.follow("from-the-continuous-backup")
		c.follow("check-the-restore")
		c.shell("docker exec etcd1 chorad app renew agent")
		l.useFolder("agent")
		l.restoredTo(revision)
		l.check()
	})
}

func TestS3(t *testing.T) {
	withPrograms(t, func(t *testing.T, c *checkout) {
		l := c.start()
		harness.StartContainer(t, "--network etcd_default --network-alias s3 --no-healthcheck --tmpfs /s3/data --tmpfs /s3/data/example-backups --tmpfs /s3/metadata",
			"-v", harness.Tool(t, "versitygw")+":/versitygw:ro", image,
			"/versitygw :7070 /s3/data /s3/metadata eu-west-1 EXAMPLEID example-secret")
		c.keepsQuorum(func() { c.follow("back-up-to-s3", "AWS_REGION=", "AWS_ENDPOINT_URL=http://s3:7070\nAWS_REGION=") })
		revision := c.backUp(l)
		c.loseVolumes(members...)
		c.shell(`cp .env s3.env ..; find . -mindepth 1 -delete; git clone -q ../upstream .; cp ../.env ../s3.env .; docker rmi chorad`)
		c.restore(l, revision, "from-the-continuous-backup")
		l.check()

		t.Log("a restore after the cluster has started with empty volumes")
		revision = c.backUp(l)
		history := c.history()
		l.stop()
		c.loseVolumes(members...)
		c.follow("start")
		c.follow("from-the-continuous-backup", "backup restore", "backup restore --history "+history)
		c.follow("check-the-restore")
		l.start(l.config, l.agentFlags...)
		l.restoredTo(revision)
		l.check()
	})
}

func TestMoveIn(t *testing.T) {
	withPrograms(t, func(t *testing.T, c *checkout) {
		old, err := os.ReadFile("testdata/etcd.yml")
		harness.Must(t, err)
		harness.WriteFile(t, filepath.Join(c.dir, "../etcd/docker-compose.yml"), string(old), 0o644)
		harness.WriteFile(t, filepath.Join(c.dir, "../etcd/.env"), "ETCD="+harness.Tool(t, "etcd-3.5")+"\n", 0o644)
		c.shell("cd ../etcd; docker compose up -d")
		l := startClients(c)
		c.publish()
		c.clone()
		c.follow("move-in-from-etcd")
		l.check()
		c.follow("replace-a-lost-volume")
		l.check()
	})
}

// TestEverySectionIsRun fails when the page gains commands that no test follows.
func TestEverySectionIsRun(t *testing.T) {
	source, err := os.ReadFile("compose_test.go")
	harness.Must(t, err)
	for _, b := range readBlocks(t) {
		if !strings.Contains(string(source), `"`+b.heading+`"`) {
			t.Errorf("%s:%d: no test follows #%s", page, b.line, b.heading)
		}
	}
}
