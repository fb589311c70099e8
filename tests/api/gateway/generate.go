package gateway

import (
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
)

// written are paths whose body is made here: a field at random would hold the
// request, end the member, or let a server choose what the other can't guess.
var written = map[string]func(g *generator) string{
	"/v3/maintenance/alarm": func(g *generator) string {
		return pick(g, `{}`, `{"action":"GET"}`, `{"action":0,"alarm":1}`,
			`{"action":"DEACTIVATE","alarm":"NOSPACE","memberID":"1"}`,
			`{"action":2,"alarm":"CORRUPT"}`, `{"action":"DEACTIVATE"}`)
	},
	"/v3/maintenance/downgrade": func(g *generator) string {
		return pick(g, `{}`, `{"action":"CANCEL"}`, `{"version":"3.6"}`,
			`{"action":"VALIDATE","version":"3.6.0"}`,
			`{"action":0,"version":"3.5"}`, `{"action":0,"version":"x"}`,
			`{"action":7}`)
	},
	"/v3/maintenance/transfer-leadership": func(g *generator) string {
		return pick(g, `{}`, `{"targetID":"1"}`, `{"target_id":1}`,
			`{"targetID":18446744073709551615}`)
	},
	// In chorad bad URLs are refused before the member is looked for.
	"/v3/cluster/member/update": func(g *generator) string {
		return pick(g, `{"peerURLs":["http://127.0.0.1:2380"]}`,
			`{"ID":7,"peerURLs":["http://127.0.0.1:2380"]}`, `{"ID":7,"peerURLs":{}}`)
	},
	"/v3/auth/enable": func(g *generator) string { return `{}` },
	"/v3/lock/lock":   func(g *generator) string { return g.claim(`{%s"lease":%s}`) },
	"/v3/election/campaign": func(g *generator) string {
		return g.claim(`{"value":"YQ==",%s"lease":%s}`)
	},
	"/v3/lease/grant": func(g *generator) string {
		return fmt.Sprintf(`{"ID":%s,"TTL":%s}`,
			g.spellNumber(pick(g, "1", "2", "3", "7001", "7002", "-5")),
			g.spellNumber(pick(g, "1000", "2000", "9000000000", "9000000001")))
	},
}

// claim is a request for a lock or a lead that nobody else has: it would wait.
func (g *generator) claim(format string) string {
	g.names++
	name := base64.StdEncoding.EncodeToString(fmt.Appendf(nil, "l%d", g.names))
	return fmt.Sprintf(format, `"name":"`+name+`",`,
		pick(g, "1", "2", "3", "7001", `"7002"`, "99"))
}

// weights say how often a path is asked; the others once.
var weights = map[string]int{"/v3/kv/range": 30, "/v3/kv/put": 25,
	"/v3/kv/txn": 30, "/v3/kv/deleterange": 8, "/v3/lease/grant": 6,
	"/v3/lease/timetolive": 3, "/v3/lease/keepalive": 5, "/v3/kv/compaction": 2,
	"/v3/maintenance/hashkv": 2, "/v3/lock/lock": 2}

// planner makes requests, one after the other.
type planner struct {
	*generator
	methods []Method // each as often as it weighs
}

// quiet are streams that have no end of their own: Watch plays them.
var quiet = map[string]bool{"/v3/watch": true, "/v3/election/observe": true,
	"/v3/maintenance/snapshot": true}

func newPlanner(seed uint64) *planner {
	p := &planner{generator: newGenerator(seed)}
	for _, m := range Methods() {
		if quiet[m.Path] {
			continue
		}
		for range max(weights[m.Path], 1) {
			p.methods = append(p.methods, m)
		}
	}
	return p
}

// mayEndEtcd: 3.7.3 panics where a transaction deletes all keys from one on, and
// then puts one of them with its old value or lease. chorad says "key not found".
func mayEndEtcd(body string) bool {
	return strings.Contains(strings.ToLower(body), "delete") &&
		strings.Contains(body, `"AA`) && strings.Contains(body, `"ignore`)
}

func (p *planner) body(m *Method) string {
	p.strange = p.chance(30)
	if write, ok := written[m.Path]; ok {
		return write(p.generator)
	}
	body := p.object(m.Method.Input(), 0)
	for mayEndEtcd(body) {
		body = p.object(m.Method.Input(), 0)
	}
	// Without its lease an election makes one, whose ID is the server's choice.
	if p.strange && p.chance(20) && !strings.Contains(m.Path, "member") &&
		!strings.Contains(m.Path, "election") {
		body = p.damage(body)
	}
	if p.chance(1) {
		body = pick(p.generator, "", "null", "[]", "1", `""`, " ", "{}{}", "true",
			strings.Repeat("[", 100), strings.Repeat(`{"x":`, 11000),
			"\ufeff{}")
	}
	return body
}

const (
	form     = "Content-Type: application/x-www-form-urlencoded"
	override = "X-HTTP-Method-Override: GET"
	expect   = "Expect: 100-continue"
)

var headers = []string{"Accept: application/json", "Accept: */*",
	"Content-Type: application/json", "Content-Type: text/plain",
	form, "Grpc-Timeout: 10S",
	"Grpc-Timeout: abc", "Grpc-Timeout: 5", "Grpc-Timeout: 9999999999999S",
	"Grpc-Metadata-Hasleader: true", "Grpc-Metadata-X: é",
	"Grpc-Metadata-X-Bin: YQ==",
	"X-Forwarded-For: 1.2.3.4", "Authorization: x", "Authorization: Bearer x",
	override, "Origin: http://a", "Cookie: token=x",
	"User-Agent: curl/8", expect, "TE: trailers"}

// showsFormIsRead: both refuse a form that stands for another method, but etcd reads
// it first. So it asks for the body, and finds fault with what is no form.
func showsFormIsRead(r *Request) bool {
	return slices.Contains(r.Header, form) && slices.Contains(r.Header, override) &&
		(slices.Contains(r.Header, expect) || strings.ContainsAny(r.Path+r.Body, "%;"))
}

// next makes the next request.
func (p *planner) next() *Request {
	m := &p.methods[p.rng.IntN(len(p.methods))]
	r := &Request{Method: "POST", Path: m.Path, Body: p.body(m)}
	if p.chance(10) {
		r.Chunked = 1 + p.rng.IntN(max(len(r.Body), 20))
	}
	for p.chance(12) {
		r.Header = append(r.Header, pick(p.generator, headers...))
	}
	if p.chance(2) {
		r.Method = pick(p.generator, "GET", "PUT", "DELETE", "HEAD", "OPTIONS",
			"PATCH")
	}
	if p.chance(3) {
		r.Path = p.path(r.Path)
	}
	if showsFormIsRead(r) {
		return p.next()
	}
	return r
}

// path is the same in other words, or another.
func (p *planner) path(path string) string {
	return pick(p.generator, strings.Replace(path, "/v3/", "/v3beta/", 1),
		path+"/", path+"x", path+"?key=YQ==", path+"?a=%zz", "/v3/",
		"/v3/kv", strings.ToUpper(path), path+"#x", "/v3/kv/%72ange",
		"/v3/kv%2Frange", "/v3alpha/kv/range", "/v3beta", "/v3/kv/range:x")
}
