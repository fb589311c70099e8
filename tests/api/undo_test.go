package api

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os/exec"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"chorad.tests/api/harness"
)

type undoReport struct {
	Source     string
	History    string
	ToRevision int64 `json:"to_revision"`
	Keys       []struct {
		Action, Key string
		Key64       []byte
	}
	Counts  map[string]int
	Reverse struct {
		To    int64 `json:"to_revision"`
		Until int64 `json:"until_revision"`
	}
	Error string
}

// undoLab runs chorad undo on one prefix of a server.
type undoLab struct {
	t      *testing.T
	client *clientv3.Client
	url    string
	prefix string
}

func (l undoLab) args(more ...any) []string {
	args := []string{"undo", "--endpoints", l.url, "--command-timeout", "60s",
		"--dial-timeout", "60s", "--prefix", l.prefix}
	for _, arg := range more {
		args = append(args, fmt.Sprint(arg))
	}
	return args
}

func (l undoLab) run(code int, args ...any) (report undoReport) {
	l.t.Helper()
	got := tool(l.t, l.args(append(args, "-w", "json")...)...)
	if err := json.Unmarshal([]byte(got.Stdout), &report); err != nil ||
		got.Code != code {
		l.t.Fatalf("undo %v: exit code %d, not %d (%v):\n%.2000s%s", args,
			got.Code, code, err, got.Stdout, got.Stderr)
	}
	return report
}

// do applies the operations in one transaction and returns its revision.
func (l undoLab) do(ops ...clientv3.Op) int64 {
	l.t.Helper()
	response, err := l.client.Txn(timeout(l.t)).Then(ops...).Commit()
	if err != nil {
		l.t.Fatal(err)
	}
	return response.Header.Revision
}

func (l undoLab) put(key, value string, opts ...clientv3.OpOption) int64 {
	l.t.Helper()
	return l.do(clientv3.OpPut(l.prefix+key, value, opts...))
}

func (l undoLab) del(prefix string) int64 {
	l.t.Helper()
	return l.do(clientv3.OpDelete(l.prefix+prefix, clientv3.WithPrefix()))
}

func (l undoLab) state() map[string]string {
	l.t.Helper()
	response, err := l.client.Get(timeout(l.t), l.prefix, clientv3.WithPrefix())
	if err != nil {
		l.t.Fatal(err)
	}
	state := map[string]string{}
	for _, kv := range response.Kvs {
		value := string(kv.Value)
		if kv.Lease != 0 {
			value += fmt.Sprint(" lease ", kv.Lease)
		}
		state[strings.TrimPrefix(string(kv.Key), l.prefix)] = value
	}
	return state
}

func (l undoLab) wantState(want map[string]string) {
	l.t.Helper()
	if got := l.state(); !maps.Equal(got, want) {
		l.t.Fatalf("%d keys, want %d:\n%.500s\n%.500s", len(got), len(want),
			fmt.Sprint(got), fmt.Sprint(want))
	}
}

func (l undoLab) wantActions(report undoReport, want string) {
	l.t.Helper()
	var got []string
	for _, key := range report.Keys {
		got = append(got, strings.TrimPrefix(key.Key, l.prefix)+":"+key.Action)
	}
	if strings.Join(got, " ") != want {
		l.t.Fatalf("actions %v, want %s", got, want)
	}
}

// TestUndo uses servers whose limits are lower than the batches of undo.
func TestUndo(t *testing.T) {
	t.Parallel()
	for name, binary := range map[string]string{"chorad": harness.Chorad(t),
		"etcd": harness.Tool(t, "etcd")} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := harness.Start(t, harness.Options{Binary: binary,
				DataDir: harness.Memory(t), Args: []string{"--max-txn-ops", "50",
					"--max-request-bytes", "100000"}})
			client := httpClient(t, s)
			for i, test := range []func(undoLab){undoDeletion, undoPuts,
				undoLimits, undoInterrupted, undoBinaryKeys, undoErrors} {
				test(undoLab{t, client, s.ClientURL, fmt.Sprintf("/%d/", i)})
			}
		})
	}
}

func undoDeletion(l undoLab) {
	live, err1 := l.client.Grant(timeout(l.t), 600)
	gone, err2 := l.client.Grant(timeout(l.t), 600)
	if err1 != nil || err2 != nil {
		l.t.Fatal(err1, err2)
	}
	l.do(clientv3.OpPut("/00", "outside"))
	l.put("a", "")
	l.put("b", "old")
	l.put("c", "old", clientv3.WithLease(live.ID))
	good := l.put("d", "old", clientv3.WithLease(gone.ID))
	l.del("")
	l.do(clientv3.OpDelete("/00"))
	l.put("b", "new")
	l.put("e", "new")
	if _, err := l.client.Revoke(timeout(l.t), gone.ID); err != nil {
		l.t.Fatal(err)
	}
	before := l.state()
	const plan = "a:restore b:changed_since c:restore d:lease_gone e:created_since"
	l.wantActions(l.run(3, "--to-revision", good), plan)
	l.wantState(before)

	report := l.run(3, "--to-revision", good, "--yes")
	l.wantActions(report, plan)
	l.wantState(map[string]string{"a": "", "b": "new", "e": "new",
		"c": fmt.Sprint("old lease ", int64(live.ID))})
	l.wantActions(l.run(3, "--to-revision", good, "--yes"),
		"b:changed_since d:lease_gone e:created_since")

	before["b"] = "newer"
	l.put("b", "newer")
	l.run(3, "--to-revision", report.Reverse.To, "--until-revision",
		report.Reverse.Until, "--yes")
	l.wantState(before)
}

func undoPuts(l undoLab) {
	l.put("a", "old")
	l.put("b", "old")
	good := l.put("c", "old")
	want := l.state()
	l.put("a", "wrong")
	l.put("b", "wrong")
	bad := l.put("d", "wrong")
	l.put("b", "new")
	l.del("c")
	l.put("e", "new")
	l.wantActions(l.run(3, "--to-revision", good, "--until-revision", bad, "--yes"),
		"a:revert b:changed_since c:changed_since d:delete e:created_since")
	l.wantState(map[string]string{"a": "old", "b": "new", "e": "new"})
	l.wantActions(l.run(0, "--to-revision", good, "--overwrite", "--yes"),
		"b:revert c:restore e:delete")
	l.wantState(want)
}

func undoLimits(l undoLab) {
	for i := range 70 {
		l.put(fmt.Sprint("large", i), strings.Repeat("x", 90000))
	}
	// The guard repeats the key, which takes this one over the limit.
	long := strings.Repeat("k", 60000)
	good := l.put(long, "x")
	want := l.state()
	delete(want, long)
	l.del("")
	if got := l.run(3, "--to-revision", good, "--yes").Counts; got["too_large"] != 1 {
		l.t.Fatal(got)
	}
	l.wantState(want)
}

// undoInterrupted pauses undo by not reading its output.
func undoInterrupted(l undoLab) {
	const count = 3000
	key := func(i int) string { return fmt.Sprintf("%0200d", i) }
	var good int64
	for i := 0; i < count; i += 50 {
		var ops []clientv3.Op
		for j := range 50 {
			ops = append(ops, clientv3.OpPut(l.prefix+key(i+j), "old"))
		}
		good = l.do(ops...)
	}
	want := l.state()
	l.del("")
	start := func() (*exec.Cmd, io.Reader) {
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
		l.t.Cleanup(cancel)
		cmd := exec.CommandContext(ctx, harness.Chorad(l.t),
			l.args("--to-revision", good, "--yes")...)
		pipe, err := cmd.StdoutPipe()
		if err != nil || cmd.Start() != nil {
			l.t.Fatal("cannot start undo: ", err)
		}
		out := bufio.NewReader(pipe)
		for range 2 {
			if _, err := out.ReadString('\n'); err != nil {
				l.t.Fatal(err)
			}
		}
		return cmd, out
	}
	cmd, _ := start()
	_ = cmd.Process.Kill()
	_ = cmd.Wait()
	if n := len(l.state()); n == 0 || n > count/2 {
		l.t.Fatalf("%d keys after the interruption", n)
	}

	cmd, out := start()
	want[key(count-7)] = "concurrent"
	l.put(key(count-7), "concurrent")
	text, _ := io.ReadAll(out)
	_ = cmd.Wait()
	if cmd.ProcessState.ExitCode() != 3 ||
		!strings.Contains(string(text), " restored, 1 changed since, ") {
		l.t.Fatalf("%v: %s", cmd.ProcessState, text[max(0, len(text)-500):])
	}
	l.wantState(want)
}

// undoBinaryKeys also pastes the flags of the preview into a shell.
func undoBinaryKeys(l undoLab) {
	l.prefix += "it's \x1b\xff"
	const key = "\x00\x1b[2J\u009b\n\xff"
	good := l.put(key, "\x00\xff")
	l.del("")
	if got := l.run(0, "--to-revision", good).Keys; len(got) != 1 ||
		string(got[0].Key64) != l.prefix+key {
		l.t.Fatalf("%+v", got)
	}
	text := mustTool(l.t, l.args("--to-revision", good)...)
	if strings.ContainsFunc(text, func(r rune) bool {
		return r != '\n' && (r < ' ' || r > '~')
	}) || !strings.Contains(text, `\x00\x1b[2J\xc2\x9b\x0a\xff"`) {
		l.t.Fatalf("%q", text)
	}
	_, flags, _ := strings.Cut(text, "run chorad undo with:\n")
	got := harness.Command(l.t, harness.Patience(), "", nil, "bash", "-c",
		`"$0" undo --dial-timeout 60s --command-timeout 60s --endpoints "$1"`+flags,
		harness.Chorad(l.t), l.url)
	if got.Code != 0 || !strings.Contains(got.Stdout, "To reverse these writes") {
		l.t.Fatalf("%+v", got)
	}
	l.wantState(map[string]string{key: "\x00\xff"})
}

func undoErrors(l undoLab) {
	good := l.put("a", "old")
	if _, err := l.client.Compact(timeout(l.t), l.del("")); err != nil {
		l.t.Fatal(err)
	}
	for _, c := range []struct {
		code int
		text string
		args []any
	}{
		{1, "has been compacted", []any{"--to-revision", good, "--yes"}},
		{1, "after the cluster's current", []any{"--to-revision", uint64(1) << 63}},
		{128, "either --to-revision", nil},
		{128, "chorad history", []any{"--to-time", "-15m"}},
		{128, "must be greater", []any{"--to-revision", 5, "--until-revision", 5}},
		{128, "simple or json", []any{"--to-revision", 5, "-w", "table"}},
		{128, "positive duration", []any{"--to-revision", 5, "--dial-timeout", 5}},
		{128, "needs a password", []any{"--to-revision", 5, "--user", "root"}},
	} {
		got := tool(l.t, l.args(c.args...)...)
		if got.Code != c.code || !strings.Contains(got.Stderr, c.text) {
			l.t.Errorf("%v: %+v", c.args, got)
		}
	}
	l.wantState(map[string]string{})
}

func TestUndoSecured(t *testing.T) {
	t.Parallel()
	f := newTLSFiles(t)
	f.issue("root", nil)
	s := startTLS(t, "", f.args("--bcrypt-cost", "4")...)
	guardTLS(t, f, s)
	l := undoLab{t, tlsClient(t, s, f.client("root")), s.ClientURL, "/app/"}
	if _, err := l.client.RoleGrantPermission(timeout(t), "alice", "/app/", "/app0",
		clientv3.PermissionType(clientv3.PermReadWrite)); err != nil {
		t.Fatal(err)
	}
	good := l.put("a", "old")
	ca := "ETCDCTL_CACERT=" + f.path("ca.pem")
	for _, c := range []struct {
		env   []string
		args  string
		error string
	}{
		{[]string{ca, "ETCDCTL_USER=alice:x"}, "", ""},
		{[]string{ca, "ETCDCTL_PASSWORD=wrong"}, "--user alice --password x", ""},
		{[]string{"ETCDCTL_INSECURE_SKIP_TLS_VERIFY=true"}, "--user alice:x", ""},
		{[]string{ca}, "--user alice:wrong", "authentication failed"},
		{[]string{ca}, "--user alice:x --prefix /", "permission denied"},
		{[]string{ca}, "", "permission denied"},
		{nil, "--user alice:x --command-timeout 1s", "deadline exceeded"},
	} {
		l.del("")
		got := harness.Command(t, harness.Patience(), "", append(c.env,
			"ETCDCTL_ENDPOINTS="+s.ClientURL, "ETCDCTL_COMMAND_TIMEOUT=60s"),
			harness.Chorad(t), append([]string{"undo", "--prefix", l.prefix,
				"--cert", f.path("client.pem"), "--key", f.path("client.key"),
				"--to-revision", fmt.Sprint(good), "--yes"},
				strings.Fields(c.args)...)...)
		if (got.Code == 0) != (c.error == "") || (len(l.state()) == 1) != (got.Code == 0) ||
			!strings.Contains(got.Stderr, c.error) {
			t.Errorf("%v %s: %+v", c.env, c.args, got)
		}
	}
}
