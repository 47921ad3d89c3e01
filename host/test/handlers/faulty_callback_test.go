// SPDX-License-Identifier: Apache-2.0

package handlers_test

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/host/internal/testkit/windowtest"
	"github.com/longshore-go/longshore/host/localretry"
)

// brittle is an error whose Error method panics if the pointer is nil or the text is empty.
type brittle struct{ text string }

func (e *brittle) Error() string {
	if e.text == "" {
		panic("no text")
	}
	return e.text
}

// newHost returns a host with the defaults that users have, whose endpoints use b.
func newHost(t *testing.T, b *hosttest.Broker, opts ...host.Option) *host.Host {
	t.Helper()
	s := rig.NewService(t, append(opts, windowtest.Automatic(b))...)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log("host's log:\n" + s.Log.String())
		}
	})
	return s.Host
}

// oneAttempt publishes each failed message to "dead". Verdicts alone do not show a failure, because
// the host also acks the messages that it stores.
var oneAttempt = []host.Rule{host.MaxAttempts(1), host.DeadLetterTo(rig.Dest("in", "dead"))}

// onBroker runs test in a synctest bubble, against a host whose endpoint "in" uses a new test broker.
func onBroker(t *testing.T, register func(h *host.Host, in *host.Endpoint), test func(b *hosttest.Broker, s *hosttest.Service), opts ...host.Option) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		b := hosttest.NewBroker()
		h := newHost(t, b, opts...)
		register(h, h.Endpoint("in", host.Plugin{Name: "queues"}, nil))
		test(b, hosttest.Start(t, h, b))
	})
}

// A handler's error may panic in its Error method, as a typed nil pointer does. The host must still
// dead-letter or reject the message.
func TestErrorWhoseErrorMethodPanics(t *testing.T) {
	var none *brittle
	for name, err := range map[string]error{"nil pointer": none, "panics": &brittle{}} {
		t.Run(name, func(t *testing.T) {
			fails := func(err error) host.Handler[[]byte] {
				return func(context.Context, *host.Message[[]byte]) error { return err }
			}
			onBroker(t, func(_ *host.Host, in *host.Endpoint) {
				dead := host.DeadLetterTo(in.To("dead"))
				host.Handle(in.Subscription("plain"), fails(err), host.MaxAttempts(1), dead)
				host.Handle(in.Subscription("wrapped"), fails(host.DeadLetter(err)), dead)
				host.Handle(in.Subscription("joined"), fails(errors.Join(err, errors.New("other"))), host.MaxAttempts(1), dead)
				host.Handle(in.Subscription("class"), fails(err), dead, host.MaxAttempts(3), host.OnError(host.As[*brittle](), host.AsDeadLetter))
				host.Handle(in.Subscription("thrown"), func(context.Context, *host.Message[[]byte]) error { panic(err) },
					dead, host.OnPanic(host.AsDeadLetter))
				host.Handle(in.Subscription("dropped"), fails(host.Drop(err)))
				host.Handle(in.Subscription("computed"), fails(errors.New("no")), host.MaxAttempts(3),
					host.RetryToFunc(func(core.Message, uint64) (core.Destination, error) { return core.Destination{}, err }))
			}, func(b *hosttest.Broker, s *hosttest.Service) {
				for _, sub := range []string{"plain", "wrapped", "joined", "class", "thrown", "dropped", "computed"} {
					b.Deliver(sub, hosttest.Text(sub))
				}
				s.Wait()
				dead := b.Published("dead")
				if len(dead) != 5 {
					t.Errorf("%d dead letters, want 5", len(dead))
				}
				for _, m := range dead {
					if m.Header("x-longshore-reason") == "" {
						t.Errorf("the dead letter of %s gives no reason", m)
					}
				}
				if got := fmt.Sprint(b.Verdicts("dropped")); !strings.Contains(got, "reject") {
					t.Errorf("got %s for the dropped message, want a reject", got)
				}
			})
		})
	}
}

// A panic or Goexit in the journal counts as a journal error, and does not stop the host.
func TestJournalPanicIsTreatedAsAnError(t *testing.T) {
	for name, fail := range map[string]func() error{
		"panic": func() error { panic("disk") },
		"exit":  func() error { runtime.Goexit(); return nil },
		"error": func() error { return (*brittle)(nil) },
	} {
		t.Run(name, func(t *testing.T) {
			j := &faultyJournal{Journal: rig.NewJournal().Open(), fail: fail}
			onBroker(t, func(_ *host.Host, in *host.Endpoint) {
				host.Handle(in.Subscription("orders"), func(context.Context, *host.Message[[]byte]) error { return errors.New("no") },
					host.LocalRetries(), host.MaxAttempts(2), host.Backoff(host.Constant(time.Second)), host.StoreDeadLetters())
			}, func(b *hosttest.Broker, _ *hosttest.Service) {
				b.Deliver("orders", hosttest.Text("x"))
				time.Sleep(time.Minute)
				if got := b.Verdicts("orders"); len(got) != 0 {
					t.Errorf("got %v while the journal fails, want no verdict", got)
				}
				j.healed.Store(true)
				time.Sleep(time.Minute)
				if got := b.Verdicts("orders"); len(got) != 1 {
					t.Errorf("got %v after the journal has recovered, want an ack", got)
				}
			}, host.WithJournal(j))
		})
	}
}

// faultyJournal calls fail on every write of local retries, until healed is set.
type faultyJournal struct {
	host.Journal
	fail   func() error
	healed atomic.Bool
}

func (j *faultyJournal) WriteLocal(ctx context.Context, b localretry.Batch) error {
	if !j.healed.Load() {
		return j.fail()
	}
	return j.Journal.WriteLocal(ctx, b)
}

// A panic or Goexit in an OnNotAcked callback does not change the verdict, whether the handler or
// the forward failed.
func TestOnNotAckedPanicDoesNotAffectSettlement(t *testing.T) {
	for name, tt := range map[string]struct {
		err  error
		want string // the verdicts and the dead letters
	}{
		"handler": {host.Drop(nil), "[1 reject] []"},
		"publish": {nil, `[1 ack] ["x"]`},
	} {
		t.Run(name, func(t *testing.T) {
			onBroker(t, func(_ *host.Host, in *host.Endpoint) {
				host.Handle(in.Subscription("orders"), func(_ context.Context, m *host.Message[[]byte]) error {
					m.OnNotAcked(func(error) { panic("undo") })
					m.OnNotAcked(func(error) { runtime.Goexit() })
					return tt.err
				}, append(oneAttempt, host.Forward(in.To("out")))...)
			}, func(b *hosttest.Broker, s *hosttest.Service) {
				b.FailPublishes("out", hosttest.Refused, 1)
				b.Deliver("orders", hosttest.Text("x"))
				s.Wait()
				if got := fmt.Sprint(b.Verdicts("orders"), b.Published("dead")); got != tt.want {
					t.Errorf("got %s, want %s", got, tt.want)
				}
			})
		})
	}
}

// A batch handler may reorder or change its slice. Its errors are matched to the messages by their
// positions at the time it returns.
func TestBatchesThatAreReordered(t *testing.T) {
	type messages = []*host.Message[[]byte]
	bad := func(ms messages) []error {
		errs := make([]error, len(ms))
		for i, m := range ms {
			if m != nil && string(m.Value) == "a" {
				errs[i] = host.Drop(errors.New("bad"))
			}
		}
		return errs
	}
	byValue := func(x, y *host.Message[[]byte]) int { return strings.Compare(string(x.Value), string(y.Value)) }
	for name, tt := range map[string]struct {
		f    func(ms messages) []error
		want string // the verdicts, then the dead letters; 1 to 4 are the messages c, b, a and d
	}{
		"sorted":             {func(ms messages) []error { slices.SortFunc(ms, byValue); return bad(ms) }, "1 ack, 2 ack, 3 reject, 4 ack"},
		"sorted, all acked":  {func(ms messages) []error { slices.SortFunc(ms, byValue); return nil }, "1 ack, 2 ack, 3 ack, 4 ack"},
		"emptied, all acked": {func(ms messages) []error { clear(ms); return nil }, "1 ack, 2 ack, 3 ack, 4 ack"},
		"one taken out": {func(ms messages) []error {
			return bad(slices.DeleteFunc(ms, func(m *host.Message[[]byte]) bool { return string(m.Value) == "b" }))
		}, "1 ack, 2 ack, 3 reject, 4 ack, dead b"}, // "b" has no result, so its only attempt fails
		"one twice":             {func(ms messages) []error { ms[0] = ms[2]; return bad(ms) }, "1 ack, 2 ack, 3 reject, 4 ack, dead c"},
		"a clone":               {func(ms messages) []error { ms[0] = ms[0].Clone(); return bad(ms) }, "1 ack, 2 ack, 3 reject, 4 ack, dead c"},
		"an unknown message":    {func(ms messages) []error { ms[3] = new(host.Message[[]byte]); return bad(ms) }, "1 ack, 2 ack, 3 reject, 4 ack, dead d"},
		"emptied, then a panic": {func(ms messages) []error { clear(ms); panic("no") }, "1 ack, 2 ack, 3 ack, 4 ack, dead a, dead b, dead c, dead d"},
	} {
		t.Run(name, func(t *testing.T) {
			onBroker(t, func(_ *host.Host, in *host.Endpoint) {
				host.HandleBatch(in.Subscription("orders"), 4, time.Second,
					func(_ context.Context, ms messages) []error { return tt.f(ms) }, oneAttempt...)
			}, func(b *hosttest.Broker, s *hosttest.Service) {
				b.Deliver("orders", hosttest.Text("c"), hosttest.Text("b"), hosttest.Text("a"), hosttest.Text("d"))
				s.Wait()
				var got []string
				for _, v := range b.Verdicts("orders") {
					got = append(got, v.String())
				}
				for _, m := range b.Published("dead") {
					got = append(got, "dead "+m.Text())
				}
				slices.Sort(got)
				if got := strings.Join(got, ", "); got != tt.want {
					t.Errorf("got  %s\nwant %s", got, tt.want)
				}
			})
		})
	}
}
