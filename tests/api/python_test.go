package api

import (
	"path/filepath"
	"testing"
	"time"

	"chorad.tests/api/harness"
)

// TestPythonEtcd3 runs the Python client of Debian's python3-etcd3.
func TestPythonEtcd3(t *testing.T) {
	t.Parallel()
	const python = "/usr/bin/python3"
	probe := harness.Command(t, time.Minute, "", nil, "sh", "-c",
		python+" -c 'import etcd3'")
	if probe.Code != 0 {
		t.Skip("no python3-etcd3: apt-get install python3-etcd3")
	}
	server := harness.Start(t, harness.Options{})
	script := filepath.Join(harness.Root(), "tests", "api", "python",
		"test_etcd3.py")
	r := harness.Command(t, 5*time.Minute, "", nil, python, script,
		server.Endpoint)
	if r.Code != 0 {
		t.Errorf("exit code %d\n%s%s", r.Code, r.Stdout, r.Stderr)
	}
	t.Log(r.Stdout)
}

// TestPatroni has the nodes of Debian's patroni elect their leader by the JSON
// gateway, with auth on, while a member is killed.
func TestPatroni(t *testing.T) {
	t.Parallel()
	const python = "/usr/bin/python3"
	probe := harness.Command(t, time.Minute, "", nil, "sh", "-c",
		python+" -c 'import patroni.dcs.etcd3'")
	if probe.Code != 0 {
		t.Skip("no patroni: apt-get install --no-install-recommends patroni")
	}
	cluster := harness.StartCluster(t, harness.Options{}, "", "", "")
	for _, member := range cluster.Members {
		member.AwaitVersion(t)
	}
	first := cluster.Members[0]
	for _, r := range [][2]string{
		{"user/add", `{"name":"root","password":"pw"}`}, {"role/add", `{"name":"root"}`},
		{"user/grant", `{"user":"root","role":"root"}`},
		{"user/add", `{"name":"patroni","password":"pw"}`},
		{"role/add", `{"name":"patroni"}`},
		{"user/grant", `{"user":"patroni","role":"patroni"}`},
		// All that begins with /service/.
		{"role/grant", `{"name":"patroni","perm":{"permType":"READWRITE",
			"key":"L3NlcnZpY2Uv","range_end":"L3NlcnZpY2Uw"}}`},
		{"enable", `{}`},
	} {
		mustAnswer(t, first, post("/v3/auth/"+r[0], r[1]), 200)
	}
	nodes := harness.RunInBackground(t, python, append([]string{filepath.Join(
		harness.Root(), "tests", "api", "python", "test_patroni.py"),
		"patroni", "pw"}, cluster.Endpoints()...)...)
	if !nodes.WaitOutput("kill\n", harness.Patience()) {
		t.Fatalf("no first leader:\n%s", nodes.Output())
	}
	first.Kill()
	if !nodes.WaitOutput("fine\n", 3*harness.Patience()) {
		t.Errorf("no leader, or none that stays:\n%s", nodes.Output())
	}
}
