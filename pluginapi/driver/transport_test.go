// SPDX-License-Identifier: Apache-2.0

package driver_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/driver"
)

func TestInspectRoutesByNameGroupAndPattern(t *testing.T) {
	d := transport
	d.Capabilities.Address = "any"
	d.CheckSource = func(_ *struct{}, r pluginapi.Registration, s *driver.Source) error {
		if prefix, ok := strings.CutSuffix(r.Name, "*"); ok {
			s.Capabilities.Address, s.Matches = "", func(name string) bool { return strings.HasPrefix(name, prefix) }
		}
		if r.ID == 2 {
			s.Group = "other"
		}
		if r.Name == "bad" {
			return &core.Fault{Diagnostics: []core.Diagnostic{{Path: "name", Message: "is bad", Fix: "rename it"}}}
		}
		return nil
	}
	e, err := d.Transport().Configure(pluginapi.Settings{})
	if err != nil {
		t.Fatal(err)
	}
	got := e.Inspect(pluginapi.Usage{
		Registrations: []pluginapi.Registration{
			{ID: 0, Name: "ab"}, {ID: 1, Name: "ab"}, {ID: 2, Name: "ab"},
			{ID: 3, Name: "a*"}, {ID: 4, Name: "bad"},
		},
		Destinations: []pluginapi.Target{{Name: "ab"}, {Name: "unread"}},
	})
	at := func(address string) []core.Capabilities {
		return []core.Capabilities{{Ack: core.AckSingle, Requeue: core.RequeueDelayed, Address: address}}
	}
	want := pluginapi.Inspection{
		Registrations: []pluginapi.RegistrationReport{
			{Profiles: at("ab"), Shares: []uint32{1}}, {Profiles: at("ab"), Shares: []uint32{0}}, {Profiles: at("ab"), Group: "other"}, {Profiles: at("")},
			{Findings: []pluginapi.Finding{{Option: "name", Message: "is bad", Fix: "rename it"}}},
		},
		Destinations: []pluginapi.TargetReport{
			{Publishing: d.Publishing, ReturnsTo: []uint32{0, 1, 2, 3}, Exactly: []uint32{0, 1, 2}},
			{Publishing: d.Publishing, Findings: []pluginapi.Finding{{
				Message: "only this process can read it, and no subscription does", Fix: "subscribe to it, or use another endpoint",
			}}},
		},
	}
	if diff := cmp.Diff(got, want); diff != "" {
		t.Errorf("Inspect (-got +want):\n%s", diff)
	}
}

// serve runs a host on the broker until the test ends.
func serve(t *testing.T, d driver.Driver[struct{}], s driver.Session, register func(*host.Host, *host.Endpoint)) *host.Host {
	d.Name, d.Version = "test", "1"
	d.Dial = func(context.Context, driver.Endpoint[struct{}]) (driver.Session, error) { return s, nil }
	// A journal would add SQLite to the go.sum of every transport that uses this package.
	h := host.New(hosttest.Logger(t), host.WithDefaults(host.Lossy()))
	register(h, h.Endpoint("e", host.Plugin{Name: "test", InProcess: d.Transport()}, nil))
	ended := make(chan error, 1)
	go func() { ended <- h.Run(t.Context()) }()
	if err := h.WaitReady(t.Context()); err != nil {
		t.Fatal(<-ended)
	}
	t.Cleanup(func() {
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	return h
}

func TestHostRetriesAGroupLocallyAndShowsItsUncommittedMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &broker{t: t, fetches: make(chan fetch, 1)}
		h := serve(t, driver.Driver[struct{}]{Capabilities: group}, b, func(_ *host.Host, e *host.Endpoint) {
			host.Handle(e.Subscription("in"), func(_ context.Context, m *host.Message[[]byte]) error {
				if string(m.Value) == "a1" && m.Attempt() == 1 {
					return host.RetryAfter(time.Minute, errors.New("busy"))
				}
				return nil
			}, host.Workers(3))
		})
		uncommitted := func() int { return h.Health().Endpoints[0].Subscriptions[0].Uncommitted }
		if r := b.reading.Registration; r.Workers != 3 || r.MaxWindow != 1024 {
			t.Errorf("got %d workers and a window of up to %d, want 3 and 1024", r.Workers, r.MaxWindow)
		}
		b.fetches <- put("a1", "a2", "a3")
		time.Sleep(30 * time.Second)
		b.wantCalls("read")
		if uncommitted() != 3 {
			t.Errorf("got %d uncommitted messages during the retry delay, want 3", uncommitted())
		}
		time.Sleep(time.Minute)
		b.wantCalls("ack a3")
		if uncommitted() != 0 {
			t.Errorf("got %d uncommitted messages after the retry, want 0", uncommitted())
		}
	})
}

// counter is a session that reports its backlog. The request fails if backlog is -1, and hangs if it is -2.
type counter struct {
	session
	backlog atomic.Int64
}

func (c *counter) Read(ctx context.Context, sub *driver.Subscription) error {
	sub.OnBacklogStats(func(context.Context) (pluginapi.Stats, error) {
		for c.backlog.Load() == -2 {
			time.Sleep(time.Second)
		}
		if n := c.backlog.Load(); n >= 0 {
			return pluginapi.Stats{Backlog: int(n)}, nil
		}
		return pluginapi.Stats{}, errBroken
	})
	return c.session.Read(ctx, sub)
}

func TestHostShowsTheBacklogWhileTheBrokerReportsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := new(counter)
		h := serve(t, driver.Driver[struct{}]{Capabilities: queue}, c, func(_ *host.Host, e *host.Endpoint) {
			host.Handle(e.Subscription("in"), func(context.Context, *host.Message[[]byte]) error { return nil })
		})
		for _, step := range []struct {
			atBroker int64
			want     *int
		}{{0, new(0)}, {42, new(42)}, {-1, nil}, {7, new(7)}, {-2, nil}, {0, new(0)}} {
			c.backlog.Store(step.atBroker)
			time.Sleep(12 * time.Second)
			if diff := cmp.Diff(h.Health().Endpoints[0].Subscriptions[0].Backlog, step.want); diff != "" {
				t.Errorf("backlog with %d at the broker (-got +want):\n%s", step.atBroker, diff)
			}
		}
	})
}

// blockedCounter reports a growing backlog, and delivers none of it.
type blockedCounter struct {
	session
	blocked int // the number of blocked messages among every 10 new ones
}

func (c *blockedCounter) Read(ctx context.Context, sub *driver.Subscription) error {
	var stats pluginapi.Stats
	sub.OnBacklogStats(func(context.Context) (pluginapi.Stats, error) {
		stats.Backlog += 10
		stats.BacklogBlocked += c.blocked
		return stats, nil
	})
	return c.session.Read(ctx, sub)
}

func TestBlockedBacklogIsShownButIsNoStall(t *testing.T) {
	exclusive := queue
	exclusive.Exclusive = true
	for blocked, stalls := range map[int]int{10: 0, 5: 1} {
		synctest.Test(t, func(t *testing.T) {
			h := serve(t, driver.Driver[struct{}]{Capabilities: exclusive}, &blockedCounter{blocked: blocked}, func(_ *host.Host, e *host.Endpoint) {
				host.Handle(e.Subscription("in"), func(context.Context, *host.Message[[]byte]) error { return nil })
			})
			time.Sleep(5 * time.Minute)
			health := h.Health()
			if len(health.Stalls) != stalls {
				t.Errorf("with %d of 10 messages blocked, got the stalls %v, want %d", blocked, health.Stalls, stalls)
			}
			if n := health.Endpoints[0].Subscriptions[0].Backlog; n == nil || *n == 0 {
				t.Error("Health shows no backlog")
			}
		})
	}
}

func TestInstanceIDSurvivesAPluginRestartButIsNewForAnotherHost(t *testing.T) {
	connect := func(resume []byte) (id string, kept []byte) {
		d := transport
		d.Dial = func(_ context.Context, e driver.Endpoint[struct{}]) (driver.Session, error) {
			id = e.InstanceID
			return new(session), nil
		}
		e, err := d.Transport().Configure(pluginapi.Settings{})
		if err != nil {
			t.Fatal(err)
		}
		conn, err := e.Connect(t.Context(), resume)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close(t.Context())
		conn.(pluginapi.Resumer).ReportResume(func(state []byte) { kept = state }) // save the resume state as it is reported, because a crash skips Close
		return id, kept
	}
	first, resume := connect(nil)
	restarted, _ := connect(resume)
	other, _ := connect(nil)
	if restarted != first || other == first {
		t.Errorf("got %q, then %q after a restart and %q for another host", first, restarted, other)
	}
}

// echo is a session that answers requests.
type echo struct{ session }

func (*echo) Request(_ context.Context, m pluginapi.Outgoing) (core.Message, error) {
	return m.Message.Clone(), nil
}

func TestRequestsReachTheSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var to core.Destination
		d := driver.Driver[struct{}]{Requests: true, Publishing: core.Publishing{Headers: core.HeadersNativeBytes}}
		h := serve(t, d, new(echo), func(_ *host.Host, e *host.Endpoint) { to = e.To("echo") })
		if got, err := host.Request[[]byte, []byte](t.Context(), h, to, []byte("ping")); err != nil || string(got) != "ping" {
			t.Errorf("got %v, %v, want ping", got, err)
		}
	})
}

func TestSessionLearnsOfADeadLetterDestinationDespiteLocalRetries(t *testing.T) {
	for _, want := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			b := &broker{t: t}
			publishing := core.Publishing{Confirms: core.ConfirmStored, Retains: core.RetainTransport, Headers: core.HeadersNativeBytes}
			serve(t, driver.Driver[struct{}]{Capabilities: leased, Publishing: publishing}, b, func(_ *host.Host, e *host.Endpoint) {
				rules := []host.Rule{host.LocalRetries(), host.MaxAttempts(3)}
				if want {
					rules = append(rules, host.DeadLetterTo(e.To("dead")))
				}
				host.Handle(e.Subscription("in"), func(context.Context, *host.Message[[]byte]) error { return nil }, rules...)
			})
			if got := b.reading.KeepsDeadLetters; got != want {
				t.Errorf("got %v, want %v", got, want)
			}
		})
	}
}
