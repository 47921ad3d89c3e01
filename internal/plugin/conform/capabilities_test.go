// SPDX-License-Identifier: Apache-2.0

package conform_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/plugin/conform"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/internal/testkit/memory/settings"
	"github.com/longshore-go/longshore/internal/testkit/memtest"
)

// transportConfig is a configuration of the memory transport.
type transportConfig struct {
	name        string
	source      settings.Source
	destination settings.Destination
	inject      bool // write messages directly to the broker, using each profile in turn
	collect     bool // read published messages directly from the broker
	shared      bool // all cases use one subscription name
	idle        bool // a second consumer receives nothing, so shorten the wait for it (Subject.Late)
	// cases lists the ID prefixes of the conformance cases to run with this configuration.
	cases string
}

// source returns a source with the given profiles.
func source(profiles ...core.Capabilities) settings.Source {
	var src settings.Source
	for _, c := range profiles {
		c.Overcounts = c.Counts != core.CountNone // the memory broker also counts prefetched, unhandled deliveries
		src.Profiles = append(src.Profiles, settings.ProfileOf(c))
	}
	return src
}

// modified returns a copy of c with change applied.
func modified(c core.Capabilities, change func(c *core.Capabilities)) core.Capabilities {
	change(&c)
	return c
}

// The suite measures leases on the real clock. Only cases that wait for a lease to
// expire get the short one. No machine is slow enough for the long one to expire.
const shortLease, longLease = 1500 * time.Millisecond, time.Hour

func leased(c core.Capabilities, lease time.Duration) core.Capabilities {
	c.MaxHold = lease
	return c
}

func sourceConfigs() []transportConfig {
	wrap := func(s settings.Source, change func(s *settings.Source)) settings.Source {
		change(&s)
		return s
	}
	held := func(s *settings.Source) { s.Held = true }
	extendable := modified(settings.Lease(), func(c *core.Capabilities) { c.Extend, c.Counts = true, core.CountNative })
	return []transportConfig{
		{name: "default", cases: "request/ seek/ unsettled/durable stop/ publish/confirms"},
		{name: "immediate requeue", source: source(settings.Queue()), cases: "honesty/delay settle/requeue settle/reject unsettled/disconnect"},
		{name: "delayed requeue", source: source(modified(settings.CountingTopic(), func(c *core.Capabilities) { c.MaxDelay = 10 * time.Second })),
			cases: "settle/requeue honesty/max-delay honesty/reject unsettled/count"},
		{name: "no identity", source: wrap(source(settings.DelayQueue()), func(s *settings.Source) { s.NoIdentity = true }), cases: "settle/identity settle/requeue"},
		{name: "dead letters", source: source(modified(settings.CountingQueue(), func(c *core.Capabilities) { c.Reject = core.RejectDeadLetters })), cases: "settle/reject"},
		{name: "cumulative acks", source: source(settings.Log()), idle: true,
			cases: "settle/ack settle/random settle/cumulative settle/twice settle/re honesty/forgets honesty/requeue unsettled/ credit/release"},
		{name: "cumulative acks per scope", source: source(modified(settings.Log(), func(c *core.Capabilities) { c.Order = core.OrderPerScope })), inject: true,
			cases: "settle/cumulative settle/order settle/random"},
		{name: "persistent session", source: source(settings.Session()), cases: "unsettled/ settle/release"},
		{name: "short lease", source: source(leased(extendable, shortLease)), cases: "settle/extend settle/release unsettled/"},
		{name: "long lease", source: source(leased(extendable, longLease)), cases: "settle/ack settle/results honesty/max-hold honesty/forgets"},
		{name: "unordered lease", source: source(core.Capabilities{
			Ack: core.AckSingle, Requeue: core.RequeueDelayed, Unsettled: core.UnsettledOnTimeout, MaxHold: longLease, MaxDelay: time.Second,
		}), cases: "settle/requeue honesty/max-delay stop/under-load"},
		{name: "no acks", source: source(settings.Stream()), cases: "honesty/ack honesty/forgets settle/twice settle/re unsettled/"},
		{name: "no redelivery", source: source(modified(settings.CountingQueue(), func(c *core.Capabilities) { c.Unsettled = core.UnsettledLost })), cases: "unsettled/ settle/release"},
		{name: "delays held by the SDK", source: wrap(source(settings.CountingQueue()), held), cases: "settle/requeue unsettled/after-close unsettled/void"},
		{name: "delays held within a lease", source: wrap(source(leased(settings.Queue(), longLease)), held), cases: "settle/requeue-delayed honesty/max-delay"},
		{name: "late acks", source: wrap(source(settings.CountingQueue()), func(s *settings.Source) { s.LateAcks = true }), cases: "settle/twice settle/unknown unsettled/void"},
		{name: "two profiles", source: source(settings.CountingQueue(), settings.Stream()), inject: true,
			cases: "settle/ack settle/re honesty/ack unsettled/after-close unsettled/disconnect copy/"},
		{name: "read only", destination: settings.Destination{Refuse: "read only"}, inject: true,
			cases: "inspect/ credit/messages settle/ack publish/ stop/under-load kill/plugin process/beats"},
		{name: "one name", shared: true, cases: "credit/messages settle/requeue unsettled/after-close"},
	}
}

func destinationConfigs() []transportConfig {
	none := source(core.Capabilities{Order: core.OrderTotal})
	return []transportConfig{
		{name: "small messages", destination: settings.Destination{MaxBytes: 256, MaxHeaders: 1},
			cases: "publish/payload publish/headers credit/bytes copy/carry process/long settle/requeue"},
		{name: "no headers", destination: settings.Destination{Headers: "none"}, cases: "publish/headers copy/"},
		{name: "text headers", destination: settings.Destination{Headers: "native-text", NoRepeats: true, MaxHeaders: 2}, cases: "publish/headers copy/carry"},
		{name: "enveloped", destination: settings.Destination{Headers: "enveloped", Dedups: true, MaxDelay: core.Duration(5 * time.Second)},
			cases: "publish/headers-repeats publish/dedup publish/deliver-after copy/carry"},
		{name: "short delay", destination: settings.Destination{MaxDelay: core.Duration(time.Millisecond)}, cases: "publish/deliver-after honesty/deliver-after"},
		{name: "nothing retained or confirmed", source: none, destination: settings.Destination{Confirms: "nothing", Retains: "nothing", Headers: "none"},
			cases: "publish/receipts credit/none-before settle/order settle/caught-up unsettled/after-kill stop/under-load kill/plugin"},
		{name: "retained by the process", source: source(settings.Stream()), destination: settings.Destination{Confirms: "queued", Retains: "process"},
			cases: "publish/unread settle/order stop/reopen"},
		{name: "handed over", source: none, destination: settings.Destination{Confirms: "handed-over", Retains: "nothing"}, cases: "publish/order"},
		{name: "write only", source: settings.Source{Refuse: "write only"}, collect: true,
			cases: "inspect/ setup/ settle/ publish/confirms publish/flush stop/ process/beats process/signals"},
		{name: "injector and collector", source: source(settings.Log()), inject: true, collect: true,
			cases: "publish/order publish/flush publish/headers-bytes stop/under-load"},
	}
}

// This test runs the cases for capabilities that no other tested transport has. The whole suite runs in
// TestHonest (package faulty) and in "make reports".
func TestCorrectTransportsPass(t *testing.T) {
	slots := make(chan struct{}, 4) // the cases mostly wait, so run more at once than -parallel would
	var runs sync.WaitGroup
	for _, k := range slices.Concat(sourceConfigs(), destinationConfigs()) {
		slots <- struct{}{}
		runs.Go(func() {
			defer func() { <-slots }()
			t.Run(k.name, func(t *testing.T) { passes(t, k.subject(memtest.Start(t)), k.cases) })
		})
	}
	runs.Wait()
}

func (k transportConfig) subject(b *memtest.Fixture) conform.Subject {
	b.Respond("echo", func(m memory.Message) memory.Message { return m })
	s := conform.Subject{
		Path: b.Path, Settings: b.Settings.WithSource(settings.Rest, k.source).WithDestination(settings.Rest, k.destination),
		Echo: "echo", Quiet: 100 * time.Millisecond, Late: time.Minute,
		Disconnect: func(context.Context, conform.Place) error {
			b.Down()
			b.Up()
			return nil
		},
		Restart: func(context.Context, conform.Place) error {
			b.Restart()
			return nil
		},
	}
	if k.idle {
		s.Late = s.Quiet
	}
	if k.shared {
		s.Subscription = "shared"
	}
	if k.inject {
		s.Inject = func(_ context.Context, at conform.Place, ms []core.Message) error {
			before := len(b.Published(at.Name))
			for i, m := range ms {
				n := before + i
				next := memory.Message{Headers: m.Headers, Payload: m.Payload}
				if profiles := len(k.source.Profiles); profiles > 0 {
					next.Profile, next.Scope = uint32(n%profiles), []string{"left", "right"}[n%2]
				}
				b.Publish(at.Name, next)
			}
			return nil
		}
	}
	if k.collect {
		s.Destination = "out-" + conform.CasePlaceholder
		s.Collect = func(ctx context.Context, at conform.Place, ready func(), got func(core.Message)) error {
			ready()
			for seen := 0; ; {
				var ms []memory.Message
				err := b.Wait(ctx, "a message", func(v memory.View) bool {
					ms = v.Published(at.Name)[seen:]
					return len(ms) > 0
				})
				if err != nil {
					return errors.Join(err, ctx.Err())
				}
				for _, m := range ms {
					got(core.Message{Name: at.Name, Headers: m.Headers, Payload: m.Payload})
				}
				seen += len(ms)
			}
		}
	}
	return s
}

// passes runs the cases whose IDs begin with one of the prefixes, and fails the test if any case fails.
func passes(t *testing.T, s conform.Subject, prefixes string) {
	t.Helper()
	chosen := map[string]bool{}
	for prefix := range strings.FieldsSeq(prefixes) {
		before := len(chosen)
		for _, c := range conform.Cases() {
			if strings.HasPrefix(c.ID, prefix) {
				chosen[c.ID] = true
			}
		}
		if len(chosen) == before {
			t.Errorf("the prefix %q selects no case", prefix)
		}
	}
	r, err := conform.Run(t.Context(), s, conform.Options{Only: func(id string) bool { return chosen[id] }})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range r.Results {
		t.Log(c.Status, c.Case, c.Time.Round(time.Millisecond), c.Reason, c.Notes)
		for _, f := range c.Faults {
			t.Errorf("%s: %s\n%s", c.Case, f, strings.Join(c.Log, "\n"))
		}
	}
	if r.Count(conform.Passed) == 0 {
		t.Errorf("none of %d cases passed", len(r.Results))
	}
}
