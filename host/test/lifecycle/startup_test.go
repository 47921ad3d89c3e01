// SPDX-License-Identifier: Apache-2.0

package lifecycle_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
)

// newServiceWithoutJournal returns a host that publishes its dead letters. It retries with copies, unless
// the source counts deliveries.
func newServiceWithoutJournal(opts ...host.Option) *rig.Service {
	policy := host.WithDefaults(host.MaxAttempts(3), host.DeadLetterTo(rig.Dest("", "dead")))
	return rig.NewServiceWithoutJournal(append(opts, policy)...)
}

// unaddressed returns a source that has no address for the host to send retry copies to.
func unaddressed() *rig.Queues {
	q := rig.NewQueues()
	q.Source.Address = ""
	return q
}

func TestStartupRejectsInvalidRetryPolicies(t *testing.T) {
	fn := func(core.Message, uint64) (core.Destination, error) { return core.Destination{Name: "t"}, nil }
	q := rig.Dest("in", "q")
	for name, c := range map[string]struct {
		source *rig.Queues
		rules  []host.Rule
		want   []string // the Option field of each expected finding
		words  []string // expected in the error
	}{
		"lossy, no retry destination": {unaddressed(), []host.Rule{host.Lossy()}, []string{"RetryTo"}, []string{"subscription orders", "RetryTo"}},
		"no retry destination, with an attempt limit": {
			unaddressed(), []host.Rule{host.MaxAttempts(3)}, []string{"RetryTo"}, []string{"subscription orders"},
		},
		"RetryTo supplies a destination":     {unaddressed(), []host.Rule{host.RetryTo(rig.Dest("", "t"))}, nil, nil},
		"RetryToFunc supplies a destination": {unaddressed(), []host.Rule{host.RetryToFunc(fn)}, nil, nil},
		"an attempt limit of 0":              {rig.NewQueues(), []host.Rule{host.MaxAttempts(0)}, []string{"MaxAttempts"}, []string{"subscription orders", "startup_test.go:"}},
		"twice": {
			rig.NewQueues(), []host.Rule{host.MaxAttempts(3), host.MaxAttempts(3)}, []string{"MaxAttempts"},
			[]string{"given twice", "startup_test.go:", " and "},
		},
		"RetryTo on a counting source": {
			rig.Counting(), []host.Rule{host.MaxAttempts(3), host.DeadLetterTo(q), host.RetryTo(rig.Dest("in", "t"))},
			[]string{"RetryTo"}, []string{"subscription orders", "MaxAttempts", "DeadLetterTo"},
		},
		"dead letters to the same queue": {
			rig.NewQueues(), []host.Rule{host.MaxAttempts(1), host.DeadLetterTo(rig.Dest("", "orders"))}, []string{"DeadLetterTo"},
			[]string{"orders@in", "come back to this subscription"},
		},
		"an endpoint that is not attached": {
			rig.NewQueues(), []host.Rule{host.DeadLetterTo(rig.Dest("elsewhere", "q"))}, []string{"DeadLetterTo"},
			[]string{"q@elsewhere", "attach an endpoint"},
		},
		"valid": {rig.NewQueues(), []host.Rule{host.MaxAttempts(3), host.DeadLetterTo(q)}, nil, nil},
	} {
		t.Run(name, func(t *testing.T) {
			s := rig.NewService(t)
			if c.source.Source.Address == "" { // with a journal, retries are local and need no destination
				s = rig.NewServiceWithoutJournal(host.WithDefaults(host.DeadLetterTo(q)))
			}
			in := rig.Attach(s.Host, "in", c.source)
			host.Handle(in.Subscription("orders"), rig.Acks, c.rules...)
			_, err := s.Explain(t.Context())
			if c.want == nil {
				if err != nil {
					t.Fatalf("refused: %v", err)
				}
				return
			}
			e := rig.StartError(t, s)
			var got []string
			for _, f := range e.Findings {
				got = append(got, f.Option)
				if f.Fix == "" {
					t.Errorf("%v names no fix", f)
				}
			}
			if diff := cmp.Diff(c.want, got); diff != "" {
				t.Errorf("findings (-want +got):\n%s\n%v", diff, e)
			}
			for _, w := range c.words {
				if !strings.Contains(e.Error(), w) {
					t.Errorf("%q is missing from %q", w, e)
				}
			}
			if err == nil || err.Error() != e.Error() {
				t.Errorf("Explain returned %v, Run returned %v", err, e)
			}
			if n := c.source.Open(); n != 0 {
				t.Errorf("%d connections were opened", n)
			}
		})
	}
}

func TestStartupReportsAllErrorsTogether(t *testing.T) {
	s := newServiceWithoutJournal(host.WithDrainLimit(-time.Second))
	bad := rig.NewQueues()
	bad.Configured = func(pluginapi.Settings) error {
		return &core.Fault{Code: core.FaultInvalid, Message: "settings are wrong", Diagnostics: []core.Diagnostic{
			{Path: "tls.ca_file", Message: "does not exist", Fix: "name a file"},
			{Path: "topics[2]", Message: "is empty", Fix: "pass a name"},
		}}
	}
	rig.Attach(s.Host, "bad", bad)
	in := rig.Attach(s.Host, "in", unaddressed())
	host.Handle(in.Subscription("a"), rig.Acks)
	host.Handle(in.Subscription("b"), rig.Acks, host.MaxAttempts(0), host.RetryTo(rig.Dest("in", "x")), host.Timeout(-1))
	in.Subscription("c")
	s.Endpoint("gone", host.Plugin{Name: "there-is-no-such-transport"}, nil)
	s.Endpoint("in", host.Plugin{InProcess: rig.NewQueues()}, nil)
	host.To[[]byte](s.Host, rig.Dest("nowhere", "x"))
	e := rig.StartError(t, s)
	want := []string{
		": Endpoint",             // "in" is declared twice
		": Plugin",               // "gone" has an unknown transport
		": To",                   // "nowhere" is not an endpoint
		": WithDrainLimit",       // the limit is negative
		": settings.tls.ca_file", // from endpoint "bad"
		": settings.topics[2]",   // from endpoint "bad"
		"a: RetryTo",
		"b: MaxAttempts",
		"b: Timeout",
		"c: Handle",
	}
	if diff := cmp.Diff(want, rig.FindingOptions(e)); diff != "" {
		t.Errorf("findings (-want +got):\n%s\n%v", diff, e)
	}
}

func TestStartupChecksSettingsBySchema(t *testing.T) {
	type settings struct {
		Address string      `json:"address" required:"true"`
		Secret  core.Secret `json:"secret"`
		QoS     int         `json:"qos" min:"0" max:"2"`
	}
	type options struct {
		Group string `json:"group" required:"true"`
	}
	var bound settings
	fresh := func() *rig.Queues {
		q := rig.NewQueues()
		q.Settings, q.Options = pluginapi.SchemaOf[settings](), pluginapi.SchemaOf[options]()
		q.Configured = func(s pluginapi.Settings) error { return s.Bind(&bound) }
		return q
	}
	for name, c := range map[string]struct {
		settings, options any
		want              []string
	}{
		"a struct":                        {settings{Address: "x", Secret: core.NewSecret("hunter2")}, options{"g"}, nil},
		"a map":                           {map[string]any{"address": "x", "secret": "hunter2"}, map[string]any{"group": "g"}, nil},
		"nothing is given":                {nil, nil, []string{": settings.address", "orders: options.group"}},
		"an unknown field":                {map[string]any{"address": "x", "adddress": "y"}, options{"g"}, []string{": settings.adddress"}},
		"out of range":                    {settings{Address: "x", QoS: 3}, options{"g"}, []string{": settings.qos"}},
		"of another type":                 {map[string]any{"address": "x", "qos": "hunter2"}, options{"g"}, []string{": settings.qos"}},
		"settings that cannot be encoded": {func() {}, options{"g"}, []string{": settings"}},
		"an unknown option":               {settings{Address: "x"}, map[string]any{"group": "g", "gruop": 1}, []string{"orders: options.gruop"}},
		"options that cannot be encoded":  {settings{Address: "x"}, func() {}, []string{"orders: options"}},
	} {
		t.Run(name, func(t *testing.T) {
			bound = settings{}
			s := rig.NewService(t)
			in := s.Endpoint("in", host.Plugin{InProcess: fresh()}, c.settings)
			host.Handle(in.Subscription("orders", host.Options(c.options)), rig.Acks)
			_, err := s.Explain(t.Context())
			if c.want == nil {
				if err != nil {
					t.Fatal(err)
				}
				if bound.Address != "x" || bound.Secret.Reveal() != "hunter2" {
					t.Errorf("the plugin got %+v", bound)
				}
				return
			}
			var e *host.StartError
			if !errors.As(err, &e) {
				t.Fatalf("got %v, want a *StartError", err)
			}
			if diff := cmp.Diff(c.want, rig.FindingOptions(e)); diff != "" {
				t.Errorf("findings (-want +got):\n%s\n%v", diff, e)
			}
			if strings.Contains(e.Error(), "hunter2") {
				t.Errorf("the error shows a value: %v", e)
			}
		})
	}
}

func TestStartupLogsEachRetryPolicy(t *testing.T) {
	s := rig.NewService(t)
	in := rig.Attach(s.Host, "in", rig.NewQueues())
	host.Handle(in.Subscription("plain"), rig.Acks)
	host.Handle(in.Subscription("lossy"), rig.Acks, host.Lossy()) // has no policy to log
	host.Handle(in.Subscription("capped"), rig.Acks, host.MaxAttempts(3))
	s.Serve(t)
	lines := s.Log.Lines("code=L-DECL")
	if len(lines) != 2 {
		t.Fatalf("got %d lines, want 2: %v", len(lines), lines)
	}
	for subscription, limit := range map[string]string{"plain": "10", "capped": "3"} {
		if len(s.Log.Lines("code=L-DECL", "level=INFO", "subscription="+subscription, "max_attempts="+limit, "applied_by=host")) != 1 {
			t.Errorf("got %q, want a limit of %s for %s", lines, limit, subscription)
		}
	}
}

func TestStartupWarnsIfALossySourceCannotRetry(t *testing.T) {
	q := rig.NewQueues() // this source is set up like MQTT QoS 1
	q.Source = core.Capabilities{Ack: core.AckSingle, Unsettled: core.UnsettledLost, Address: "own"}
	s := rig.NewLossyService()
	host.Handle(rig.Attach(s.Host, "in", q).Subscription("orders"), rig.Acks)
	s.Serve(t)
	if lines := s.Log.Lines("level=WARN", "code=L-CHECK", "subscription=orders", "fix="); len(lines) != 1 {
		t.Errorf("got %v, want one warning", lines)
	}
	if lines := s.Log.Lines("level=INFO", "does not guarantee redelivery"); len(lines) != 1 {
		t.Errorf("got %v, want one line that says what is lost", lines)
	}
}

func TestNothingIsDeliveredBeforeAllSubscriptionsAreOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := rig.NewQueues()
		q.Put("first", "one")
		second := make(chan struct{})
		q.Subscribed = func(ctx context.Context, r pluginapi.Registration) error {
			if r.Name != "second" {
				return nil
			}
			select {
			case <-second:
			case <-ctx.Done():
			}
			return &core.Fault{Code: core.FaultDenied, Message: "not for you"}
		}
		s := rig.NewService(t)
		in := rig.Attach(s.Host, "in", q)
		host.Handle(in.Subscription("first"), func(context.Context, *host.Message[[]byte]) error {
			t.Error("the first subscription's handler was called")
			return nil
		})
		host.Handle(in.Subscription("second"), rig.Acks)
		s.Launch(t)
		synctest.Wait()
		if s.Ready() {
			t.Error("the host is ready before its second subscription is open")
		}
		close(second)
		err := s.Result(t)
		var e *host.StartError
		if !errors.As(err, &e) || len(e.Findings) != 1 || e.Findings[0].Subscription != "second" {
			t.Fatalf("got %v, want a refusal of the second subscription", err)
		}
		var f *core.Fault
		if !errors.As(err, &f) || f.Code != core.FaultDenied {
			t.Errorf("%v does not wrap the fault", err)
		}
		if q.Open() != 0 {
			t.Error("a connection was left open")
		}
		if left := q.Left("first"); len(left) != 1 {
			t.Errorf("the first queue has %v left, want its message", left)
		}
	})
}

func TestStartupRechecksCapabilitiesThatSubscribeNarrows(t *testing.T) {
	q := rig.NewQueues()
	q.Source.Requeue, q.Source.Counts = core.RequeueNow, core.CountNative
	q.Narrowed = func(name string) []core.Capabilities {
		return []core.Capabilities{{Ack: core.AckSingle, Unsettled: core.UnsettledLost}} // no delivery count, no requeue and no address
	}
	s := newServiceWithoutJournal()
	host.Handle(rig.Attach(s.Host, "in", q).Subscription("orders"), rig.Acks, host.MaxAttempts(3))
	e := rig.StartError(t, s)
	if diff := cmp.Diff([]string{"orders: RetryTo"}, rig.FindingOptions(e)); diff != "" {
		t.Errorf("findings (-want +got):\n%s\n%v", diff, e)
	}
	if q.Open() != 0 {
		t.Error("a connection was left open")
	}
}

func TestStartupCanBeCancelled(t *testing.T) {
	for name, block := range map[string]func(q *rig.Queues, until func(ctx context.Context) error){
		"while connecting": func(q *rig.Queues, until func(ctx context.Context) error) {
			q.Connected = func(ctx context.Context, _ []byte) error { return until(ctx) }
		},
		"while subscribing": func(q *rig.Queues, until func(ctx context.Context) error) {
			q.Subscribed = func(ctx context.Context, _ pluginapi.Registration) error { return until(ctx) }
		},
	} {
		for how, cut := range map[string]func(s *rig.Service){
			"by the context": func(s *rig.Service) { s.Stop() },
			"by an abort":    func(s *rig.Service) { s.Abort() },
		} {
			t.Run(name+" "+how, func(t *testing.T) {
				q := rig.NewQueues()
				reached := make(chan struct{}, 1)
				block(q, func(ctx context.Context) error {
					reached <- struct{}{}
					<-ctx.Done()
					return ctx.Err()
				})
				s := rig.NewService(t)
				host.Handle(rig.Attach(s.Host, "in", q).Subscription("orders"), rig.Acks)
				s.Launch(t)
				waittest.Receive(t, reached)
				cut(s)
				err := s.Result(t)
				var e *host.StartError
				if !errors.As(err, &e) || !errors.Is(err, context.Canceled) || len(e.Findings) > 0 {
					t.Errorf("got %v, want a *StartError that wraps context.Canceled", err)
				}
				if q.Open() != 0 {
					t.Error("a connection was left open")
				}
			})
		}
	}
}

func TestStartupTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := rig.NewQueues()
		q.Connected = func(ctx context.Context, _ []byte) error {
			<-ctx.Done()
			return ctx.Err()
		}
		s := rig.NewService(t, host.WithConnectLimit(20*time.Second))
		host.Handle(rig.Attach(s.Host, "in", q).Subscription("orders"), rig.Acks)
		began := time.Now()
		e := rig.StartError(t, s)
		if took := time.Since(began); took != 20*time.Second {
			t.Errorf("startup failed after %v, want 20s", took)
		}
		if !strings.Contains(e.Error(), "endpoint in") {
			t.Errorf("%v does not name the endpoint", e)
		}
	})
}

// A diagnostic without a message gets the message of its fault.
func TestFaultsOfConnectNameTheirField(t *testing.T) {
	for name, d := range map[string]core.Diagnostic{
		"its own reason":     {Path: "password", Message: "is wrong", Fix: "set the right one"},
		"the fault's reason": {Path: "password", Fix: "set the right one"},
	} {
		t.Run(name, func(t *testing.T) {
			q := rig.NewQueues()
			q.Connected = func(context.Context, []byte) error {
				return &core.Fault{Code: core.FaultDenied, Message: "the broker says that it is wrong", Diagnostics: []core.Diagnostic{d}}
			}
			s := rig.NewService(t)
			host.Handle(rig.Attach(s.Host, "in", q).Subscription("orders"), rig.Acks)
			e := rig.StartError(t, s)
			for _, want := range []string{"password", "is wrong", "set the right one"} {
				if !strings.Contains(e.Error(), want) {
					t.Errorf("%q does not contain %q", e, want)
				}
			}
		})
	}
}
