package harness

// Runs `chorad undo` on a prefix.

import (
	"encoding/json"
	"fmt"
	"maps"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
)

type UndoReport struct {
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

// UndoLab runs chorad undo on one prefix of a server.
type UndoLab struct {
	T      *testing.T
	Client *clientv3.Client
	URL    string
	Prefix string
}

// Refuses requires that undo fails with that text and writes nothing.
func (l UndoLab) Refuses(text string, args ...any) {
	l.T.Helper()
	before := l.State()
	if got := RunChorad(l.T, l.Args(append(args, "--yes")...)...); got.Code != 1 ||
		!strings.Contains(got.Stderr, text) {
		l.T.Fatalf("undo %v: want %q, got %+v", args, text, got)
	}
	l.WantState(before)
}

func (l UndoLab) Args(more ...any) []string {
	args := []string{"undo", "--endpoints", l.URL, "--command-timeout", "60s",
		"--dial-timeout", "60s", "--prefix", l.Prefix}
	for _, arg := range more {
		args = append(args, fmt.Sprint(arg))
	}
	return args
}

func (l UndoLab) Run(code int, args ...any) (report UndoReport) {
	l.T.Helper()
	got := RunChorad(l.T, l.Args(append(args, "-w", "json")...)...)
	if err := json.Unmarshal([]byte(got.Stdout), &report); err != nil ||
		got.Code != code {
		l.T.Fatalf("undo %v: exit code %d, not %d (%v):\n%.2000s%s", args,
			got.Code, code, err, got.Stdout, got.Stderr)
	}
	return report
}

// Do applies the operations in one transaction and returns its revision.
func (l UndoLab) Do(ops ...clientv3.Op) int64 {
	l.T.Helper()
	response, err := l.Client.Txn(Context(l.T)).Then(ops...).Commit()
	if err != nil {
		l.T.Fatal(err)
	}
	return response.Header.Revision
}

func (l UndoLab) Put(key, value string, opts ...clientv3.OpOption) int64 {
	l.T.Helper()
	return l.Do(clientv3.OpPut(l.Prefix+key, value, opts...))
}

func (l UndoLab) Del(prefix string) int64 {
	l.T.Helper()
	return l.Do(clientv3.OpDelete(l.Prefix+prefix, clientv3.WithPrefix()))
}

func (l UndoLab) State() map[string]string {
	l.T.Helper()
	response, err := l.Client.Get(Context(l.T), l.Prefix, clientv3.WithPrefix())
	if err != nil {
		l.T.Fatal(err)
	}
	state := map[string]string{}
	for _, kv := range response.Kvs {
		value := string(kv.Value)
		if kv.Lease != 0 {
			value += fmt.Sprint(" lease ", kv.Lease)
		}
		state[strings.TrimPrefix(string(kv.Key), l.Prefix)] = value
	}
	return state
}

func (l UndoLab) WantState(want map[string]string) {
	l.T.Helper()
	if got := l.State(); !maps.Equal(got, want) {
		l.T.Fatalf("%d keys, want %d:\n%.500s\n%.500s", len(got), len(want),
			fmt.Sprint(got), fmt.Sprint(want))
	}
}

func (l UndoLab) WantActions(report UndoReport, want string) {
	l.T.Helper()
	var got []string
	for _, key := range report.Keys {
		got = append(got, strings.TrimPrefix(key.Key, l.Prefix)+":"+key.Action)
	}
	if strings.Join(got, " ") != want {
		l.T.Fatalf("actions %v, want %s", got, want)
	}
}
