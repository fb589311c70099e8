package roundtrips

import (
	"fmt"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"chorad.tests/api/harness"
)

func appName(i int) string { return fmt.Sprintf("app%02d", i) }

// startWithApplications gives application i a prefix with a value of 100 * i bytes.
func startWithApplications(t *testing.T, binary string) *harness.Server {
	s := harness.Start(t, harness.Options{Binary: binary, Args: []string{"--bcrypt-cost=4"}})
	client, ctx, must := harness.NewClient(t, s), t.Context(), harness.MustCall(t)
	for i := range items {
		name := appName(i)
		must(client.UserAddWithOptions(ctx, name, "", &clientv3.UserAddOptions{NoPassword: true}))
		must(client.RoleAdd(ctx, name))
		must(client.UserGrantRole(ctx, name, name))
		must(client.RoleGrantPermission(ctx, name, "/"+name+"/", "/"+name+"0", clientv3.PermissionType(clientv3.PermReadWrite)))
		must(client.Put(ctx, "/"+name+"/k", strings.Repeat("v", 100*i)))
	}
	harness.EnableAuth(t, s)
	return s
}

func runApp(t *testing.T, endpoint string, args ...string) harness.Result {
	t.Helper()
	return harness.RunChorad(t, append(append([]string{"app"}, args...), "--endpoints", endpoint,
		"--user", "root:secret", "--command-timeout", harness.Patience().String())...)
}

// listed returns "NAME PREFIX" of each application. It requires that the usage, if any, ascends.
func listed(t *testing.T, endpoint string, hasUsage bool) string {
	t.Helper()
	list := harness.DecodeOutput[struct {
		Applications []struct {
			Name        string
			Permissions []struct {
				Prefix string
				Used   int `json:"used_bytes"`
			}
		}
	}](t, runApp(t, endpoint, "list", "-w", "json").Expect(t, 0, ""))
	text, used := "", 0
	for _, app := range list.Applications {
		text += app.Name
		for _, permission := range app.Permissions {
			if (permission.Used > used) != hasUsage {
				t.Errorf("%s uses %d bytes, and the prefix before it %d", permission.Prefix, permission.Used, used)
			}
			text += " " + permission.Prefix
			used = permission.Used
		}
		text += "\n"
	}
	return text
}

func allApplications() (text string) {
	for i := range items {
		text += fmt.Sprintf("%s /%[1]s/\n", appName(i))
	}
	return text
}

func requireListed(t *testing.T, p *proxy, hasUsage bool, want string) {
	t.Helper()
	if got := listed(t, p.endpoint, hasUsage); got != want {
		t.Errorf("listed:\n%s\nwant:\n%s", got, want)
	}
}

func TestAppCommandsAreConcurrent(t *testing.T) {
	t.Parallel()
	s := startWithApplications(t, harness.Chorad(t))
	p := holdingProxy(t, s, appName(0), "UserGet", "RoleGet", "Usage")
	requireListed(t, p, true, allApplications())

	p = holdingProxy(t, s, appName(0), "UserGet", "RoleGet")
	added := runApp(t, p.endpoint, "add", "late", "--prefix", "/"+appName(items-1)+"/", "--out", harness.Memory(t)+"/late")
	harness.RequireText(t, added.Stderr, "is shared with at least the application "+appName(items-1))

	s.Etcdctl("user", "grant-role", appName(items-2), "late", "--user", "root:secret").Expect(t, 0, "")
	p = holdingProxy(t, s, appName(0), "UserGet")
	removed := runApp(t, p.endpoint, "remove", "late")
	harness.RequireText(t, removed.Stdout, "The role late stays, because the user "+appName(items-2))
}

func TestAppListAtEtcd(t *testing.T) {
	t.Parallel()
	p := holdingProxy(t, startWithApplications(t, harness.Tool(t, "etcd")), appName(0), "UserGet", "RoleGet")
	requireListed(t, p, false, allApplications())
}

func TestFailuresInsideTheWindow(t *testing.T) {
	t.Parallel()
	s := startWithApplications(t, harness.Chorad(t))
	tenth := func(number int) bool { return number == 10 }
	fromTenth := func(number int) bool { return number >= 10 }

	requireListed(t, failingProxy(t, s, "UserGet", tenth, rpctypes.ErrGRPCNoLeader), true, allApplications())
	requireListed(t, failingProxy(t, s, "Usage", tenth, status.Error(codes.Unimplemented, "")), true, allApplications())
	p := failingProxy(t, s, "RoleGet", func(number int) bool { return number == 1 || number == 10 }, rpctypes.ErrGRPCInvalidAuthToken)
	requireListed(t, p, true, allApplications())

	// A user that has been deleted since the list was read is left out, and is not read again.
	p = failingProxy(t, s, "UserGet", tenth, rpctypes.ErrGRPCUserNotFound)
	if lines := strings.Count(listed(t, p.endpoint, true), "\n"); lines < items-1 || p.count(p.calls, "UserGet") != items+1 {
		t.Errorf("%d applications after %d calls", lines, p.count(p.calls, "UserGet"))
	}

	p = failingProxy(t, s, "RoleGet", fromTenth, rpctypes.ErrGRPCPermissionDenied)
	runApp(t, p.endpoint, "list").Expect(t, 1, "cannot list the applications: etcdserver: permission denied")
}

func TestUndoChecksLeasesConcurrently(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Options{})
	client := harness.NewClient(t, s)
	p := holdingProxy(t, s, "", "LeaseTimeToLive")
	lab := harness.UndoLab{T: t, Client: client, URL: p.endpoint, Prefix: "/u/"}
	var leases []clientv3.LeaseID
	for range items {
		lease, err := client.Grant(t.Context(), 3600)
		harness.Must(t, err)
		leases = append(leases, lease.ID)
	}
	// Each lease has two keys, and the order of the keys is not that of the leases.
	var actions []string
	var revision int64
	for i := range 2 * items {
		n := (2*items - 1 - i) % items
		revision = lab.Put(fmt.Sprintf("%03d", i), "v", clientv3.WithLease(leases[n]))
		actions = append(actions, fmt.Sprintf("%03d:%s", i, map[bool]string{true: "lease_gone", false: "restore"}[n%10 == 3]))
	}
	lab.Del("")
	for n := 3; n < items; n += 10 {
		harness.MustCall(t)(client.Revoke(t.Context(), leases[n]))
	}

	failing := lab
	failing.URL = failingProxy(t, s, "LeaseTimeToLive", func(number int) bool { return number > 1 }, rpctypes.ErrGRPCPermissionDenied).endpoint
	failing.Refuses(fmt.Sprintf("cannot check lease %x: etcdserver: permission denied", int64(leases[1])), "--to-revision", revision)

	lab.WantActions(lab.Run(3, "--to-revision", revision, "--yes"), strings.Join(actions, " "))
	if calls := p.count(p.calls, "LeaseTimeToLive"); calls != items {
		t.Errorf("%d calls for %d leases", calls, items)
	}
}

func TestDoctorSamplesConcurrently(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Options{Binary: harness.Tool(t, "etcd"), Args: []string{"--quota-backend-bytes=800000"}})
	client := harness.NewClient(t, s)
	for i := range items + 10 {
		harness.MustCall(t)(client.Put(t.Context(), fmt.Sprint("/pods/", i), strings.Repeat("v", 4200)))
	}
	harness.FlushStore(t, harness.DialPlain(t, s))
	// The first key has a page of its own.
	p := holdingProxy(t, s, "/pods/1", "Range")
	harness.Diagnose(t, "--endpoints", p.endpoint, "--metrics-urls", s.ClientURL)
}
