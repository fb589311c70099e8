package api

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

type keyValue = mvccpb.KeyValue

// fill puts keys of few letters below few prefixes, so that folders, keys of the
// same name and bytes that are no text meet, and deletes some.
func (c *console) fill(random *rand.Rand, n int) (rev int64) {
	c.t.Helper()
	parts := []string{"/", "/", "a", "b", "ab", "c", "-", "0", "\xff", "\x00", "é"}
	for i := 0; i < n; i += 50 {
		var ops []clientv3.Op
		used := map[string]bool{}
		for range 50 {
			var key strings.Builder
			for range 1 + random.IntN(7) {
				key.WriteString(parts[random.IntN(len(parts))])
			}
			if used[key.String()] {
				continue
			}
			used[key.String()] = true
			if random.IntN(5) == 0 {
				ops = append(ops, clientv3.OpDelete(key.String()))
			} else {
				ops = append(ops, clientv3.OpPut(key.String(),
					strings.Repeat("x", random.IntN(30))+fmt.Sprint(random.IntN(20))))
			}
		}
		answer, err := c.db.Txn(context.Background()).Then(ops...).Commit()
		if err != nil {
			c.t.Fatal(err)
		}
		rev = answer.Header.Revision
	}
	return rev
}

// folders is what tree should say of the keys.
func folders(kvs []*keyValue, prefix, sep string) (want []string) {
	counts := map[string]int{}
	for _, kv := range kvs {
		rest := string(kv.Key[len(prefix):])
		at := strings.Index(rest, sep)
		if sep == "" || at < 0 {
			want = append(want, fmt.Sprintf("%q %d %d", kv.Key, kv.ModRevision,
				len(kv.Value)))
			continue
		}
		name := prefix + rest[:at+len(sep)]
		if counts[name]++; counts[name] == 1 {
			want = append(want, name)
		}
	}
	for i, name := range want {
		if n := counts[name]; n > 0 {
			want[i] = fmt.Sprintf("%q has %d", name, n)
		}
	}
	return want
}

func told(items []object) (got []string) {
	for _, item := range items {
		if item["folder"] == true {
			got = append(got, fmt.Sprintf("%q has %d", textOf(item, "k"),
				numberOf(item, "keys")))
		} else {
			got = append(got, fmt.Sprintf("%q %d %d", textOf(item, "k"),
				numberOf(item, "mod"), numberOf(item, "size")))
		}
	}
	return got
}

// backwards reads a folder from its last page to its first.
func (c *console) backwards(body object) (items []object) {
	c.t.Helper()
	body["last"] = true
	for range 10_000 {
		answer := c.ask("tree", body)
		page := itemsOf(answer)
		if limit := body["limit"].(int); len(page) > limit || answer["next"] != nil {
			c.t.Fatalf("%d items of %d on the last page: %v", len(page), limit, answer)
		}
		items = append(page, items...)
		if answer["after"] == nil && answer["after64"] == nil {
			return items
		}
		delete(body, "before")
		delete(body, "before64")
		named(body, "before", textOf(items[0], "k"))
	}
	c.t.Fatal("tree has no beginning")
	return nil
}

// The keys fit on one page, but not if their size is counted twice.
func TestConsoleTreeLastPageOfLongKeys(t *testing.T) {
	t.Parallel()
	c := startConsole(t)
	for i := range 6 {
		if _, err := c.db.Put(timeout(t), fmt.Sprint(i, strings.Repeat("k", 150_000)), ""); err != nil {
			t.Fatal(err)
		}
	}
	if n := len(itemsOf(c.ask("tree", object{"last": true}))); n != 6 {
		t.Errorf("the last page has %d of 6 keys", n)
	}
}

// TestConsoleTree finds every folder and key that a full range has, in order, on
// pages of any length, forwards and backwards, now and in the past.
func TestConsoleTree(t *testing.T) {
	t.Parallel()
	s := seed(t)
	t.Logf("seed %d", s)
	c, random := startConsole(t), rand.New(rand.NewPCG(s, 1))
	past := c.fill(random, 2000)
	c.fill(random, 1000)
	folderCount := 0
	for i := range 60 {
		rev := []int64{0, past}[i%2]
		prefix := []string{"", "/", "a/", "a", "/a/", "\xff", "none"}[i%7]
		sep := []string{"/", "/", "", "a", "b/", "ab"}[i%6]
		kvs := c.all(prefix, rev)
		want := folders(kvs, prefix, sep)
		body := object{"limit": 1 + random.IntN(300), "rev": rev, "sep": sep}
		items, answers := c.pages("tree", named(body, "prefix", prefix))
		if got := told(items); !reflect.DeepEqual(got, want) {
			t.Fatalf("prefix %q, sep %q, rev %d:\n%q\nwant\n%q", prefix, sep, rev,
				got, want)
		}
		if n := numberOf(answers[0], "keys"); n != int64(len(kvs)) {
			t.Errorf("%q has %d keys, not %d", prefix, len(kvs), n)
		}
		delete(body, "after")
		delete(body, "after64")
		if got := told(c.backwards(body)); !reflect.DeepEqual(got, want) {
			t.Fatalf("backwards, prefix %q, sep %q, rev %d:\n%q\nwant\n%q", prefix, sep,
				rev, got, want)
		}
		folderCount += len(want)
	}
	if folderCount < 1000 {
		t.Errorf("only %d rows were compared", folderCount)
	}
}

// TestConsoleSearch finds what Go finds in all keys and values.
func TestConsoleSearch(t *testing.T) {
	t.Parallel()
	s := seed(t)
	t.Logf("seed %d", s)
	c, random := startConsole(t), rand.New(rand.NewPCG(s, 2))
	c.fill(random, 3000)
	hits := 0
	for i, test := range []struct {
		body       object
		key, value string // as Go's regular expressions
		either     bool
	}{
		{object{"key": "ab"}, "ab", "", false},
		{object{"value": "x19"}, "", "x19", false},
		{object{"key": "b", "value": "x7"}, "b", "x7", false},
		{object{"key": "b", "value": "x7", "either": true}, "b", "x7", true},
		{object{"key": "a.*b$", "how": "regex"}, "(?s)a.*b$", "", false},
		{object{"value": "^x{4,9}1", "how": "regex"}, "", "^x{4,9}1", false},
		{object{"key": "/*b", "how": "glob"}, "(?s)^/.*b$", "", false},
		{object{"key": "É", "nocase": true}, "é", "", false},
		{object{"key": "AB", "nocase": true}, "ab", "", false},
	} {
		key, value := regexp.MustCompile(test.key), regexp.MustCompile(test.value)
		var want, got []string
		for _, kv := range c.all("", 0) {
			inKey := test.key != "" && key.Match(kv.Key)
			if test.key == "é" && !utf8.Valid(kv.Key) {
				inKey = false // no text, so it has bytes and no cases
			}
			inValue := test.value != "" && value.Match(kv.Value)
			both := (inKey || test.key == "") && (inValue || test.value == "")
			if both || test.either && (inKey || inValue) {
				want = append(want, fmt.Sprintf("%q %d %d", kv.Key, kv.ModRevision,
					len(kv.Value)))
			}
		}
		test.body["limit"] = 1 + random.IntN(100)
		items, answers := c.pages("search", test.body)
		got = told(items)
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%d %v:\n%q\nwant\n%q", i, test.body, got, want)
		}
		scanned := int64(0)
		for _, answer := range answers {
			scanned += numberOf(answer, "scanned")
		}
		if total := numberOf(answers[0], "total"); scanned != total {
			t.Errorf("%v: scanned %d of %d", test.body, scanned, total)
		}
		hits += len(got)
	}
	if hits < 100 {
		t.Errorf("only %d hits", hits)
	}
	c.searchPlace()
	c.searchHard()
}

func (c *console) searchPlace() {
	value := strings.Repeat("é", 300) + "needle" + strings.Repeat("-", 300)
	c.put("place", value)
	hits, _ := c.pages("search", object{"value": "needle"})
	hit := hits[0]
	around, from := textOf(hit, "text"), numberOf(hit, "text_at")
	if hit["in"] != "value" || numberOf(hit, "at") != 600 || numberOf(hit, "len") != 6 ||
		around != value[from:int(from)+len(around)] || !strings.Contains(around, "needle") {
		c.t.Errorf("the place is told as %v", hit)
	}
}

// searchHard has a pattern that takes forever on one value: it is skipped.
func (c *console) searchHard() {
	c.put("hard", strings.Repeat("a", 200_000)+"b")
	answer := c.ask("search", object{"prefix": "hard", "how": "regex",
		"value": "^(a+)+$"})
	if numberOf(answer, "skipped") != 1 {
		c.t.Errorf("a pattern that explodes: %v", answer)
	}
	// Each of these keys takes longer than the budget.
	for i := range 64 {
		c.put(fmt.Sprint("hard/", strings.Repeat("a", 2000), i), "")
	}
	answer = c.ask("search", object{"prefix": "hard/", "how": "regex", "key": "a*?a[bc]", "budget_ms": 1})
	if numberOf(answer, "scanned") >= 64 {
		c.t.Errorf("the search ignores its budget: %.200v", answer)
	}
	for _, pattern := range []string{"(", "[", "(?C1)\\", strings.Repeat("(", 4000)} {
		if status, out := c.try("search", object{"key": pattern, "how": "regex"}); status != 400 {
			c.t.Errorf("%.20q: %d %v", pattern, status, out)
		}
	}
}

// TestConsoleHistory goes back over a deletion, to the last compaction.
func TestConsoleHistory(t *testing.T) {
	t.Parallel()
	c := startConsole(t)
	var want []string
	for i := range 40 {
		c.put("other", "")
		if i%7 == 5 {
			want = append(want, fmt.Sprintf("%d deleted", c.remove("key")))
		} else {
			value := fmt.Sprintf("\xff%d", i)
			want = append(want, fmt.Sprintf("%d %q", c.put("key", value), value))
		}
	}
	if got := c.history("key"); !reflect.DeepEqual(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
	// The version of the compacted revision stays, what is older goes.
	rev := c.all("key", 0)[0].ModRevision - 20
	if _, err := c.db.Compact(context.Background(), rev, clientv3.WithCompactPhysical()); err != nil {
		t.Fatal(err)
	}
	got := c.history("key")
	if len(got) < 9 || len(got) > 11 || !reflect.DeepEqual(got, want[len(want)-len(got):]) {
		t.Errorf("behind a compaction at %d: %q", rev, got)
	}
	if got := c.history("absent"); len(got) != 0 {
		t.Errorf("a key that never was has %q", got)
	}
}

// history gives all versions, oldest first.
func (c *console) history(key string) (versions []string) {
	c.t.Helper()
	body := object{"key": key, "limit": 3}
	for {
		answer := c.ask("history", body)
		for _, item := range itemsOf(answer) {
			line := fmt.Sprintf("%d %q", numberOf(item, "mod"), textOf(item, "v"))
			if item["deleted"] == true {
				line = fmt.Sprintf("%d deleted", numberOf(item, "mod"))
			}
			versions = append([]string{line}, versions...)
		}
		if answer["next"] == nil {
			return versions
		}
		body["before"] = answer["next"]
	}
}

// TestConsoleSpace adds up keys and values, now and in the past.
func TestConsoleSpace(t *testing.T) {
	t.Parallel()
	c := startConsole(t)
	for i := range 300 {
		c.put(fmt.Sprintf("/big/%03d", i%100), strings.Repeat("v", 92))
		c.put("/small", "v")
	}
	c.put("/gone/key", strings.Repeat("v", 1000))
	c.server.Etcdctl("del", "/gone/key").Expect(t, 0, "1")
	answer := c.ask("space", object{"prefix": "/", "budget_ms": 2000})
	got := fmt.Sprint(itemsOf(answer))
	want := "[map[bytes:11137 k:/big/ keys:100 past_bytes:22211] " +
		"map[bytes:19 k:/small keys:1 past_bytes:5491] map[bytes:0 k:/gone/ keys:0 past_bytes:1033]]"
	if got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	if overhead := answer["overhead_bytes"].(float64); overhead+11137+22211+19+5491+1033 != answer["db_size"] {
		t.Errorf("the figures do not add up: %v", answer)
	}
	// Long keys are cut off.
	for i := range 30 {
		c.put(fmt.Sprintf("long%d", i)+strings.Repeat("k", 100_000), "")
	}
	items := itemsOf(c.ask("space", object{"prefix": "long", "budget_ms": 2000}))
	if len(items) != 30 || len(items[0]["k"].(string)) != 1024 {
		t.Errorf("%d rows with keys of 100 KB", len(items))
	}
}

// TestConsoleChanges compares two moments as two full ranges do.
func TestConsoleChanges(t *testing.T) {
	t.Parallel()
	s := seed(t)
	t.Logf("seed %d", s)
	c, random := startConsole(t), rand.New(rand.NewPCG(s, 3))
	from := c.fill(random, 2000)
	to := c.fill(random, 500)
	c.fill(random, 500)
	for i, prefix := range []string{"", "/", "a"} {
		was, is := map[string]*keyValue{}, map[string]*keyValue{}
		for _, kv := range c.all(prefix, from) {
			was[string(kv.Key)] = kv
		}
		want := map[string]string{}
		for _, kv := range c.all(prefix, to) {
			old := was[string(kv.Key)]
			is[string(kv.Key)] = kv
			if old == nil {
				want[string(kv.Key)] = fmt.Sprintf("0 %d", kv.ModRevision)
			} else if old.ModRevision != kv.ModRevision {
				want[string(kv.Key)] = fmt.Sprintf("%d %d%s", old.ModRevision,
					kv.ModRevision, map[bool]string{true: " same"}[bytes.Equal(old.Value, kv.Value)])
			}
		}
		for key, kv := range was {
			if is[key] == nil {
				want[key] = fmt.Sprintf("%d 0", kv.ModRevision)
			}
		}
		items, _ := c.pages("changes", named(object{"from": from, "to": to,
			"limit": 10 + 100*i}, "prefix", prefix))
		got := map[string]string{}
		for _, item := range items {
			old, _ := item["was"].(object)
			now, _ := item["is"].(object)
			got[textOf(item, "k")] = fmt.Sprintf("%d %d%s", numberOf(old, "mod"),
				numberOf(now, "mod"), map[bool]string{true: " same"}[item["same"] == true])
		}
		if !reflect.DeepEqual(got, want) || len(got) != len(items) || len(got) < 20 {
			t.Errorf("prefix %q: %d changes, want %d:\n%q\n%q", prefix, len(items),
				len(want), got, want)
		}
	}
}
