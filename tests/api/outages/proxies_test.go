package outages

// Starts HAProxy and nginx. Both use the witness only while the target refuses connections, and
// their timeouts are longer than a test.

import (
	"net"
	"path/filepath"
	"strings"

	"chorad.tests/api/harness"
)

const haproxyConfig = `
global
	nbthread 1
	maxconn 200
listen members
	mode tcp
	bind LISTEN
	timeout connect 1h
	timeout client 1h
	timeout server 1h
	retries 30
	option redispatch 1
	server target TARGET check inter 200ms fall 1 rise 1
	server witness WITNESS backup
`

const nginxConfig = `
daemon off;
master_process off;
pid DIR/pid;
events {}
http {
	access_log off;
	client_body_temp_path DIR/body;
	proxy_temp_path DIR/proxy;
	fastcgi_temp_path DIR/fastcgi;
	uwsgi_temp_path DIR/uwsgi;
	scgi_temp_path DIR/scgi;
	client_body_timeout 1h;
	keepalive_timeout 1h;
	grpc_read_timeout 1h;
	grpc_send_timeout 1h;
	upstream members {
		server TARGET max_fails=0;
		server WITNESS max_fails=0 backup;
	}
	server {
		listen LISTEN http2;
		location / { grpc_pass grpc://members; }
	}
}
`

// startProxy appends the path of the configuration to the arguments, and returns the address.
func (s *side) startProxy(name, config string, args ...string) string {
	address, dir := harness.FreeAddress(s.t), harness.TempDir(s.t)
	config = strings.NewReplacer("LISTEN", address, "DIR", dir,
		"TARGET", s.target.Endpoint, "WITNESS", s.witness.Endpoint).Replace(config)
	program := harness.OldTool(s.t, name)
	words := []string{"LD_LIBRARY_PATH=" + filepath.Join(filepath.Dir(program), "proxy-libs"), program}
	words = append(append(words, args...), harness.WriteFile(s.t, filepath.Join(dir, "config"), config, 0o600))
	proxy := harness.RunInBackground(s.t, "env", words...)
	if !harness.Eventually(harness.Patience(), func() bool {
		conn, err := net.Dial("tcp", address)
		return err == nil && conn.Close() == nil
	}) {
		s.t.Fatalf("%s does not listen:\n%s", name, proxy.Output())
	}
	return address
}
