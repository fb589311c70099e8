package startup

// The client, metrics and console ports stay open during a repair.

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"

	"chorad.tests/api/harness"
)

// requireStandby checks the client port of a member that has no node.
func requireStandby(t *testing.T, s *harness.Server, reason string) {
	t.Helper()
	for path, want := range map[string]int{"/livez": 200, "/livez/serializable_read": 200, "/readyz": 503,
		"/health": 503, "/health?serializable=true": 503, "/version": 503, "/debug/vars": 503} {
		if status, body := harness.ClientPage(s, path); status != want || want != 200 && !strings.Contains(body, reason) {
			t.Errorf("%s: %d %s", path, status, body)
		}
	}
	if code := readCode(t, s, "key"); code != codes.Unavailable {
		t.Errorf("a read returns %v", code)
	}
	post := func(path string) (*http.Response, error) {
		return s.HTTP(harness.Patience()).Post(s.ClientURL+path, "application/json", strings.NewReader("{}"))
	}
	if response, err := post("/v3/kv/range"); err == nil {
		response.Body.Close()
		t.Errorf("the gateway responds to a read with %d instead of closing the connection", response.StatusCode)
	}
	response, err := post("/v3/maintenance/status")
	harness.MustCall(t)(response, err)
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)
	if response.StatusCode != 503 || !strings.Contains(string(body), reason) {
		t.Errorf("the gateway returns %d %s", response.StatusCode, body)
	}
}

func TestRepairKeepsPortsOpen(t *testing.T) {
	t.Parallel()
	cluster := newSecured(t, "--bcrypt-cost=4")
	other, victim := cluster.Members[0], cluster.Members[2]
	var urls []string
	for _, port := range harness.FreePorts(t, 3) {
		urls = append(urls, fmt.Sprint("http://127.0.0.1:", port))
	}
	victim.AddArgs("--listen-console-urls", urls[0], "--listen-metrics-urls", urls[1])
	other.AddArgs("--listen-console-urls", urls[2])
	throttled := victim.ThrottlePeerPort()
	cluster.start(t)
	client := harness.NewClient(t, other)
	const size = 16 << 20
	for i := range size >> 20 {
		harness.MustCall(t)(client.Put(harness.Context(t), fmt.Sprint("large", i), strings.Repeat("x", 1<<20)))
	}
	harness.StoreKey(t, client, "key", victim)
	harness.DamageStopped(t, victim, "key")
	throttled.Store(true)
	harness.LaunchMembers(t, victim)

	harness.AwaitMetric(t, victim, "chorad_store_repair_fetched_bytes", 1<<20)
	if total := harness.Metric(t, victim, "chorad_store_repair_size_bytes"); total < size || total > 2*size {
		t.Errorf("the size is %v", total)
	}
	requireRejoinMetric(t, victim, "chorad_store_repair_in_progress 1")
	requireStandby(t, victim, "repairing its store")
	for _, url := range []string{urls[0] + "/", urls[1] + "/livez", urls[1] + "/metrics"} {
		response, err := http.Get(url)
		harness.MustCall(t)(response, err)
		if response.Body.Close(); response.StatusCode != 200 {
			t.Errorf("%s: %s", url, response.Status)
		}
	}
	anonymous := &http.Client{Transport: &http.Transport{TLSClientConfig: cluster.files.Client("")}}
	if response, err := anonymous.Get(victim.ClientURL + "/livez"); err == nil {
		t.Errorf("a client without a certificate gets %s", response.Status)
	}

	// Round robin sends a third of these to the member that is being repaired.
	all := harness.ClientWithTLS(t, victim.TLS(), cluster.Endpoints()...)
	for range 30 {
		ctx, cancel := context.WithTimeout(context.Background(), harness.Patience())
		harness.MustCall(t)(all.Put(ctx, "during", ""))
		cancel()
	}

	status, own := (&harness.Console{T: t, URL: urls[0]}).Try("session", harness.JSONObject{})
	if percent, _ := own["repair_percent"].(float64); status != 503 || percent < 1 || percent > 99 {
		t.Errorf("the member's console returns %d %v", status, own)
	}
	login, err := client.Authenticate(harness.Context(t), "root", "secret")
	harness.MustCall(t)(login, err)
	var row harness.JSONObject
	if !harness.Eventually(harness.Patience(), func() bool {
		for _, member := range (&harness.Console{T: t, URL: urls[2], Token: login.Token}).Ask("cluster", harness.JSONObject{})["members"].([]any) {
			if member.(harness.JSONObject)["name"] == victim.Name {
				row = member.(harness.JSONObject)
			}
		}
		percent, _ := row["repair_percent"].(float64)
		return row["role"] == "repairing" && row["reachable"] == false && percent >= 1
	}) {
		t.Errorf("another member's console shows %v", row)
	}

	args := []string{"--cacert", cluster.files.Path("ca.pem"), "--cert", cluster.files.Path("client.pem"),
		"--key", cluster.files.Path("client.key"), "--user", "root:secret", "--endpoints"}
	for _, s := range []*harness.Server{other, victim} {
		d := harness.AwaitFinding(t, "warning repair .*is repairing it", append(args, s.Endpoint)...)
		if d.Has("quorum") {
			t.Errorf("the doctor treats the member as down: %+v", d)
		}
	}

	throttled.Store(false)
	harness.AwaitRepairs(t, victim, 1)
	harness.AwaitFinding(t, "warning repair m3: The member repaired damage", append(args, other.Endpoint)...)
	harness.RequireRepairedValue(t, harness.NewClient(t, victim), "key")
	requireRejoinMetric(t, victim, "chorad_store_repair_in_progress 0")
	cluster.requireAuth(t, victim)
}
