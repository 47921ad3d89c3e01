// SPDX-License-Identifier: Apache-2.0

package handlers_test

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
)

func joined(ms []*host.Message[[]byte]) string {
	var out []string
	for _, m := range ms {
		out = append(out, string(m.Value))
	}
	return strings.Join(out, "+")
}

// A batch runs when it is full, when its wait has expired, or when the window is full.
func TestBatches(t *testing.T) {
	for name, c := range map[string]struct {
		max, window int
		put         []string
		want        []string // each batch's start time and payloads
	}{
		"full":           {max: 2, put: []string{"a", "b", "c", "d"}, want: []string{"0s a+b", "0s c+d"}},
		"wait expires":   {max: 3, put: []string{"a", "b", "c", "d"}, want: []string{"0s a+b+c", "5s d"}},
		"window is full": {max: 10, window: 2, put: []string{"a", "b", "c"}, want: []string{"0s a+b", "5s c"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				in := rig.NewQueues()
				s := rig.NewService(t)
				var began time.Time
				var got []string
				host.HandleBatch(rig.Attach(s.Host, "in", in).Subscription("orders", host.Window(c.window, 0)), c.max, 5*time.Second,
					func(_ context.Context, ms []*host.Message[[]byte]) []error {
						got = append(got, fmt.Sprintf("%v %s", time.Since(began), joined(ms)))
						return nil
					})
				in.Put("orders", c.put...)
				began = time.Now()
				s.Launch(t)
				time.Sleep(time.Minute)
				s.ShutDown(t)
				if diff := cmp.Diff(c.want, got); diff != "" {
					t.Errorf("batches (-want +got):\n%s", diff)
				}
				if n := len(in.Verdicts("orders")); n != len(c.put) {
					t.Errorf("%d are settled, want %d", n, len(c.put))
				}
			})
		})
	}
}

// A panic, a timeout or an empty result fails every message of the batch.
func TestBatchFailureAppliesToEveryMessage(t *testing.T) {
	for name, c := range map[string]struct {
		handle func(ctx context.Context) []error
		rules  []host.Rule
		dead   bool // the messages become dead letters, and are not dropped
		log    string
	}{
		"panic":             {handle: func(context.Context) []error { panic("ouch") }, log: "panic=ouch"},
		"Goexit":            {handle: func(context.Context) []error { runtime.Goexit(); return nil }, log: "runtime.Goexit"},
		"a panic as errors": {handle: func(context.Context) []error { e := &host.PanicError{Value: "ouch"}; return []error{e, e} }, log: "panic=ouch"},
		"timeout": {handle: func(ctx context.Context) []error {
			<-ctx.Done()
			return []error{host.Drop(ctx.Err()), host.Drop(ctx.Err())}
		},
			rules: []host.Rule{host.Timeout(time.Second)}, log: "deadline exceeded"},
		"empty result": {handle: func(context.Context) []error { return []error{} }, rules: oneAttempt, dead: true, log: "expected=2 returned=0"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				in := rig.NewQueues()
				s := rig.NewService(t)
				calls := 0
				host.HandleBatch(rig.Attach(s.Host, "in", in).Subscription("orders"), 2, time.Second,
					func(ctx context.Context, ms []*host.Message[[]byte]) []error {
						calls++
						if calls > 1 {
							return nil
						}
						return c.handle(ctx)
					}, append(c.rules, host.OnPanic(host.AsDrop))...)
				in.Put("orders", "a", "b", "c", "d")
				s.Launch(t)
				time.Sleep(time.Minute)
				s.ShutDown(t)
				want := "[ack c ack d reject a reject b] []"
				if c.dead {
					want = "[ack a ack b ack c ack d] [a b]"
				}
				if got := fmt.Sprint(in.Verdicts("orders"), in.Texts("dead")); got != want {
					t.Errorf("got the verdicts and dead letters %s, want %s", got, want)
				}
				if len(s.Log.Lines(c.log)) == 0 {
					t.Errorf("no log line contains %q", c.log)
				}
			})
		})
	}
}

// If decoding or the key function fails for a message, it is settled separately and the batch runs without it.
func TestBatchLeavesOutUnreadableMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in := rig.NewQueues()
		s := rig.NewService(t, host.WithCodec(csvLines))
		var got []string
		host.HandleBatch(rig.Attach(s.Host, "in", in).Subscription("lines"), 10, time.Second,
			func(_ context.Context, ms []*host.Message[line]) []error {
				for _, m := range ms {
					got = append(got, m.Value.A)
				}
				return nil
			}, host.OnPanic(host.AsDrop), host.DeadLetterTo(rig.Dest("in", "dead")), host.DefaultContentType("text/csv"), host.Workers(2),
			host.AllowReordering(), host.ByKeyFunc(func(m core.Message) string {
				if strings.HasPrefix(string(m.Payload), "key") {
					panic("no key")
				}
				return ""
			}))
		in.Put("lines", "a,1", "panic,1", "wrong", "key,1", "b,1")
		s.Launch(t)
		time.Sleep(time.Minute)
		s.ShutDown(t)
		if diff := cmp.Diff([]string{"a", "b"}, got); diff != "" {
			t.Errorf("handled (-want +got):\n%s", diff)
		}
		if diff := cmp.Diff([]string{"ack a,1", "ack b,1", "ack wrong", "reject key,1", "reject panic,1"}, in.Verdicts("lines")); diff != "" {
			t.Errorf("verdicts (-want +got):\n%s", diff)
		}
		if diff := cmp.Diff([]string{"wrong"}, in.Texts("dead")); diff != "" {
			t.Errorf("dead letters (-want +got):\n%s", diff)
		}
	})
}

// Only the acked messages of a batch are forwarded. AfterSettle and OnNotAcked run for each message.
func TestBatchForwardsEachAckedMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in := rig.NewQueues()
		s := rig.NewService(t)
		var hooks, undone rig.HookLog
		host.HandleBatch(rig.Attach(s.Host, "in", in).Subscription("orders"), 3, time.Second,
			func(_ context.Context, ms []*host.Message[[]byte]) []error {
				errs := make([]error, len(ms))
				for i, m := range ms {
					m.OnNotAcked(func(err error) { undone.Add("%v", err) })
					m.Replace([]byte(strings.ToUpper(string(m.Value))))
					if string(m.Value) == "b" {
						errs[i] = host.Drop(errors.New("bad"))
					}
				}
				return errs
			}, host.Forward(rig.Dest("", "out")), host.AfterSettle(hooks.OnSettled))
		in.Put("orders", "a", "b", "c")
		s.Launch(t)
		time.Sleep(time.Minute)
		s.ShutDown(t)
		if diff := cmp.Diff([]string{"A", "C"}, in.Texts("out")); diff != "" {
			t.Errorf("forwarded (-want +got):\n%s", diff)
		}
		if diff := cmp.Diff([]string{"bad"}, undone.All()); diff != "" {
			t.Errorf("not acked (-want +got):\n%s", diff)
		}
		want := []string{"settled a 1 ack acked <nil>", "settled b 1 drop dropped bad", "settled c 1 ack acked <nil>"}
		if diff := cmp.Diff(want, hooks.All()); diff != "" {
			t.Errorf("hook calls (-want +got):\n%s", diff)
		}
	})
}

func TestInvalidBatchHandlersFailStartup(t *testing.T) {
	handle := func(context.Context, []*host.Message[[]byte]) []error { return nil }
	s := rig.NewService(t)
	in := rig.Attach(s.Host, "in", rig.NewQueues())
	host.HandleBatch(in.Subscription("none"), 0, time.Second, handle)
	host.HandleBatch(in.Subscription("many"), 100_001, time.Second, handle)
	host.HandleBatch(in.Subscription("now"), 1, 0, handle)
	host.HandleBatch[[]byte](in.Subscription("nothing"), 1, time.Second, nil)
	host.HandleBatch(in.Subscription("replies"), 1, time.Second, handle, host.ReplyTo(in.To("x")))
	two := in.Subscription("two")
	host.HandleBatch(two, 1, time.Second, handle)
	host.HandleReply(two, rig.Twice)
	e := rig.StartError(t, s)
	want := []string{
		"many: HandleBatch", "none: HandleBatch", "nothing: HandleBatch", "now: HandleBatch", "replies: ReplyTo", "two: HandleReply",
	}
	if diff := cmp.Diff(want, rig.FindingOptions(e)); diff != "" {
		t.Errorf("findings (-want +got):\n%s\n%v", diff, e)
	}
}

func TestBatchKeepsGatheringUnderARateLimit(t *testing.T) {
	limit := host.RateLimit(10, 1)
	oneKey := host.ByKeyFunc(func(core.Message) string { return "k" })
	for name, c := range map[string]struct {
		rules  []host.Rule
		window int
		wait   time.Duration
		size   int // the expected size of every batch
	}{
		"automatic window": {rules: []host.Rule{limit}, wait: 5 * time.Second, size: 50},
		"shared limit":     {rules: []host.Rule{host.SharedRateLimit("mail", 10, 1)}, wait: 5 * time.Second, size: 50},
		"several workers":  {rules: []host.Rule{limit, host.Workers(4)}, wait: 5 * time.Second, size: 50},
		"one key":          {rules: []host.Rule{limit, host.Workers(2), oneKey, host.AllowReordering()}, wait: 5 * time.Second, size: 50},
		"short wait":       {rules: []host.Rule{limit}, wait: 950 * time.Millisecond, size: 10},
		"small window":     {rules: []host.Rule{limit}, window: 20, wait: time.Hour, size: 20},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const backlog = 600
				in := rig.NewQueues()
				s := rig.NewService(t, host.WithJournal(memjournal.New().Open("a", nil)))
				sizes := make(chan int, backlog)
				orders := rig.Attach(s.Host, "in", in).Subscription("orders", host.Window(c.window, 0))
				host.HandleBatch(orders, 50, c.wait, func(_ context.Context, ms []*rig.RawMessage) []error {
					time.Sleep(20 * time.Millisecond)
					sizes <- len(ms)
					return nil
				}, c.rules...)
				in.Put("orders", slices.Repeat([]string{"x"}, backlog)...)
				s.Serve(t)
				time.Sleep(61 * time.Second)

				got := map[int]int{}
				for range len(sizes) {
					got[<-sizes]++
				}
				if diff := cmp.Diff(map[int]int{c.size: backlog / c.size}, got); diff != "" {
					t.Errorf("number of batches by size (-want +got):\n%s", diff)
				}
			})
		})
	}
}
