package api

import (
	"bytes"
	"fmt"
	"net"
	"net/http"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"

	"chorad.tests/api/harness"
)

// output is what a command prints, looked at while it runs.
type output struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (o *output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.Write(p)
}

func (o *output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.String()
}

// TestStartScript starts three members as a user does, and stops them as Ctrl-C
// does: by a signal to all that run in the terminal's foreground.
func TestStartScript(t *testing.T) {
	t.Parallel()
	if harness.Sanitized() || !harness.IsChorad(harness.Chorad(t)) ||
		harness.Chorad(t) != filepath.Join(harness.Root(), "build", "chorad") {
		t.Skip("the script starts build/chorad")
	}
	script := filepath.Join(harness.Root(), "scripts", "start")
	data := harness.TempDir(t)
	// The members' client and peer ports.
	port := harness.FreePortWith(t, 1, 10, 11, 20, 21)
	var out output
	cmd := exec.Command(script, "--data-dir", data, "--port",
		fmt.Sprint(port), "--snapshot-count", "1000")
	cmd.Stdout, cmd.Stderr = &out, &out
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	stop := func() (err error) {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGINT)
		select {
		case err = <-ended:
		case <-time.After(harness.Patience()):
			_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
			err = fmt.Errorf("it doesn't stop")
		}
		return err
	}
	if !harness.Eventually(2*harness.Patience(), func() bool {
		return strings.Contains(out.String(), "The cluster is ready.")
	}) {
		t.Fatalf("%v: %s", stop(), out.String())
	}
	var endpoints []string
	for i := range 3 {
		endpoints = append(endpoints, fmt.Sprintf("localhost:%d", port+10*i))
	}
	client, err := clientv3.New(clientv3.Config{Logger: quiet,
		Endpoints: endpoints})
	if err != nil {
		t.Fatal(err)
	}
	_, err = client.Put(timeout(t), "greeting", "hello")
	if err != nil {
		t.Errorf("put: %v", err)
	}
	history := tool(t, "history", "--endpoints", endpoints[0], "--command-timeout", "1m", "greeting")
	if !regexp.MustCompile(`:\d+ +put +greeting`).MatchString(history.Stdout) {
		t.Errorf("no audit log has the put: %+v", history)
	}
	list, err := client.MemberList(timeout(t))
	if err != nil || len(list.Members) != 3 {
		t.Errorf("members: %v, %v", list, err)
	}
	client.Close()
	if err := stop(); err != nil {
		t.Errorf("%v\n%s", err, out.String())
	}
	for _, endpoint := range endpoints {
		conn, err := net.Dial("tcp", endpoint)
		if err == nil {
			conn.Close()
			t.Errorf("%s still answers", endpoint)
		}
	}
	startWithTLS(t, script)
	r := harness.Command(t, harness.Patience(), "", nil, script, "--members", "1",
		"--data-dir", data)
	if r.Code != 1 || !strings.Contains(r.Stderr, "--members 3") {
		t.Errorf("one member on the data of three: %+v", r)
	}
}

// startWithTLS starts one member by --tls: it serves whoever has the certificate
// that the script tells of, and says without one how it is.
func startWithTLS(t *testing.T, script string) {
	t.Helper()
	data := harness.TempDir(t)
	// The client, peer and metrics ports.
	port := harness.FreePortWith(t, 1, 2)
	var out output
	cmd := exec.Command(script, "--tls", "--members", "1", "--data-dir", data,
		"--port", fmt.Sprint(port))
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		if err := cmd.Wait(); err != nil {
			t.Errorf("with TLS: %v\n%s", err, out.String())
		}
	}()
	if !harness.Eventually(2*harness.Patience(), func() bool {
		answer, err := http.Get(fmt.Sprintf("http://localhost:%d/health", port+2))
		if err != nil {
			return false
		}
		answer.Body.Close()
		return answer.StatusCode == http.StatusOK
	}) {
		t.Fatalf("no health by http: %s", out.String())
	}
	certs := filepath.Join(data, "certs")
	config, err := transport.TLSInfo{
		CertFile:      filepath.Join(certs, "client.pem"),
		KeyFile:       filepath.Join(certs, "client.key"),
		TrustedCAFile: filepath.Join(certs, "ca.pem"),
	}.ClientConfig()
	if err != nil {
		t.Fatal(err)
	}
	client, err := clientv3.New(clientv3.Config{Logger: quiet, TLS: config,
		Endpoints: []string{fmt.Sprintf("https://localhost:%d", port)}})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if _, err := client.Put(timeout(t), "greeting", "hello"); err != nil {
		t.Errorf("put with TLS: %v", err)
	}
}
