// SPDX-License-Identifier: Apache-2.0

package middleware_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/time/rate"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/middleware"
)

type raw = host.Message[[]byte]

// Middleware that wraps Recover sees a panic as an error, and the OnPanic rule still applies.
func TestRecover(t *testing.T) {
	var log recorder
	bubble(t, func(s *service) {
		host.Handle(s.in.Subscription("orders"), func(context.Context, *raw) error { panic("ouch") },
			host.OnPanic(host.AsDrop), host.Middleware(log.recordResults, middleware.Recover()))
	}, func(t *testing.T, s *service) {
		s.broker.Deliver("orders", hosttest.Text("one"))
		s.Wait()
		wantText(t, &log, "[one: handler panicked: ouch]")
		if vs := fmt.Sprint(s.broker.Verdicts("orders")); vs != "[1 reject]" {
			t.Errorf("got %s, want a reject, as OnPanic configures", vs)
		}
	})
}

// The correlation ID of an incoming message is copied, through the context, to the handler's publishes.
func TestCorrelationID(t *testing.T) {
	var log recorder
	bubble(t, func(s *service) {
		out := host.To[string](s.host, s.in.To("out"), host.PublishMiddleware(middleware.PublishCorrelationID()))
		host.Handle(s.in.Subscription("orders"), func(ctx context.Context, m *raw) error {
			log.add("%d", len(middleware.CorrelationIDOf(ctx)))
			if _, err := out.Publish(ctx, "x"); err != nil {
				return err
			}
			if _, err := out.Publish(ctx, "y", host.WithHeader("Correlation-ID", "own")); err != nil {
				return err
			}
			_, err := out.Publish(context.WithoutCancel(context.Background()), "z")
			return err
		}, host.Middleware(middleware.CorrelationID()))
	}, func(t *testing.T, s *service) {
		s.broker.Deliver("orders", hosttest.Text("one").With("correlation-id", "c1"))
		s.broker.Deliver("orders", hosttest.Text("two"))
		s.Wait()
		wantText(t, &log, "[2 26]")
		ms := s.broker.Published("out")
		if len(ms) != 6 {
			t.Fatalf("%d were published, want 6", len(ms))
		}
		var ids []string
		for _, m := range ms {
			ids = append(ids, m.Header("correlation-id"))
		}
		if ids[0] != "c1" || ids[1] != "own" || ids[2] != "" || len(ids[3]) != 26 || ids[4] != "own" || ids[5] != "" {
			t.Errorf("got ids %q", ids)
		}
	})
}

func TestPublishing(t *testing.T) {
	var log recorder
	var began time.Time
	limit := rate.NewLimiter(1, 1)
	boom := func(host.PublishNext) host.PublishNext {
		return func(context.Context, *host.Outgoing) (host.Receipt, error) { panic("boom") }
	}
	var slow, failing *host.Publisher[string]
	bubble(t, func(s *service) {
		slow = host.To[string](s.host, s.in.To("out"), host.PublishMiddleware(middleware.PublishRateLimit(limit)))
		failing = host.To[string](s.host, s.in.To("out"), host.PublishMiddleware(middleware.PublishRecover(), boom))
		host.Handle(s.in.Subscription("orders"), func(context.Context, *raw) error { return nil })
	}, func(t *testing.T, s *service) {
		began = time.Now()
		for range 2 {
			_, err := slow.Publish(t.Context(), "x")
			log.add("%v %v", time.Since(began), err)
		}
		limit.SetBurst(1)
		limit.SetLimit(rate.Every(time.Minute))
		short, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := slow.Publish(short, "x")
		var e *host.PublishError
		if !errors.As(err, &e) || e.MaybeSent {
			t.Errorf("got %v, want a publish that was not sent", err)
		}
		_, err = failing.Publish(t.Context(), "x")
		var p *host.PanicError
		if !errors.As(err, &p) || p.Value != "boom" || !strings.Contains(p.Stack, "middleware_test") {
			t.Errorf("got %v, want the panic with its stack", err)
		}
		wantText(t, &log, "[0s <nil> 1s <nil>]")
	})
}

func TestInvalidArgumentsFailStartup(t *testing.T) {
	for name, m := range map[string]func(host.Next) host.Next{
		"no ID header":   middleware.Deduplicate("", 1, time.Second),
		"zero capacity":  middleware.Deduplicate("message-id", 0, time.Second),
		"zero retention": middleware.Deduplicate("message-id", 1, 0),
	} {
		t.Run(name, func(t *testing.T) {
			b := hosttest.NewBroker()
			h := host.New(b.Replace(), hosttest.Logger(t))
			host.Handle(h.Endpoint("in", host.Plugin{Name: "queues"}, nil).Subscription("orders"),
				func(context.Context, *raw) error { return nil }, host.Middleware(middleware.Recover(), m))
			var e *host.StartError
			if err := h.Run(t.Context()); !errors.As(err, &e) || len(e.Findings) != 1 ||
				!strings.Contains(e.Findings[0].Message, "argument 2 panicked during setup: middleware.") || len(e.Findings[0].Places) != 1 {
				t.Errorf("got %v, want one finding that names the middleware", err)
			}
		})
	}
	t.Run("no limiter", func(t *testing.T) {
		b := hosttest.NewBroker()
		h := host.New(b.Replace(), hosttest.Logger(t))
		in := h.Endpoint("in", host.Plugin{Name: "queues"}, nil)
		host.Handle(in.Subscription("orders"), func(context.Context, *raw) error { return nil })
		host.To[string](h, in.To("out"), host.PublishMiddleware(middleware.PublishRateLimit(nil)))
		var e *host.StartError
		if err := h.Run(t.Context()); !errors.As(err, &e) || len(e.Findings) != 1 ||
			!strings.Contains(e.Findings[0].Message, "panicked during setup: middleware.") {
			t.Errorf("got %v, want one finding that names the middleware", err)
		}
	})
}

func TestDeduplicate(t *testing.T) {
	var log recorder
	fail := map[string]error{"two": errors.New("no")}
	handle := func(_ context.Context, m *raw) error {
		log.add("%s", m.Value)
		err := fail[string(m.Value)]
		delete(fail, string(m.Value))
		return err
	}
	id := func(text, id string) hosttest.Message { return hosttest.Text(text).With("message-id", id) }
	bubble(t, func(s *service) {
		host.Handle(s.in.Subscription("orders"), handle, host.MaxAttempts(3),
			host.Middleware(middleware.Deduplicate("message-id", 2, time.Minute)))
	}, func(t *testing.T, s *service) {
		deliver := func(ms ...hosttest.Message) {
			s.broker.Deliver("orders", ms...)
			s.Wait()
		}
		deliver(id("one", "1"), id("one", "1"), hosttest.Text("none"), hosttest.Text("none"))
		wantText(t, &log, "[one none none]")
		deliver(id("two", "2"))
		wantText(t, &log, "[one none none two two]") // a failed message is not remembered, so its retry runs
		deliver(id("two", "2"), id("one", "1"))
		wantText(t, &log, "[one none none two two]")
		deliver(id("three", "3"), id("one", "1")) // the capacity is 2, so ID 3 evicts ID 1
		wantText(t, &log, "[one none none two two three one]")
		time.Sleep(time.Minute)
		deliver(id("three", "3"))
		wantText(t, &log, "[one none none two two three one three]")
		for _, v := range s.broker.Verdicts("orders") {
			if v.String()[len(v.String())-3:] != "ack" {
				t.Errorf("got %v, want all of them acked", v)
			}
		}
	})
}

// Each subscription has its own set of seen IDs, even if both use the same Deduplicate value.
func TestDeduplicateIsPerSubscription(t *testing.T) {
	var log recorder
	bubble(t, func(s *service) {
		d := middleware.Deduplicate("message-id", 10, time.Hour)
		for _, name := range []string{"a", "b"} {
			host.Handle(s.in.Subscription(name), func(_ context.Context, m *raw) error {
				log.add("%s", m.Subscription())
				return nil
			}, host.Middleware(d))
		}
	}, func(t *testing.T, s *service) {
		for _, name := range []string{"a", "b"} {
			s.broker.Deliver(name, hosttest.Text("x").With("message-id", "1"))
			s.Wait()
		}
		wantText(t, &log, "[a b]")
	})
}

// An ID is remembered only if its message is acked. The retry still runs if the handler succeeded but its
// forward failed, or if outer middleware returned an error or panicked.
func TestDeduplicateForgetsWhatIsNotAcked(t *testing.T) {
	for name, c := range map[string]struct {
		fail  func(s *service)
		rules []host.Rule
		outer func(attempt int) error
	}{
		"forward": {
			fail:  func(s *service) { s.broker.FailPublishes("out", hosttest.Refused, 1) },
			rules: []host.Rule{host.Forward(host.New().Endpoint("in", host.Plugin{Name: "x"}, nil).To("out"))},
		},
		"error": {outer: func(attempt int) error {
			if attempt == 1 {
				return errors.New("no")
			}
			return nil
		}},
		"panic": {outer: func(attempt int) error {
			if attempt == 1 {
				panic("no")
			}
			return nil
		}},
	} {
		t.Run(name, func(t *testing.T) {
			var log recorder
			bubble(t, func(s *service) {
				outer := func(next host.Next) host.Next {
					return func(ctx context.Context, m host.Incoming) error {
						if err := next(ctx, m); err != nil || c.outer == nil {
							return err
						}
						return c.outer(int(m.Attempt()))
					}
				}
				host.Handle(s.in.Subscription("orders"), func(_ context.Context, m *raw) error {
					log.add("%d", m.Attempt())
					return nil
				}, append(c.rules, host.MaxAttempts(3), host.Middleware(outer, middleware.Deduplicate("message-id", 10, time.Hour)))...)
			}, func(t *testing.T, s *service) {
				if c.fail != nil {
					c.fail(s)
				}
				s.broker.Deliver("orders", hosttest.Text("x").With("message-id", "1"))
				s.Wait()
				wantText(t, &log, "[1 2]")
			})
		})
	}
}

// A duplicate waits while another delivery with its ID is running. It runs if that delivery fails ("b"), and
// returns an error if its own context expires first ("c").
func TestDeduplicateTwoAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log recorder
		first := errors.New("no")
		m := middleware.Deduplicate("message-id", 10, time.Hour)(func(ctx context.Context, m host.Incoming) error {
			log.add("%s", m.Payload())
			time.Sleep(time.Second)
			err := first
			first = nil
			return err
		})
		call := func(ctx context.Context, text string) {
			err := m(ctx, incoming{payload: text})
			log.add("%s %v", text, err)
		}
		go call(t.Context(), "a")
		synctest.Wait()
		go call(t.Context(), "b")
		synctest.Wait()
		short, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		call(short, "c")
		time.Sleep(5 * time.Second)
		synctest.Wait()
		wantText(t, &log, `[a c wait for another delivery with ID "1": context deadline exceeded a no b b <nil>]`)
	})
}

// incoming is a fake message whose ID header is "1".
type incoming struct {
	host.Incoming
	payload string
}

func (i incoming) Header(string) string     { return "1" }
func (i incoming) Payload() []byte          { return []byte(i.payload) }
func (i incoming) OnNotAcked(f func(error)) {}
