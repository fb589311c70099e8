package backup

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"chorad.tests/api/harness"
)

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
			client := harness.NewClient(t, s)
			for i, test := range []func(harness.UndoLab){undoDeletion, undoPuts,
				undoLimits, undoInterrupted, undoBinaryKeys, undoErrors} {
				test(harness.UndoLab{T: t, Client: client, URL: s.ClientURL, Prefix: fmt.Sprintf("/%d/", i)})
			}
		})
	}
}

func undoDeletion(l harness.UndoLab) {
	live, err1 := l.Client.Grant(harness.Context(l.T), 600)
	gone, err2 := l.Client.Grant(harness.Context(l.T), 600)
	if err1 != nil || err2 != nil {
		l.T.Fatal(err1, err2)
	}
	l.Do(clientv3.OpPut("/00", "outside"))
	l.Put("a", "")
	l.Put("b", "old")
	l.Put("c", "old", clientv3.WithLease(live.ID))
	good := l.Put("d", "old", clientv3.WithLease(gone.ID))
	l.Del("")
	l.Do(clientv3.OpDelete("/00"))
	l.Put("b", "new")
	l.Put("e", "new")
	if _, err := l.Client.Revoke(harness.Context(l.T), gone.ID); err != nil {
		l.T.Fatal(err)
	}
	before := l.State()
	const plan = "a:restore b:changed_since c:restore d:lease_gone e:created_since"
	l.WantActions(l.Run(3, "--to-revision", good), plan)
	l.WantState(before)

	report := l.Run(3, "--to-revision", good, "--yes")
	l.WantActions(report, plan)
	l.WantState(map[string]string{"a": "", "b": "new", "e": "new",
		"c": fmt.Sprint("old lease ", int64(live.ID))})
	l.WantActions(l.Run(3, "--to-revision", good, "--yes"),
		"b:changed_since d:lease_gone e:created_since")

	before["b"] = "newer"
	l.Put("b", "newer")
	l.Run(3, "--to-revision", report.Reverse.To, "--until-revision",
		report.Reverse.Until, "--yes")
	l.WantState(before)
}

func undoPuts(l harness.UndoLab) {
	l.Put("a", "old")
	l.Put("b", "old")
	good := l.Put("c", "old")
	want := l.State()
	l.Put("a", "wrong")
	l.Put("b", "wrong")
	bad := l.Put("d", "wrong")
	l.Put("b", "new")
	l.Del("c")
	l.Put("e", "new")
	l.WantActions(l.Run(3, "--to-revision", good, "--until-revision", bad, "--yes"),
		"a:revert b:changed_since c:changed_since d:delete e:created_since")
	l.WantState(map[string]string{"a": "old", "b": "new", "e": "new"})
	l.WantActions(l.Run(0, "--to-revision", good, "--overwrite", "--yes"),
		"b:revert c:restore e:delete")
	l.WantState(want)
}

func undoLimits(l harness.UndoLab) {
	for i := range 70 {
		l.Put(fmt.Sprint("large", i), strings.Repeat("x", 90000))
	}
	// The guard repeats the key, which takes this one over the limit.
	long := strings.Repeat("k", 60000)
	good := l.Put(long, "x")
	want := l.State()
	delete(want, long)
	l.Del("")
	if got := l.Run(3, "--to-revision", good, "--yes").Counts; got["too_large"] != 1 {
		l.T.Fatal(got)
	}
	l.WantState(want)
}

// undoInterrupted pauses undo by not reading its output.
func undoInterrupted(l harness.UndoLab) {
	const count = 3000
	key := func(i int) string { return fmt.Sprintf("%0200d", i) }
	var good int64
	for i := 0; i < count; i += 50 {
		var ops []clientv3.Op
		for j := range 50 {
			ops = append(ops, clientv3.OpPut(l.Prefix+key(i+j), "old"))
		}
		good = l.Do(ops...)
	}
	want := l.State()
	l.Del("")
	start := func() (*exec.Cmd, io.Reader) {
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
		l.T.Cleanup(cancel)
		cmd := exec.CommandContext(ctx, harness.Chorad(l.T),
			l.Args("--to-revision", good, "--yes")...)
		pipe, err := cmd.StdoutPipe()
		if err != nil || cmd.Start() != nil {
			l.T.Fatal("cannot start undo: ", err)
		}
		out := bufio.NewReader(pipe)
		for range 2 {
			if _, err := out.ReadString('\n'); err != nil {
				l.T.Fatal(err)
			}
		}
		return cmd, out
	}
	cmd, _ := start()
	_ = cmd.Process.Kill()
	_ = cmd.Wait()
	if n := len(l.State()); n == 0 || n > count/2 {
		l.T.Fatalf("%d keys after the interruption", n)
	}

	cmd, out := start()
	want[key(count-7)] = "concurrent"
	l.Put(key(count-7), "concurrent")
	text, _ := io.ReadAll(out)
	_ = cmd.Wait()
	if cmd.ProcessState.ExitCode() != 3 ||
		!strings.Contains(string(text), " restored, 1 changed since, ") {
		l.T.Fatalf("%v: %s", cmd.ProcessState, text[max(0, len(text)-500):])
	}
	l.WantState(want)
}

// undoBinaryKeys also pastes the flags of the preview into a shell.
func undoBinaryKeys(l harness.UndoLab) {
	l.Prefix += "it's \x1b\xff"
	const key = "\x00\x1b[2J\u009b\n\xff"
	good := l.Put(key, "\x00\xff")
	l.Del("")
	if got := l.Run(0, "--to-revision", good).Keys; len(got) != 1 ||
		string(got[0].Key64) != l.Prefix+key {
		l.T.Fatalf("%+v", got)
	}
	text := harness.MustRunChorad(l.T, l.Args("--to-revision", good)...)
	if strings.ContainsFunc(text, func(r rune) bool {
		return r != '\n' && (r < ' ' || r > '~')
	}) || !strings.Contains(text, `\x00\x1b[2J\xc2\x9b\x0a\xff"`) {
		l.T.Fatalf("%q", text)
	}
	_, flags, _ := strings.Cut(text, "run chorad undo with:\n")
	got := harness.Command(l.T, harness.Patience(), "", nil, "bash", "-c",
		`"$0" undo --dial-timeout 60s --command-timeout 60s --endpoints "$1"`+flags,
		harness.Chorad(l.T), l.URL)
	if got.Code != 0 || !strings.Contains(got.Stdout, "To reverse these writes") {
		l.T.Fatalf("%+v", got)
	}
	l.WantState(map[string]string{key: "\x00\xff"})
}

func undoErrors(l harness.UndoLab) {
	good := l.Put("a", "old")
	if _, err := l.Client.Compact(harness.Context(l.T), l.Del("")); err != nil {
		l.T.Fatal(err)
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
		got := harness.RunChorad(l.T, l.Args(c.args...)...)
		if got.Code != c.code || !strings.Contains(got.Stderr, c.text) {
			l.T.Errorf("%v: %+v", c.args, got)
		}
	}
	l.WantState(map[string]string{})
}

func TestUndoSecured(t *testing.T) {
	t.Parallel()
	f := harness.NewTLSFiles(t)
	f.Issue("root", nil)
	s := harness.StartTLS(t, "", f.Args("--bcrypt-cost", "4")...)
	harness.EnableAuthOverTLS(t, f, s)
	l := harness.UndoLab{T: t, Client: harness.NewTLSClient(t, s, f.Client("root")), URL: s.ClientURL, Prefix: "/app/"}
	if _, err := l.Client.RoleGrantPermission(harness.Context(t), "alice", "/app/", "/app0",
		clientv3.PermissionType(clientv3.PermReadWrite)); err != nil {
		t.Fatal(err)
	}
	good := l.Put("a", "old")
	ca := "ETCDCTL_CACERT=" + f.Path("ca.pem")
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
		l.Del("")
		got := harness.Command(t, harness.Patience(), "", append(c.env,
			"ETCDCTL_ENDPOINTS="+s.ClientURL, "ETCDCTL_COMMAND_TIMEOUT=60s"),
			harness.Chorad(t), append([]string{"undo", "--prefix", l.Prefix,
				"--cert", f.Path("client.pem"), "--key", f.Path("client.key"),
				"--to-revision", fmt.Sprint(good), "--yes"},
				strings.Fields(c.args)...)...)
		if (got.Code == 0) != (c.error == "") || (len(l.State()) == 1) != (got.Code == 0) ||
			!strings.Contains(got.Stderr, c.error) {
			t.Errorf("%v %s: %+v", c.env, c.args, got)
		}
	}
}
