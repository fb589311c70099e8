package doctor

// Tests that the doctor names refused clients, and deleted roles that stored revocations or limits.

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"io"
	"math/big"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"chorad.tests/api/harness"
)

// clientPair returns a certificate of the host's CA, or a self-signed one with that CA's name as its issuer.
func clientPair(h *harness.ManagedHost, name string, serial int64, from time.Duration, isForged bool) tls.Certificate {
	ca, err := tls.LoadX509KeyPair(h.File("ca.pem"), h.File("ca.key"))
	harness.Must(h.T, err)
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	harness.Must(h.T, err)
	issuer, signer := *ca.Leaf, ca.PrivateKey.(crypto.Signer)
	if isForged {
		issuer.PublicKey, signer = key.Public(), key
	}
	start := time.Now().Add(from)
	end := start.Add(time.Hour)
	if from < -time.Hour {
		end = time.Now().Add(-time.Minute) // the CA is only a little older
	}
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{SerialNumber: big.NewInt(serial),
		Subject: pkix.Name{CommonName: name}, NotBefore: start, NotAfter: end}, &issuer, key.Public(), signer)
	harness.Must(h.T, err)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}
}

// request returns the body of the response, or the error.
func request(h *harness.ManagedHost, pair tls.Certificate, method, path, body string) string {
	return requestWithToken(h, pair, "", method, path, body)
}

func requestWithToken(h *harness.ManagedHost, pair tls.Certificate, token, method, path, body string) string {
	config := h.TLS("ca", "admin")
	config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
	client := http.Client{Timeout: harness.Patience(), Transport: &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}}
	req, err := http.NewRequest(method, "https://"+h.Port(0)+path, strings.NewReader(body))
	harness.Must(h.T, err)
	if token != "" {
		req.Header.Set("Authorization", token)
	}
	response, err := client.Do(req)
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	return string(text)
}

func hasRecorded(h *harness.ManagedHost, role string) bool {
	list, err := os.ReadFile(h.File("deleted-roles"))
	return err == nil && strings.Contains(string(list), role)
}

func TestDoctorExplainsLostAccessAndLostRules(t *testing.T) {
	t.Parallel()
	m1 := harness.StartManaged(t, 1)[0]
	m2 := m1.Add("m2")
	writeCRL(m2, 13)
	m2.Env = []string{"ETCD_CLIENT_CRL_FILE=" + m2.File("client.crl")}
	m2.Restart()
	await(m1, "^quorum ", false)
	paste(m1, `cd "$0"; for app in shop gone; do chorad app add $app --prefix /$app/ --out $app; done
		chorad app revoke shop; chorad app renew shop --out renewed; etcdctl user delete gone --command-timeout 1m`)
	// The doctor on m1 must also report what only m2 has seen.
	atM2 := "export ETCDCTL_ENDPOINTS=https://" + m2.Port(0) + "; "
	as := func(folder, command string) harness.Result {
		return shell(m1, `. "$0/`+folder+`/etcdctl.env"; `+atM2+"etcdctl "+command)
	}

	t.Log("refusals")
	as("shop", "get /shop/a --command-timeout 1s").Expect(t, 1, "")
	as("gone", "get /gone/a --command-timeout 1m").Expect(t, 1, "permission denied")
	const valid, expired, early = -time.Minute, -2 * time.Hour, time.Hour
	nameless := clientPair(m2, "", 1, valid, false)
	for _, name := range []string{"root", "SECRET"} {
		harness.RequireText(t, request(m2, nameless, "POST", "/v3/auth/authenticate", `{"name":"`+name+`","password":"x"}`), "authentication failed")
	}
	for _, pair := range []tls.Certificate{clientPair(m2, "old", 1, expired, false), clientPair(m2, "soon", 1, early, false),
		clientPair(m2, "listed", 13, valid, false), clientPair(m2, "shop", 1, valid, true), clientPair(m2, "SECRET", 1, expired, true)} {
		request(m2, pair, "GET", "/version", "")
	}
	harness.RequireText(t, requestWithToken(m2, nameless, "abcdefghijklmnop.1", "POST", "/v3/kv/range", `{"key":"YQ=="}`), "invalid auth token")
	var report struct {
		Notes    []string
		Findings []finding
	}
	var r harness.Result
	for _, want := range []string{
		`user "shop" at 127.* by m2, last \d+ s ago: its certificate has been revoked.*app renew`,
		`user "gone" .*deleted`, `name "root" .*password is wrong`, `A client at .*user that does not exist`,
		`user "old" .*has expired`, `user "soon" .*not valid yet`, `user "listed" .*revocation list`,
		`name "shop" .*CA that is unknown`, `A client at .*CA that is unknown`, `A client at .*token has expired or has been revoked`} {
		if !harness.Eventually(harness.Patience(), func() bool {
			if regexp.MustCompile(want).MatchString(strings.Join(report.Notes, "\n")) {
				return true
			}
			r = shell(m1, "chorad doctor -w json")
			_ = json.Unmarshal([]byte(r.Stdout), &report) // the next attempt repeats it
			return false
		}) {
			t.Fatalf("no note matches %q: %+v", want, r)
		}
	}
	for _, found := range report.Findings {
		if found.Check == "refusals" || found.Check == "deleted-roles" {
			t.Errorf("this changes the exit status: %+v", found)
		}
	}
	if metrics := request(m2, nameless, "GET", "/metrics", ""); strings.Contains(r.Stdout, "SECRET") || strings.Contains(metrics, `"soon"`) {
		t.Errorf("a name is disclosed: %+v", r)
	}

	t.Log("deleted roles")
	paste(m1, `chorad space limit /shop/ 1MB; chorad space limit /shop/ 2MB; chorad space limit /meant/ 1MB; chorad space limit /meant/ none`)
	purge := atM2 + `for role in $(etcdctl role list --command-timeout 1m | grep -E '^(revoked-client|space-limit):'); do
		etcdctl role delete "$role" --command-timeout 1m; done`
	paste(m1, purge)
	harness.Await(t, "m2 to record the limit", func() bool { return hasRecorded(m2, "space-limit:/shop/") })
	harness.Await(t, "m1 to record it too", func() bool { return hasRecorded(m1, "space-limit:/shop/") })
	m2.Restart()
	cure(m1, `^deleted-roles : .*limits no longer apply: space-limit:/shop/=2000000\.$`)
	cure(m1, `^deleted-roles : .*work again: revoked-client:shop:\d+\.$`)
	as("shop", "get /shop/a --command-timeout 1s").Expect(t, 1, "")
	as("renewed", "get /shop/a --command-timeout 1m").Expect(t, 0, "")
	paste(m1, "etcdctl role delete space-limit:/shop/=2000000 --command-timeout 1m")
	await(m1, "^deleted-roles ", true)
	paste(m1, "chorad space limit /shop/ none")
	await(m1, "^deleted-roles ", false)

	paste(m1, purge)
	harness.Await(t, "both hosts to record the deletion", func() bool {
		return hasRecorded(m1, "shop") && hasRecorded(m2, "shop") &&
			strings.HasSuffix(await(m1, "^deleted-roles ", true).Remedy, "/deleted-roles on m1, m2.")
	})
	harness.Must(t, os.Remove(m1.File("deleted-roles")))
	harness.Must(t, os.Remove(m2.File("deleted-roles")))
	await(m1, "^deleted-roles ", false)

	t.Log("a new member replays the dismissed deletions")
	m1.Add("m3")
	await(m1, "^deleted-roles ", false)
}
