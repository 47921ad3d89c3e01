// SPDX-License-Identifier: Apache-2.0

package retries_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
)

// shortest is a host with one subscription, "orders", that has only the rules of its test.
type shortest struct {
	*hosttest.Broker
	host   *host.Host
	shop   *host.Endpoint
	orders *host.Subscription
}

func newShortest(t *testing.T, source core.Capabilities, opts ...host.Option) *shortest {
	t.Helper()
	s := &shortest{Broker: hosttest.NewBroker()}
	s.Source("orders", source)
	s.host = host.New(append(opts, s.Replace(), hosttest.Logger(t))...)
	s.shop = s.host.Endpoint("shop", host.Plugin{Name: "any"}, nil)
	s.orders = s.shop.Subscription("orders")
	return s
}

// refusedOptions returns the rules that startup would name in its error.
func (s *shortest) refusedOptions(t *testing.T) (options []string) {
	t.Helper()
	_, err := s.host.Check(t.Context())
	if err == nil {
		return nil
	}
	refusal, ok := errors.AsType[*host.StartError](err)
	if !ok {
		t.Fatal(err)
	}
	for _, f := range refusal.Findings {
		options = append(options, f.Option)
	}
	return options
}

// failOrReject rejects the number 2, and fails any other.
func failOrReject(_ context.Context, m *host.Message[int]) error {
	if m.Value == 2 {
		return host.DeadLetter(errors.New("rejected"))
	}
	return errors.New("failed")
}

// deliverBadMessages delivers a message that fails, one that is rejected and one that is undecodable.
func (s *shortest) deliverBadMessages() {
	s.Deliver("orders", hosttest.Text("1"), hosttest.Text("2"), hosttest.Text("three"))
}

func sourceKinds() map[string]core.Capabilities {
	return map[string]core.Capabilities{
		"stream": hosttest.Stream(), "session": hosttest.Session(), "group": hosttest.Group(),
		"queue": hosttest.Queue(), "topic": hosttest.CountingTopic(), "lease": hosttest.CountingLease(),
		"Kafka": hosttest.Kafka(), "NATS": hosttest.NATS(), "RabbitMQ": hosttest.RabbitMQ(),
	}
}

func withDeadLetterQueue() core.Capabilities {
	source := hosttest.CountingQueue()
	source.Reject = core.RejectDeadLetters
	return source
}

func TestJournalAloneKeepsEveryFailedMessage(t *testing.T) {
	for name, source := range sourceKinds() {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				store := rig.NewLetterStore(t, 0)
				s := newShortest(t, source, host.WithJournal(store.J))
				host.Handle(s.orders, failOrReject)
				service := hosttest.Start(t, s.host)
				s.deliverBadMessages()
				service.Wait()
				letters := store.Letters()
				if len(letters) != 3 || letters[2].Error != "failed" || letters[2].Attempts != 10 {
					t.Errorf("got the dead letters %+v, want all three, the last after ten attempts", letters)
				}
			})
		})
	}
}

func TestDeadLetterDestinationAloneKeepsEveryFailedMessage(t *testing.T) {
	for name, source := range sourceKinds() {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newShortest(t, source)
				host.Handle(s.orders, failOrReject, host.DeadLetterTo(s.shop.To("dead")))
				service := hosttest.Start(t, s.host)
				s.deliverBadMessages()
				service.Wait()
				if got := s.Published("dead"); len(got) != 3 {
					t.Errorf("got the dead letters %v, want all three", got)
				}
			})
		})
	}
}

func TestOnlyLossyTurnsOffTheDefaultsOfAJournal(t *testing.T) {
	const defaults, none = "at most 10 attempts", "no retry policy"
	lossy := []host.Rule{host.Lossy()}
	for name, tt := range map[string]struct {
		host, endpoint, own []host.Rule
		want                string
	}{
		"no rules":               {want: defaults},
		"lossy host":             {host: lossy, want: none},
		"lossy endpoint":         {endpoint: lossy, want: none},
		"lossy handler":          {own: lossy, want: none},
		"NoDefaults":             {host: []host.Rule{host.MaxAttempts(3)}, own: []host.Rule{host.NoDefaults()}, want: defaults},
		"NoDefaults skips Lossy": {host: lossy, own: []host.Rule{host.NoDefaults()}, want: defaults},
	} {
		t.Run(name, func(t *testing.T) {
			s := newShortest(t, hosttest.Queue(), host.WithJournal(rig.OpenSQLite(t)), host.WithDefaults(tt.host...))
			s.shop.Defaults(tt.endpoint...)
			host.Handle(s.orders, failOrReject, tt.own...)
			tables, err := s.host.Explain(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			if got := tables[0].Policy; !strings.HasPrefix(got, tt.want) {
				t.Errorf("got the policy %q, want %q", got, tt.want)
			}
		})
	}
}

func TestJournalBringsAShutdownTimeoutUnlessTheHostIsLossy(t *testing.T) {
	for name, tt := range map[string]struct {
		options []host.Option
		want    time.Duration
	}{
		"default":    {nil, 19 * time.Second},
		"no timeout": {[]host.Option{host.WithDrainLimit(0)}, time.Minute},
		"lossy":      {[]host.Option{host.WithDefaults(host.Lossy())}, time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newShortest(t, hosttest.Queue(), append(tt.options, host.WithJournal(rig.OpenSQLite(t)))...)
				started, ran := make(chan struct{}), make(chan time.Duration, 1)
				host.Handle(s.orders, func(ctx context.Context, _ *host.Message[int]) error {
					began := time.Now()
					close(started)
					select {
					case <-ctx.Done():
					case <-time.After(time.Minute):
					}
					ran <- time.Since(began)
					return nil
				})
				service := hosttest.Start(t, s.host)
				s.Deliver("orders", hosttest.Text("1"))
				<-started
				if err := service.Stop(); err != nil {
					t.Error(err)
				}
				if got := (<-ran).Round(time.Second); got != tt.want {
					t.Errorf("the handler ran for %v, want %v", got, tt.want)
				}
			})
		})
	}
}

func TestStartupWithoutAJournalRefusesRulesThatLoseMessages(t *testing.T) {
	dead, backoff := host.DeadLetterTo(core.Destination{Name: "dead"}), host.Backoff(host.Constant(time.Second))
	limit := host.MaxAttempts(3)
	for name, tt := range map[string]struct {
		source core.Capabilities
		rules  []host.Rule
		want   []string
	}{
		"no place for dead letters": {hosttest.Queue(), nil, []string{"DeadLetterTo"}},
		"the broker has one":        {withDeadLetterQueue(), nil, nil},
		"ack before the copy":       {hosttest.Session(), []host.Rule{dead, limit, backoff}, []string{"Backoff"}},
		"immediate copy":            {hosttest.Session(), []host.Rule{dead, limit}, nil},
		"delayed nack":              {hosttest.NATS(), []host.Rule{dead, limit, backoff}, nil},
		"source without acks":       {hosttest.Stream(), []host.Rule{dead, limit, backoff}, nil},
		"local retries":             {hosttest.Session(), []host.Rule{dead, limit, backoff, host.LocalRetries()}, nil},
		"lossy":                     {hosttest.Session(), []host.Rule{host.Lossy(), limit, backoff}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			s := newShortest(t, tt.source)
			host.Handle(s.orders, failOrReject, tt.rules...)
			if got := s.refusedOptions(t); !slices.Equal(got, tt.want) {
				t.Errorf("startup refuses %v, want %v", got, tt.want)
			}
		})
	}
}

func TestSourceThatDropsItsOverflowNeedsAJournalOrLossy(t *testing.T) {
	dead, limit := host.DeadLetterTo(core.Destination{Name: "dead"}), host.MaxAttempts(3)
	for name, tt := range map[string]struct {
		options []host.Option
		rules   []host.Rule
		want    []string
	}{
		"no rules":      {want: []string{"WithJournal"}},
		"dead letters":  {rules: []host.Rule{dead, limit}, want: []string{"WithJournal"}},
		"local retries": {rules: []host.Rule{dead, limit, host.LocalRetries()}, want: []string{"WithJournal"}},
		"lossy":         {rules: []host.Rule{host.Lossy()}},
		"a journal":     {options: []host.Option{host.WithJournal(rig.OpenSQLite(t))}},
	} {
		t.Run(name, func(t *testing.T) {
			s := &shortest{host: host.New(append(tt.options, hosttest.Logger(t))...)}
			host.Handle(rig.Attach(s.host, "in", mqttQueues()).Subscription("orders"), failOrReject, tt.rules...)
			if got := s.refusedOptions(t); !slices.Equal(got, tt.want) {
				t.Errorf("startup refuses %v, want %v", got, tt.want)
			}
		})
	}
}

func TestStartupRefusesAKeyWithoutAChoiceOfOrder(t *testing.T) {
	with := func(rules ...host.Rule) func(*host.Subscription) {
		return func(s *host.Subscription) { host.Handle(s, failOrReject, rules...) }
	}
	byKey := host.ByKey()
	for name, tt := range map[string]struct {
		register func(*host.Subscription)
		want     []string
	}{
		"ByKey":           {with(byKey), []string{"ByKey"}},
		"ByKeyFunc":       {with(host.ByKeyFunc(func(core.Message) string { return "" })), []string{"ByKeyFunc"}},
		"KeepOrder":       {with(byKey, host.KeepOrder()), nil},
		"AllowReordering": {with(byKey, host.AllowReordering()), nil},
		"RetryTo":         {with(byKey, host.RetryTo(core.Destination{Name: "orders"})), nil},
		"Lossy":           {with(byKey, host.Lossy()), nil},
		"batches": {func(s *host.Subscription) {
			host.HandleBatch(s, 2, time.Second, func(context.Context, []*host.Message[int]) []error { return nil }, byKey)
		}, []string{"ByKey"}},
		"batches with AllowReordering": {func(s *host.Subscription) {
			host.HandleBatch(s, 2, time.Second, func(context.Context, []*host.Message[int]) []error { return nil }, byKey, host.AllowReordering())
		}, nil},
		"replies": {func(s *host.Subscription) {
			host.HandleReply(s, func(context.Context, *host.Message[int]) (int, error) { return 0, nil }, byKey)
		}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			s := newShortest(t, hosttest.Queue(), host.WithJournal(rig.OpenSQLite(t)), host.WithDefaults(host.Workers(2)))
			tt.register(s.orders)
			if got := s.refusedOptions(t); !slices.Equal(got, tt.want) {
				t.Errorf("startup refuses %v, want %v", got, tt.want)
			}
		})
	}
}

func TestRequestedDelayWithoutAJournalKeepsTheMessageUnacked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShortest(t, hosttest.Session())
		host.Handle(s.orders, func(_ context.Context, m *host.Message[int]) error {
			if m.Attempt() == 1 {
				return host.RetryAfter(time.Minute, nil)
			}
			return nil
		}, host.MaxAttempts(3), host.DeadLetterTo(s.shop.To("dead")))
		service := hosttest.Start(t, s.host)
		s.Deliver("orders", hosttest.Text("1"))
		service.Wait()
		copies, verdicts := s.Published("orders"), s.Verdicts("orders")
		if len(copies) != 1 || len(verdicts) != 2 {
			t.Fatalf("got the copies %v and the verdicts %v, want one copy and two acks", copies, verdicts)
		}
		if early := copies[0].PublishedAt.Sub(verdicts[0].At); early > 0 {
			t.Errorf("the message was acked %v before its copy was published", early)
		}
	})
}

func TestMessageWithoutARetryDestinationBecomesADeadLetter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShortest(t, hosttest.Session())
		noRoute := func(core.Message, uint64) (core.Destination, error) {
			return core.Destination{}, errors.New("no route")
		}
		host.Handle(s.orders, failOrReject, host.RetryToFunc(noRoute), host.MaxAttempts(3), host.DeadLetterTo(s.shop.To("dead")))
		service := hosttest.Start(t, s.host)
		s.Deliver("orders", hosttest.Text("1"))
		service.Wait()
		if got := s.Published("dead"); len(got) != 1 {
			t.Errorf("got the dead letters %v, want one", got)
		}
	})
}

func TestBackoffHasLittleJitterByDefault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShortest(t, hosttest.NATS())
		host.Handle(s.orders, failOrReject, host.Backoff(host.Constant(10*time.Second)), host.MaxAttempts(50), host.DeadLetterTo(s.shop.To("dead")))
		service := hosttest.Start(t, s.host)
		s.Deliver("orders", hosttest.Text("1"))
		service.Wait()
		var delays []time.Duration
		for _, v := range s.Verdicts("orders")[:49] {
			delays = append(delays, v.Delay)
		}
		if least, most := slices.Min(delays), slices.Max(delays); least < 8500*time.Millisecond || most > 10*time.Second || least == most {
			t.Errorf("got delays from %v to %v, want different ones between 8.5s and 10s", least, most)
		}
	})
}

func TestHostThatOnlyPublishesNeedsNoJournal(t *testing.T) {
	b := hosttest.NewBroker()
	h := host.New(b.Replace(), hosttest.Logger(t))
	orders := host.To[int](h, h.Endpoint("shop", host.Plugin{Name: "any"}, nil).To("orders"))
	hosttest.Start(t, h)
	if _, err := orders.Publish(t.Context(), 1); err != nil || len(b.Published("orders")) != 1 {
		t.Errorf("published %v, %v; want one message", b.Published("orders"), err)
	}
}
