package doctor

// Tests the problems that do no harm until a restart, an election or the use of a certificate.

import (
	"crypto"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"math/big"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"chorad.tests/api/harness"
)

func TestDoctorChecksSettingsFile(t *testing.T) {
	t.Parallel()
	hosts := harness.StartManaged(t, 2)
	m1, m2 := hosts[0], hosts[1]
	paste(m2, `cp "$0/chorad.env" "$0/saved"`)
	add := func(line string) {
		paste(m2, `(cat "$0/saved"; echo '`+line+`') >"$0/new"; mv "$0/new" "$0/chorad.env"`)
	}

	add("ETCD_MAX_TXN_OPS=SECRET")
	await(m2, `^restart m2: .*invalid value "SECRET" for ETCD_MAX_TXN_OPS`, true)
	if found := await(m1, "^restart m2: .*changed since its startup: ETCD_MAX_TXN_OPS", true); strings.Contains(found.Problem, "SECRET") {
		t.Errorf("the member discloses a value: %+v", found)
	}
	add("ETCD_MAX_TXN_OP=5")
	await(m1, "^settings-file m2: .*Did you mean ETCD_MAX_TXN_OPS", true)
	add("ECTD_MAX_TXN_OPS=5")
	await(m2, `^settings-file m2: .*Line \d+ is ignored`, true)
	for line, want := range map[string]string{
		"ETCD_CLIENT_CRL_FILE=/missing.crl":                          "/missing.crl",
		"ETCD_BACKUP_URL=/mnt/backup":                                "file:///absolute",
		"ETCD_AUTH_TOKEN=jwk":                                        "unknown token type",
		"ETCD_BACKUP_URL=file:///b\nETCD_BACKUP_ENCRYPT_TO=age1typo": "--backup-encrypt-to",
		"ETCD_LOG_OUTPUTS=/missing/log":                              "/missing/log",
		"ETCD_WAL_DIR=/missing/wal":                                  "/missing/wal",
		"ETCD_NAME=m9":                                               "belongs to the member m2",
		"ETCD_LISTEN_METRICS_URLS=http://192.0.2.1:2381":             "does not have the address",
	} {
		add(line)
		await(m2, "^restart m2: .*"+want, true)
	}
	paste(m2, `: >"$0/chorad.env"`)
	await(m1, "^restart m2: .*ETCD_CLUSTER_DIR", true)
	add("ETCD_MAX_TXN_OPS=5")
	await(m1, "^settings-file m2: .*old values .*: ETCD_MAX_TXN_OPS", true)
	add("# a comment")
	await(m1, "^(restart|settings-file) ", false)
}

// Each member has a working directory of its own, in which a link stands in for the mount.
func TestDoctorFindsFollowerWithoutShare(t *testing.T) {
	t.Parallel()
	share := harness.TempDir(t)
	m1, m2 := harness.NewManagedHost(t, "m1"), harness.NewManagedHost(t, "m2")
	start := func(h *harness.ManagedHost, priority string) {
		h.Command = `cd "$HOST_DIR"; ` + h.Command
		h.Env = []string{"HOST_DIR=" + h.Dir, "ETCD_BACKUP_URL=file:///proc/self/cwd/share", "ETCD_LEADER_PRIORITY=" + priority}
		harness.Must(t, os.Symlink(share, h.Dir+"/share"))
		h.FinishSetup()
		h.Env = nil
	}
	m1.Run("init", "--name", "m1")
	start(m1, "1")
	m2.Run("join", m1.Invite("m2"), "--skip-backup-check")
	start(m2, "0")
	await(m1, "^backup ", false)

	paste(m2, `rm "$0/share"; mkdir "$0/share"`)
	await(m1, "^backup m2: .* if this member becomes the leader.*share/[0-9a-f]{16}: No such file", true)
	paste(m2, `rmdir "$0/share"; ln -s '`+share+`' "$0/share"`)
	await(m1, "^backup ", false)
}

// writeCRL revokes the serial numbers with the host's client CA.
func writeCRL(h *harness.ManagedHost, serials ...int64) {
	h.T.Helper()
	ca, err := tls.LoadX509KeyPair(h.File("ca.pem"), h.File("ca.key"))
	harness.Must(h.T, err)
	list := &x509.RevocationList{Number: big.NewInt(time.Now().UnixNano()),
		ThisUpdate: time.Now().Add(-time.Hour), NextUpdate: time.Now().AddDate(1, 0, 0)}
	for _, serial := range serials {
		list.RevokedCertificateEntries = append(list.RevokedCertificateEntries,
			x509.RevocationListEntry{SerialNumber: big.NewInt(serial), RevocationTime: list.ThisUpdate})
	}
	der, err := x509.CreateRevocationList(rand.Reader, list, ca.Leaf, ca.PrivateKey.(crypto.Signer))
	harness.Must(h.T, err)
	harness.Must(h.T, os.WriteFile(h.File("crl.new"), der, 0o644))
	harness.Must(h.T, os.Rename(h.File("crl.new"), h.File("client.crl")))
}

func TestDoctorComparesCAsAndRevocations(t *testing.T) {
	t.Parallel()
	hosts := harness.StartManaged(t, 2)
	m1, m2 := hosts[0], hosts[1]
	await(m1, "^(cas|revocation-lists) ", false)
	useCRL := func(h *harness.ManagedHost, serials ...int64) {
		writeCRL(h, serials...)
		h.Env = []string{"ETCD_CLIENT_CRL_FILE=" + h.File("client.crl")}
		h.Restart()
	}
	useCRL(m1, 1, 2)
	await(m1, `^revocation-lists : .*m1 \(2 revoked\) and m2 \(none\)`, true)
	useCRL(m2, 1, 3)
	await(m1, `^revocation-lists : .*m1 \(2 revoked\) and m2 \(2 revoked\)`, true)
	writeCRL(m2, 2, 1)

	keys := m1.Run("rotate-ca", "start")
	found := await(m2, `^cas : A CA rotation is unfinished.* on m1\.$`, true)
	if !strings.Contains(found.Remedy, "chorad cluster rotate-ca") {
		t.Errorf("%+v", found)
	}
	m2.Try(keys, "rotate-ca", "accept").Expect(t, 0, "")
	await(m1, `^cas : A CA rotation is unfinished.* on m1, m2\.$`, true)
	m1.Run("rotate-ca", "cancel")
	m2.Run("rotate-ca", "cancel")
	await(m1, "^(cas|revocation-lists) ", false)

	// A CA with another name is no rotation, but the members must agree on it.
	other := harness.TempDir(t)
	harness.Run(t, harness.Chorad(t), "certs", "--out", other).Expect(t, 0, "")
	extra, err := os.ReadFile(other + "/ca.pem")
	harness.Must(t, err)
	old := m1.Read("peer-ca.pem")
	trust := func(h *harness.ManagedHost, cas []byte) {
		harness.Must(t, os.WriteFile(h.File("peer-ca.new"), cas, 0o644))
		harness.Must(t, os.Rename(h.File("peer-ca.new"), h.File("peer-ca.pem")))
		h.Member.Signal(syscall.SIGHUP)
	}
	trust(m2, slices.Concat(old, extra))
	await(m1, "^cas : The members trust different CAs.* differs between m1 and m2", true)
	trust(m1, slices.Concat(old, extra, old))
	await(m1, "^cas ", false)
}
