package setups

import (
	"fmt"
	"strings"
	"testing"

	"chorad.tests/api/harness"
)

// startProxy runs `etcd grpc-proxy` or `etcd gateway` for the cluster, and returns its address.
func startProxy(t *testing.T, c *harness.Cluster, kind string) string {
	proxy := fmt.Sprint("127.0.0.1:", harness.FreePorts(t, 1)[0])
	args := []string{kind, "start", "--listen-addr", proxy, "--endpoints", strings.Join(c.Endpoints(), ",")}
	if kind == "grpc-proxy" {
		args = append(args, "--advertise-client-url", proxy, "--data-dir", harness.TempDir(t))
	}
	harness.RunInBackground(t, harness.Tool(t, "etcd"), args...)
	harness.Await(t, "the proxy serves", func() bool {
		return harness.Run(t, harness.Tool(t, "etcdctl"), "--endpoints", proxy, "put", "a", "b").Code == 0
	})
	return proxy
}

// The gateway passes each connection to the next member.
func TestDoctorThroughLoadBalancer(t *testing.T) {
	t.Parallel()
	c := harness.StartCluster(t, harness.Options{}, "", "", "")
	harness.Await(t, "all members are connected", func() bool {
		return !strings.Contains(doctor(t, "--endpoints", c.Members[0].Endpoint), " peers")
	})
	if report := doctor(t, "--endpoints", startProxy(t, c, "gateway")); strings.Contains(report, " peers") ||
		!strings.Contains(report, "3 of 3") {
		t.Errorf("the doctor has confused the members:\n%s", report)
	}
}

// etcd's gRPC proxy passes Status on to any member, but answers MemberList with itself.
func TestDoctorThroughGRPCProxy(t *testing.T) {
	t.Parallel()
	c := harness.StartCluster(t, harness.Options{}, "", "", "")
	proxy := startProxy(t, c, "grpc-proxy")
	harness.Run(t, harness.Chorad(t), "doctor", "--endpoints", proxy).Expect(t, 1, "gRPC proxy, which hides the members")

	report := doctor(t, "--endpoints", proxy+","+c.Members[0].Endpoint)
	if !strings.Contains(report, "3 of 3") || strings.Contains(report, proxy) || strings.Contains(report, "member remove") {
		t.Errorf("the doctor has not examined exactly the three members:\n%s", report)
	}

	other := harness.Start(t, harness.Options{})
	harness.Run(t, harness.Chorad(t), "doctor", "--endpoints", other.Endpoint+","+proxy).Expect(t, 4, "different clusters")

	c.Members[1].Kill()
	c.Members[2].Kill()
	harness.Await(t, "the doctor reports the lost quorum", func() bool {
		return strings.Contains(doctor(t, "--endpoints", proxy), "CRITICAL quorum")
	})
}
