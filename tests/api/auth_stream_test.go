package api

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"chorad.tests/api/harness"
)

// listener takes down what a stream says, in words.
type listener struct {
	w      *authWorld
	stream grpc.ClientStream
	words  chan string
	stop   context.CancelFunc
}

func (w *authWorld) follow(caller, method string,
	request proto.Message) *listener {
	w.t.Helper()
	ctx, cancel := w.as(caller, harness.Patience())
	stream, err := w.open(ctx, method, request)
	if err != nil {
		w.t.Fatal(err)
	}
	f := &listener{w, stream, make(chan string, 100), cancel}
	w.t.Cleanup(cancel)
	go func() {
		for {
			reply := newReply(methodOf(method))
			err := stream.RecvMsg(reply)
			if err != nil {
				f.words <- outcome(nil, err)
				return
			}
			f.words <- streamWords(reply)
		}
	}()
	return f
}

func streamWords(reply proto.Message) string {
	switch m := reply.(type) {
	case *v3electionpb.LeaderResponse:
		return fmt.Sprintf("%s=%s", m.Kv.Key, m.Kv.Value)
	case *pb.WatchResponse:
		if m.Canceled {
			return outcome(reply, nil)
		}
		if m.Created {
			return "created"
		}
		var events []string
		for _, e := range m.Events {
			events = append(events, fmt.Sprintf("%v %s=%s", e.Type, e.Kv.Key,
				e.Kv.Value))
		}
		return strings.Join(events, ", ")
	}
	return "OK"
}

// next is what the stream says next, or that it says nothing.
func (f *listener) next() string {
	if word, ok := f.w.receive(f.words, 3*silence()); ok {
		return word
	}
	return "nothing"
}

// settle lets etcd's streams come to where they wait: between a message and
// that, they ask for permission again.
func (w *authWorld) settle() { w.receive(nil, silence()) }

func (w *authWorld) observe(caller, name string) *listener {
	w.t.Helper()
	return w.follow(caller, "v3electionpb.Election/Observe",
		&v3electionpb.LeaderRequest{Name: []byte(name)})
}

func watchOf(key, end string) *pb.WatchRequest {
	return &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{
		CreateRequest: &pb.WatchCreateRequest{Key: []byte(key),
			RangeEnd: []byte(end)}}}
}

func (w *authWorld) watch(caller string) *listener {
	w.t.Helper()
	return w.follow(caller, "etcdserverpb.Watch/Watch",
		watchOf(mine+"led/", mine+"led0"))
}

func (w *authWorld) enable(on bool) {
	w.t.Helper()
	if !on {
		w.do("Auth/AuthDisable", &pb.AuthDisableRequest{})
		return
	}
	if _, err := w.auth.AuthEnable(timeout(w.t),
		&pb.AuthEnableRequest{}); err != nil {
		w.t.Fatal(err)
	}
	w.loginAll("root", "narrow", "reader", "writer", "bare")
}

// The ways in which somebody who reads loses the right to.
var losses = []struct {
	name   string
	caller string
	before func(w *authWorld)
	lose   func(w *authWorld)
}{
	{"permission revoked", "reader", nil, func(w *authWorld) {
		w.deny("reader")
	}},
	{"role revoked", "reader", nil, func(w *authWorld) {
		w.do("Auth/UserRevokeRole", &pb.AuthUserRevokeRoleRequest{
			Name: "reader", Role: "reader"})
	}},
	{"user deleted", "reader", nil, func(w *authWorld) {
		w.do("Auth/UserDelete", &pb.AuthUserDeleteRequest{Name: "reader"})
	}},
	{"password changed", "reader", nil, func(w *authWorld) {
		w.do("Auth/UserChangePassword", &pb.AuthUserChangePasswordRequest{
			Name: "reader", Password: "p"})
	}},
	{"auth enabled", "nobody", func(w *authWorld) { w.enable(false) },
		func(w *authWorld) { w.enable(true) }},
	{"auth off and on", "reader", nil, func(w *authWorld) {
		w.enable(false)
		w.enable(true)
	}},
	{"nothing lost", "reader", nil, func(*authWorld) {}},
	{"lost and given back", "reader", nil, func(w *authWorld) {
		w.deny("reader")
		w.allow("reader", authpb.READ)
	}},
	{"the key alone is left", "reader", nil, func(w *authWorld) {
		w.deny("reader")
		for _, key := range []string{"led/oldest", "led/second", "empty/1"} {
			w.do("Auth/RoleGrantPermission",
				&pb.AuthRoleGrantPermissionRequest{Name: "reader",
					Perm: &authpb.Permission{Key: []byte(mine + key)}})
		}
	}},
}

// streamPlays are what goes on while somebody reads; each says what is seen.
var streamPlays = map[string]func(w *authWorld, caller string,
	lose func(w *authWorld)) []string{
	"observed leader": func(w *authWorld, caller string,
		lose func(w *authWorld)) []string {
		f := w.observe(caller, mine+"led")
		said := []string{f.next()}
		w.settle()
		lose(w)
		w.put(mine+"led/oldest", "leads on")
		said = append(said, f.next())
		w.put(mine+"led/second", "is next")
		w.remove(mine+"led/oldest", "")
		said = append(said, f.next())
		w.settle()
		w.remove(mine+"led/second", "")
		w.settle()
		w.put(mine+"led/third", "is last")
		return append(said, f.next())
	},
	"observed until nobody leads": func(w *authWorld, caller string,
		lose func(w *authWorld)) []string {
		f := w.observe(caller, mine+"led")
		said := []string{f.next()}
		w.settle()
		lose(w)
		w.remove(mine+"led/oldest", "")
		return append(said, f.next())
	},
	"observed while nobody leads": func(w *authWorld, caller string,
		lose func(w *authWorld)) []string {
		f := w.observe(caller, mine+"empty")
		w.settle()
		lose(w)
		w.put(mine+"empty/1", "leads")
		said := []string{f.next()}
		w.settle()
		w.put(mine+"empty/1", "leads on")
		said = append(said, f.next())
		w.remove(mine+"empty/1", "")
		return append(said, f.next())
	},
	"watch": func(w *authWorld, caller string,
		lose func(w *authWorld)) []string {
		f := w.watch(caller)
		said := []string{f.next()}
		lose(w)
		w.put(mine+"led/oldest", "leads on")
		said = append(said, f.next())
		w.remove(mine+"led/oldest", "")
		said = append(said, f.next())
		// A stream that has ended returns io.EOF, and has reported its error above.
		if err := f.stream.SendMsg(watchOf(mine+"k", "")); err != nil && err != io.EOF {
			w.t.Fatal(err)
		}
		return append(said, f.next())
	},
}

// lossesOf are those in which the play may differ from others.
func lossesOf(play string) []string {
	switch play {
	case "observed until nobody leads":
		return []string{"permission revoked", "nothing lost"}
	case "watch":
		return []string{"permission revoked", "user deleted", "auth enabled",
			"nothing lost"}
	case "observed while nobody leads":
		return []string{"permission revoked", "password changed",
			"auth enabled", "the key alone is left", "nothing lost"}
	}
	return nil
}

// harmless are the changes after which the caller may still read.
var harmless = []string{"password changed", "auth off and on", "nothing lost", "lost and given back"}

// TestAuthStream changes permissions while streams are open. After a harmless change, a stream
// continues as it does in etcd without any change. After any other, it delivers no new value.
func TestAuthStream(t *testing.T) {
	t.Parallel()
	for name, play := range streamPlays {
		some := lossesOf(name)
		for _, loss := range losses {
			if some != nil && !slices.Contains(some, loss.name) {
				continue
			}
			t.Run(name+", "+loss.name, func(t *testing.T) {
				t.Parallel()
				isHarmless := slices.Contains(harmless, loss.name)
				got, want := onBoth(t, func(w *authWorld) []string {
					if isHarmless && !harness.IsChorad(w.Binary) {
						return play(w, loss.caller, func(*authWorld) {})
					}
					if loss.before != nil {
						loss.before(w)
					}
					return play(w, loss.caller, loss.lose)
				})
				if !isHarmless && harness.IsChorad(harness.Chorad(t)) {
					want = withoutNewValues(want, got)
				}
				if (isHarmless || harness.IsChorad(harness.Chorad(t))) && !slices.Equal(got, want) {
					t.Errorf("got %q, want %q", got, want)
				}
			})
		}
	}
}

// withoutNewValues turns etcd's results into those of a stream that is suspended. On a slow
// machine, that stream may also reach its end.
func withoutNewValues(etcd, got []string) (want []string) {
	for i, word := range etcd {
		if strings.Contains(got[i], "server stopped") {
			return append(want, got[i:]...)
		}
		if word != "created" && word != mine+"led/oldest=leads" && !strings.HasPrefix(word, "canceled") {
			word = "nothing"
		}
		want = append(want, word)
	}
	return want
}

func compareLoss(t *testing.T, play func(w *authWorld) []string) {
	t.Helper()
	got, want := onBoth(t, play)
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("%q, etcd: %q", got, want)
	}
	t.Logf("%q", want)
}

// ---- waiting ----

// waiting begins a call that waits behind the key of somebody else.
func (w *authWorld) waiting(caller, method string,
	request proto.Message) <-chan string {
	w.t.Helper()
	w.put(mine+"lock/1", "is here")
	done := make(chan string, 1)
	go func() {
		_, err := w.unary(caller, method, request)
		done <- outcome(nil, err)
	}()
	if !harness.Eventually(harness.Patience(), func() bool {
		return w.locks() == 2
	}) {
		w.t.Fatalf("%s: %d keys; %v", w.Binary, w.locks(), len(done))
	}
	w.settle()
	return done
}

func (w *authWorld) locks() int64 {
	w.t.Helper()
	ctx, cancel := w.as("root", harness.Patience())
	defer cancel()
	reply, err := w.kv.Range(ctx, &pb.RangeRequest{Key: []byte(mine + "lock/"),
		RangeEnd: []byte(mine + "lock0"), CountOnly: true})
	if err != nil {
		w.t.Fatal(err)
	}
	return reply.Count
}

var waits = map[string]struct {
	method  string
	request proto.Message
}{
	"lock": {"v3lockpb.Lock/Lock",
		&v3lockpb.LockRequest{Name: []byte(mine + "lock")}},
	"campaign": {"v3electionpb.Election/Campaign",
		&v3electionpb.CampaignRequest{Name: []byte(mine + "lock")}},
}

// narrowed are the losses of one who writes.
var narrowed = map[string]func(w *authWorld){
	"all lost":   func(w *authWorld) { w.deny("narrow") },
	"read alone": func(w *authWorld) { w.allow("narrow", authpb.READ) },
	"write alone": func(w *authWorld) {
		w.allow("narrow", authpb.WRITE)
	},
	"user deleted": func(w *authWorld) {
		w.do("Auth/UserDelete", &pb.AuthUserDeleteRequest{Name: "narrow"})
	},
	"nothing lost": func(*authWorld) {},
	"lost and given back": func(w *authWorld) {
		w.deny("narrow")
		w.allow("narrow", authpb.READWRITE)
	},
}

// TestAuthWait takes rights away from those who wait for a lock or a place:
// whoever may no longer look isn't told of it.
func TestAuthWait(t *testing.T) {
	t.Parallel()
	for name, call := range waits {
		for loss, lose := range narrowed {
			t.Run(name+", "+loss, func(t *testing.T) {
				t.Parallel()
				compareLoss(t, func(w *authWorld) []string {
					done := w.waiting("narrow", call.method, call.request)
					lose(w)
					w.remove(mine+"lock/1", "")
					return []string{<-done, fmt.Sprint(w.locks())}
				})
			})
		}
		t.Run(name+", auth enabled", func(t *testing.T) {
			t.Parallel()
			compareLoss(t, func(w *authWorld) []string {
				w.enable(false)
				done := w.waiting("nobody", call.method, call.request)
				w.enable(true)
				w.remove(mine+"lock/1", "")
				// chorad may close the call before the lock is free, so that its client logs in.
				result := <-done
				isRefused := strings.Contains(result, "user name is empty") || strings.Contains(result, "server stopped")
				return []string{fmt.Sprint(isRefused), fmt.Sprint(w.locks())}
			})
		})
	}
}

// TestAuthOwnKey: to whom the own key alone is permitted may put it, but not
// look at those before it.
func TestAuthOwnKey(t *testing.T) {
	t.Parallel()
	for name, call := range waits {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			got, want := onBoth(t, func(w *authWorld) []string {
				w.free()
				w.do("Auth/RoleGrantPermission",
					&pb.AuthRoleGrantPermissionRequest{Name: "narrow",
						Perm: &authpb.Permission{PermType: authpb.READWRITE,
							Key: fmt.Appendf(nil, mine+"lock/%x", w.lease)}})
				w.deny("narrow")
				request := proto.Clone(call.request)
				switch r := request.(type) {
				case *v3lockpb.LockRequest:
					r.Lease = w.lease
				case *v3electionpb.CampaignRequest:
					r.Lease = w.lease
				}
				return []string{w.play("narrow", call.method, request),
					fmt.Sprint(w.locks())}
			})
			// A campaign that fails leaves no key behind; in etcd it leads by
			// that key until the lease ends.
			if name == "campaign" && got[1] == "0" && want[1] == "1" {
				want[1] = "0"
			}
			if fmt.Sprint(got) != fmt.Sprint(want) {
				t.Errorf("%q, etcd: %q", got, want)
			}
			t.Logf("%q", want)
		})
	}
}
