package examples

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"chorad.tests/api/harness"
)

// folderPassword differs from REGISTRY_PASSWORD, and its spaces must survive.
const folderPassword = " from the folder "

// writeFolder writes files as `chorad app add` does, and returns their folder.
func writeFolder(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := harness.Memory(t)
	for name, text := range files {
		harness.Must(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	return dir
}

// addApplication creates the user "agent", who may read and write only /chora/.
func addApplication(t *testing.T, etcdctl func(...string) harness.Result) {
	t.Helper()
	etcdctl("role", "add", "agent").Expect(t, 0, "")
	etcdctl("role", "grant-permission", "agent", "readwrite", "/chora/", "--prefix").Expect(t, 0, "")
	etcdctl("user", "add", "agent", "--new-user-password", folderPassword).Expect(t, 0, "")
	etcdctl("user", "grant-role", "agent", "agent").Expect(t, 0, "")
}

// managedFolder adds an application, and returns its folder.
func managedFolder(t *testing.T, host *harness.ManagedHost, name string, flags ...string) string {
	t.Helper()
	dir := harness.Memory(t)
	harness.Run(t, harness.Chorad(t), append([]string{"app", "add", name, "--prefix", "/chora/", "--dir", host.Dir,
		"--out", dir, "--command-timeout", harness.Patience().String()}, flags...)...).Expect(t, 0, "")
	return dir
}

// startWithFolder starts an agent of each language.
func (r *registry) startWithFolder(all programs, kind, folder string, flags ...string) {
	flags = append(flags, "--credentials", folder, "--dependencies", "marker", "--ttl", fmt.Sprint(harness.ShortTTL))
	for language, command := range all {
		r.agents = append(r.agents, startAgent(r.t, language+"-"+kind, command, flags...))
	}
}

// checkAcrossRestart checks that all agents watch and write, before and after the restart.
func (r *registry) checkAcrossRestart(restart func()) {
	r.checkRegistrations()
	r.checkWatches()
	restart()
	revision := r.put(capabilities + "marker/type")
	for _, a := range r.agents {
		r.awaitKey(a.key("health"), "to be written after the restart", func(kv *mvccpb.KeyValue) bool {
			return kv.GetModRevision() > revision
		})
	}
	r.checkWatches()
}

// testManagedCredentials uses a certificate, and a gateway's certificate with a password.
func testManagedCredentials(t *testing.T, all programs) {
	hosts := harness.StartManaged(t, 2, "--bcrypt-cost=4")
	r := &registry{t: t, hosts: hosts, admin: hosts[0].Client(hosts...), verified: map[*agent]int{}}
	r.startWithFolder(all, "certificate", managedFolder(t, hosts[0], "agent"))
	r.startWithFolder(all, "gateway", managedFolder(t, hosts[1], "web", "--gateway"))
	r.checkAcrossRestart(hosts[0].Restart)
}

// testPlainCredentials uses a password, in files with CRLF, and lets a flag override a file.
func testPlainCredentials(t *testing.T, all programs) {
	member := harness.Start(t, harness.Options{Args: []string{"--bcrypt-cost=4"}})
	addApplication(t, member.Etcdctl)
	member.Etcdctl("user", "add", "root:"+password).Expect(t, 0, "")
	member.Etcdctl("auth", "enable").Expect(t, 0, "")
	r := &registry{t: t, verified: map[*agent]int{}}
	r.await("root's login", func(context.Context) (err error) {
		r.admin, err = clientv3.New(clientv3.Config{Endpoints: []string{member.Endpoint},
			Username: "root", Password: password, DialTimeout: harness.Patience(), Logger: zap.NewNop()})
		return err
	})
	t.Cleanup(func() { _ = r.admin.Close() })

	folder := func(url string) string {
		return writeFolder(t, map[string]string{
			"endpoints": url + "\r\n", "user": "agent\r\n", "password": folderPassword + "\r\n"})
	}
	unused := fmt.Sprint("http://127.0.0.1:", harness.FreePorts(t, 1)[0])
	r.startWithFolder(all, "password", folder(member.ClientURL))
	r.startWithFolder(all, "overridden", folder(unused), "--endpoints", member.Endpoint)
	r.checkAcrossRestart(func() { member.Restart(t) })
}

// testIncompleteCredentials checks that the programs exit and name the missing file.
func testIncompleteCredentials(t *testing.T, all programs) {
	address := fmt.Sprint("127.0.0.1:", harness.FreePorts(t, 1)[0])
	run := func(language string, files map[string]string) harness.Result {
		return harness.Run(t, "env", slices.Concat([]string{"-i"}, all[language],
			[]string{"--credentials", writeFolder(t, files), "agent"})...)
	}
	for language, code := range map[string]int{"go": 1, "python": 2} {
		run(language, nil).Expect(t, code, "/endpoints")
		run(language, map[string]string{"endpoints": "http://" + address, "password": "p"}).Expect(t, code, "/user")
	}
	// Go uses TLS for an https URL by itself. Python would send the password without it.
	run("python", map[string]string{"endpoints": "https://" + address, "user": "agent", "password": "p"}).
		Expect(t, 1, "/ca.pem")
}
