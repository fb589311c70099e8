package compose

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"chorad.tests/api/harness"
)

const (
	image          = "chorad:test"
	releasedCommit = "811505be"
	// composeFiles are the parts of the repository that the cluster uses.
	composeFiles = ".env .gitignore docker-compose*.yml docker packaging/prometheus"
	project      = "label=com.docker.compose.project=etcd"
)

var members = []string{"etcd1", "etcd2", "etcd3"}

// program is a way to call Compose.
type program string

const (
	compose1 program = "docker-compose"
	compose2 program = "docker compose"
)

// checkout is a user's clone of a small repository. That has the compose files, and a
// Dockerfile that compiles nothing.
type checkout struct {
	t       *testing.T
	program program
	dir     string
	env     []string
}

// newCheckout returns an empty directory, and removes the cluster when the test ends.
func newCheckout(t *testing.T, p program) *checkout {
	requireNoCluster(t)
	top := harness.Disk(t)
	c := &checkout{t: t, program: p, dir: filepath.Join(top, "chorad")}
	harness.Must(t, os.Mkdir(c.dir, 0o755))
	config := filepath.Join(top, "docker-config")
	harness.Must(t, os.Mkdir(config, 0o755))
	if p == compose2 {
		harness.Must(t, os.Symlink(harness.Tool(t, "docker/cli-plugins"), filepath.Join(config, "cli-plugins")))
	}
	c.env = []string{"DOCKER_CONFIG=" + config, "REPOSITORY=" + harness.Root(),
		"PATH=" + filepath.Dir(harness.Tool(t, "etcdctl")) + ":" + os.Getenv("PATH"),
		"COMPOSE_ANSI=never", "COMPOSE_PROGRESS=plain", "COMPOSE_HTTP_TIMEOUT=300", "SHELL=/bin/sh",
		"GIT_CONFIG_GLOBAL=" + harness.WriteFile(t, filepath.Join(top, "gitconfig"),
			"[user]\nname = Test\nemail = test@example.com\n[core]\npager = cat\n[safe]\ndirectory = *\n", 0o644)}
	c.shell("git init -q ../upstream")
	c.setImagesAside()
	t.Cleanup(c.remove)
	return c
}

// setImagesAside frees the tags that the page uses, and gives them back when the test ends.
func (c *checkout) setImagesAside() {
	const move = `for tag in latest previous; do
		! docker image inspect chorad:%[1]s$tag >/dev/null 2>&1 || { docker tag chorad:%[1]s$tag chorad:%[2]s$tag; docker rmi chorad:%[1]s$tag; }
		done`
	c.shell(fmt.Sprintf(move, "", "before-test-"))
	c.t.Cleanup(func() { c.shell(fmt.Sprintf(move, "before-test-", "")) })
}

// requireNoCluster skips the test if it would remove a cluster that it has not created.
func requireNoCluster(t *testing.T) {
	found := harness.Docker(t, "ps", "-aq", "-f", project) + harness.Docker(t, "ps", "-aq", "-f", "name=^etcd[123]$") +
		harness.Docker(t, "volume", "ls", "-q", "-f", "name=^etcd_") + harness.Docker(t, "volume", "ls", "-q", "-f", project)
	if found != "" {
		t.Skip("this host has containers or volumes of the compose project etcd")
	}
	for _, port := range []int{2379, 2389, 2399, 2380, 2390, 2400, 8080, 8081, 8082, 9090} {
		listener, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", port))
		if err != nil {
			t.Skipf("the compose cluster needs port %d: %v", port, err)
		}
		harness.Must(t, listener.Close())
	}
}

func (c *checkout) remove() {
	if c.t.Failed() {
		for _, member := range members {
			c.t.Logf("the log of %s:\n%s", member, c.try("docker logs "+member+` 2>&1 | grep -v '"level":"info"' | tail -n 12`).Stdout)
		}
	}
	c.shell(`docker ps -aq -f ` + project + ` | xargs -r docker rm -fv
		docker volume ls -q -f ` + project + ` | xargs -r docker volume rm
		docker network ls -q -f ` + project + ` | xargs -r docker network rm
		docker rmi chorad chorad:previous || true
		# The backups belong to the members' user.
		[ ! -d backups ] || docker run --rm --network none -v "$PWD:/host" ` + image + ` rm -r /host/backups`)
}

// try runs a script in the checkout.
func (c *checkout) try(script string) harness.Result {
	c.t.Helper()
	return harness.Command(c.t, 10*time.Minute, "", c.env, "env", "-C", c.dir, "bash", "-ec", c.spell(script))
}

// shell runs a script that must succeed, and returns its output.
func (c *checkout) shell(script string) string {
	c.t.Helper()
	return strings.TrimSpace(c.try(script).Expect(c.t, 0, ""))
}

// spell calls Compose as the user of this program does.
func (c *checkout) spell(script string) string {
	return strings.ReplaceAll(script, string(compose2), string(c.program))
}

// publish commits the current compose files to the upstream repository.
func (c *checkout) publish() {
	c.shell(`(cd "$REPOSITORY"; tar -c apps/.gitignore ` + composeFiles + `) | tar -x -C ../upstream
		cd ../upstream
		echo 'FROM ` + image + `' >docker/Dockerfile
		git add -A; git commit -qm current`)
}

// publishRelease commits the compose files and the server of the last release. That server links
// http_parser, which the image does not have.
func (c *checkout) publishRelease() {
	server := harness.Released(c.t, releasedCommit)
	c.shell(`set -fo pipefail
		git -C "$REPOSITORY" archive ` + releasedCommit + ` ` + composeFiles + ` | tar -x -C ../upstream
		cd ../upstream
		install -s ` + server + ` docker/chorad
		cp "$(ldd docker/chorad | awk '/libhttp_parser/ {print $3}')" docker/libhttp_parser.so.2.9
		printf '%s\n' 'FROM ` + image + `' 'COPY docker/libhttp_parser.so.2.9 /usr/lib/' \
			'COPY docker/chorad docker/entrypoint docker/etcdctl docker/healthcheck /usr/local/bin/' >docker/Dockerfile
		git add -A; git commit -qm released`)
}

func (c *checkout) clone() { c.shell("git clone -q ../upstream .") }

// loseVolumes removes the containers and the data of these members, in this order.
func (c *checkout) loseVolumes(names ...string) {
	for _, name := range names {
		c.shell(fmt.Sprintf("docker rm -f %s; docker volume rm etcd_%[1]s-data", name))
	}
}

// keepsQuorum checks that the action replaces every member, and never stops two at a time.
func (c *checkout) keepsQuorum(action func()) {
	c.t.Helper()
	events := harness.RunInBackground(c.t, "docker", "events", "--since", time.Now().Format(time.RFC3339Nano),
		"-f", "event=start", "-f", "event=die", "-f", project, "--format", "{{.Action}}:{{.Actor.Attributes.name}}")
	action()
	var seen []string
	harness.Await(c.t, "three members to stop and start", func() bool {
		seen = memberEvent.FindAllString(events.Output(), -1)
		return len(seen) >= 2*len(members)
	})
	for i := 0; i+1 < len(seen); i += 2 {
		if name, died := strings.CutPrefix(seen[i], "die:"); !died || seen[i+1] != "start:"+name {
			c.t.Fatalf("the members were not replaced one at a time: %v", seen)
		}
	}
}

var memberEvent = regexp.MustCompile(`\w+:etcd[123]\b`)
