package hostcerts

import (
	"crypto/ecdsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"chorad.tests/api/harness"
)

// post calls the JSON gateway with the files that `certs client` wrote to out.
func post(h *harness.ManagedHost, out, user, token, path, body string) (int, string) {
	h.T.Helper()
	pair, err := tls.LoadX509KeyPair(filepath.Join(out, user+".pem"), filepath.Join(out, user+".key"))
	harness.Must(h.T, err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(read(h.T, out, "ca.pem")))
	client := http.Client{Timeout: harness.Patience(), Transport: &http.Transport{DisableKeepAlives: true,
		TLSClientConfig: &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{pair}}}}
	request, err := http.NewRequest("POST", "https://"+h.Port(0)+"/v3/"+path, strings.NewReader(body))
	harness.Must(h.T, err)
	if token != "" {
		request.Header.Set("Authorization", token)
	}
	response, err := client.Do(request)
	harness.Must(h.T, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	harness.Must(h.T, err)
	return response.StatusCode, string(text)
}

const putKey = `{"key": "YQ==", "value": "YQ=="}`

func addGatewayUser(h *harness.ManagedHost, out string) {
	h.T.Helper()
	etcdctl(h, "user", "add", "patroni:secret")
	etcdctl(h, "user", "grant-role", "patroni", "root")
	certs(h, out, "client", "patroni", "--gateway").Expect(h.T, 0, "needs the password of patroni")
}

func requireGateway(h *harness.ManagedHost, out string) {
	h.T.Helper()
	var login struct{ Token string }
	_, text := post(h, out, "patroni", "", "auth/authenticate", `{"name": "patroni", "password": "secret"}`)
	harness.Must(h.T, json.Unmarshal([]byte(text), &login))
	if code, text := post(h, out, "patroni", login.Token, "kv/put", putKey); code != http.StatusOK {
		h.T.Fatalf("put: %d %s", code, text)
	}
}

func TestClientCertificates(t *testing.T) {
	t.Parallel()
	h := harness.StartManaged(t, 1)[0]
	out := harness.Memory(t)
	addGatewayUser(h, out)
	requireGateway(h, out)
	if code, text := post(h, out, "patroni", "", "kv/put", putKey); !strings.Contains(text, "user name is empty") {
		t.Errorf("put without a password: %d %s", code, text)
	}
	// Patroni lists the members before it logs in, and with a token that has expired.
	for _, token := range []string{"", "expired.1"} {
		if code, text := post(h, out, "patroni", token, "cluster/member/list", "{}"); !strings.Contains(text, h.Port(0)) {
			t.Errorf("member list with the token %q: %d %s", token, code, text)
		}
	}

	named := harness.Memory(t)
	for user, isAdmin := range map[string]bool{"app": false, "root": true, "member:m9:1": true, "patroni": true} {
		r := certs(h, named, "client", user)
		if r.Code != 0 || strings.Contains(r.Stderr, "gives full access") != isAdmin || strings.Contains(r.Stderr, "has no user") != (user == "app" || user == "member:m9:1") {
			t.Errorf("certs client %s: %+v", user, r)
		}
	}
	code, text := post(h, named, "app", "", "kv/put", putKey)
	if code != http.StatusBadRequest || !strings.HasPrefix(text, "CommonName of client") {
		t.Errorf("put with a common name: %d %s", code, text)
	}

	for _, path := range []string{filepath.Join(out, "patroni.key"), h.File("ca.key"), h.File("server.key")} {
		block, _ := pem.Decode([]byte(read(t, path)))
		key, err := x509.ParsePKCS8PrivateKey(block.Bytes)
		harness.Must(t, err)
		// Earlier releases wrote SEC 1.
		der, err := x509.MarshalECPrivateKey(key.(*ecdsa.PrivateKey))
		harness.Must(t, err)
		harness.WriteFile(t, path, string(pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: der})), 0o600)
	}
	h.Restart()
	certs(h, out, "renew").Expect(t, 0, "Renewed .*patroni.pem")
	requireGateway(h, out)
}

func TestReplaceCAs(t *testing.T) {
	t.Parallel()
	hosts := harness.StartManaged(t, harness.Size(1, 3))
	out := harness.Memory(t)
	addGatewayUser(hosts[0], out)
	fresh := harness.NewManagedHost(t, "new")
	fresh.Run("init", "--name", "new")
	old := map[string]string{"ca": string(hosts[0].Read("ca.pem")), "peer-ca": string(hosts[0].Read("peer-ca.pem"))}

	for step := 1; step <= 3; step++ {
		for _, h := range hosts {
			for ca, before := range old {
				after := string(fresh.Read(ca + ".pem"))
				harness.WriteFile(t, h.File(ca+".pem"), []string{before + after, after + before, after}[step-1], 0o644)
				if step == 2 {
					harness.WriteFile(t, h.File(ca+".key"), string(fresh.Read(ca+".key")), 0o600)
				}
			}
			h.Restart()
			requireGateway(h, out)
		}
		certs(hosts[0], out, "client", fmt.Sprint("app", step)).Expect(t, 0, "Wrote")
		certs(hosts[0], out, "renew").Expect(t, 0, "Renewed .*patroni.pem")
		if step == 2 {
			hosts = append(hosts, hosts[0].Add("added"))
		}
	}
	harness.RequireManaged(t, "a", hosts...)

	other := harness.NewManagedHost(t, "other")
	other.Run("init", "--name", "other")
	certs(other, out, "client", "stranger").Expect(t, 1, "another CA's certificate")
	certs(other, out, "renew").Expect(t, 1, "no certificate of its CA")
}
