// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pulsar_test

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	lib "github.com/apache/pulsar-client-go/pulsar"
	"github.com/apache/pulsar-client-go/pulsar/log"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/pulsarbroker"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

// service is a host with this plugin as a process, and topics of a test's own on
// the broker that all tests share.
type service struct {
	*servicetest.Service
	t    *testing.T
	b    *pulsarbroker.Broker
	base string // what its topics begin with
	in   *host.Endpoint
	raw  lib.Client // the library, beside the service
}

// serviceOptions are what a test changes of a service.
type serviceOptions struct {
	broker *pulsarbroker.Broker // nil = the shared one
	url    string               // "" = the broker's
	base   string               // "" = the test's own
	set    func(*settings.Settings)
	host   []host.Option
}

// newService returns a service whose handlers are still to be set.
func newService(t *testing.T, o serviceOptions) *service {
	t.Helper()
	if o.broker == nil {
		o.broker = broker.Broker(t)
	}
	// The address tells repeated runs of a test apart.
	base := fmt.Sprintf("%s-%p", strings.NewReplacer("/", "-", ",", "").Replace(t.Name()), t)
	s := &service{Service: servicetest.New(t, o.host...), t: t, b: o.broker, base: cmp.Or(o.base, base)}
	set := settings.Settings{URL: settings.URL(cmp.Or(o.url, o.broker.URL()))}
	if o.set != nil {
		o.set(&set)
	}
	s.in = s.Endpoint("in", host.Plugin{Name: "pulsar", Path: pluginPath(t)}, set)
	raw, err := lib.NewClient(lib.ClientOptions{
		URL: o.broker.PlainURL(), Logger: log.DefaultNopLogger(), Authentication: lib.NewAuthenticationToken(o.broker.Token("admin")),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(raw.Close)
	s.raw = raw
	return s
}

// topic returns a topic of the test's own.
func (s *service) topic(short string) string { return s.base + "-" + short }

// dead are rules with a dead letter to q.
func (s *service) dead(rs ...host.Rule) []host.Rule {
	return append(rs, host.DeadLetterTo(s.in.To(s.topic("q"))))
}

// reads returns a subscription to a topic of the test's own.
func (s *service) reads(short string, o settings.SubscribeOptions, more ...host.SubscriptionOption) *host.Subscription {
	o.Subscription = cmp.Or(o.Subscription, sub)
	return s.in.Subscription(s.topic(short), append([]host.SubscriptionOption{host.Options(o)}, more...)...)
}

// startService starts a service with one subscription, to topic t.
func startService(t *testing.T, o settings.SubscribeOptions, handle func(*host.Message[[]byte]) error, rules ...host.Rule) *service {
	t.Helper()
	s := newService(t, serviceOptions{})
	s.Handle(s.reads("t", o), handle, rules...)
	s.Start()
	return s
}

// until returns a handler that says something the first n times that it sees a
// payload, then acks it.
func until(n int, says error) func(*host.Message[[]byte]) error {
	seen := map[string]int{}
	return func(m *host.Message[[]byte]) error {
		seen[string(m.Value)]++
		if seen[string(m.Value)] > n {
			return nil
		}
		return says
	}
}

// types runs a test with types of subscriptions, side by side.
func types(t *testing.T, ts []string, f func(t *testing.T, o settings.SubscribeOptions)) {
	for _, kind := range ts {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			f(t, settings.SubscribeOptions{Type: kind})
		})
	}
}

var (
	counting = []string{settings.TypeShared, settings.TypeKeyShared}
	ordered  = []string{settings.TypeExclusive, settings.TypeFailover}
	all      = slices.Concat(counting, ordered)
	// The plugin has one retry path for counting types and one for ordered types.
	oneOfEach = []string{settings.TypeShared, settings.TypeFailover}
)

// counts says whether the broker counts the deliveries of a type.
func counts(o settings.SubscribeOptions) bool {
	return slices.Contains(counting, cmp.Or(o.Type, settings.TypeShared))
}

// nth is the attempt of the n-th delivery.
func nth(o settings.SubscribeOptions, n int) int {
	if counts(o) {
		return n
	}
	return 0
}

// put publishes messages to a topic of the test's own, in order and all on their way at
// a time, and returns their ids as the broker has them.
func (s *service) put(short string, ms ...*lib.ProducerMessage) []lib.MessageID {
	s.t.Helper()
	return s.putWith(lib.ProducerOptions{DisableBatching: true}, short, ms...)
}

// putWith is put with producer options.
func (s *service) putWith(o lib.ProducerOptions, short string, ms ...*lib.ProducerMessage) []lib.MessageID {
	s.t.Helper()
	o.Topic, o.SendTimeout, o.BatchingMaxPublishDelay = s.topic(short), -1, time.Hour
	p, err := s.raw.CreateProducer(o)
	if err != nil {
		s.t.Fatal(err)
	}
	defer p.Close()
	ctx, cancel := context.WithTimeout(s.t.Context(), waittest.Timeout)
	defer cancel()
	ids, answers := make([]lib.MessageID, len(ms)), make(chan error, len(ms))
	for i, m := range ms {
		p.SendAsync(ctx, m, func(id lib.MessageID, _ *lib.ProducerMessage, err error) {
			ids[i] = id
			answers <- err
		})
	}
	if err := p.FlushWithCtx(ctx); err != nil {
		s.t.Fatal(err)
	}
	for range ms {
		if err := waittest.Receive(s.t, answers); err != nil {
			s.t.Fatal(err)
		}
	}
	return ids
}

// texts are messages of payloads.
func texts(payloads ...string) (ms []*lib.ProducerMessage) {
	for _, p := range payloads {
		ms = append(ms, &lib.ProducerMessage{Payload: []byte(p)})
	}
	return ms
}

// run is how a run is noted.
func (s *service) run(short string, attempt int, payload string) string {
	return fmt.Sprintf("%s %d %s", s.topic(short), attempt, payload)
}

// handled waits for runs on topic t to be settled. want alternates attempts and payloads.
func (s *service) handled(want ...any) {
	s.t.Helper()
	var runs []string
	for i := 0; i < len(want); i += 2 {
		runs = append(runs, s.run("t", want[i].(int), want[i+1].(string)))
	}
	servicetest.Expect(s.t, "runs", s.AwaitRuns(len(runs)), runs...)
}

// left waits until topic t has n unacked messages.
func (s *service) left(n int64) {
	s.t.Helper()
	s.b.AwaitBacklog(s.topic("t"), sub, n)
}

// stop waits until topic t has left unacked messages, and checks that a shutdown keeps them.
func (s *service) stop(left int64) {
	s.t.Helper()
	s.left(left)
	s.Stop()
	if left == 0 {
		return
	}
	s.b.AwaitConsumers(s.topic("t"), sub, 0)
	if got := s.b.Backlog(s.topic("t"), sub); got != left {
		s.t.Errorf("%d messages are left unacked, want %d", got, left)
	}
}

func (s *service) counters() host.Counters { return s.Health().Endpoints[0].Subscriptions[0].Counters }

// codes compares how often lines with codes were logged. Those that are not named
// may not be there, but L-CHECK, L-DECL and L-ERR.
func (s *service) codes(want map[string]int) {
	s.t.Helper()
	for _, code := range []string{
		"L-UNS", "L-CAP-DL", "L-CAP-RJ", "L-LOST", "L-DELAY", "L-DEC", "L-PAN", "L-FF", "L-REPLY", "L-STREAM", "L-ABND", "L-COPY", "L-DBL", "L-REF", "L-COUNT", "L-HELD", "L-NACK",
	} {
		if got := s.Log.CountCode(code); got != want[code] {
			s.t.Errorf("%d lines of %s, want %d\n%s", got, code, want[code], s.Log)
		}
	}
}

// letter is a dead letter as the library reads it.
type letter struct {
	payload, key, ordering string
	event                  time.Time
	properties             map[string]string
}

// letters are the messages of q, once it has n of them; those of an earlier call
// are there again.
func (s *service) letters(n int) []letter {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), waittest.Timeout)
	defer cancel()
	r, err := s.raw.CreateReader(lib.ReaderOptions{Topic: s.topic("q"), StartMessageID: lib.EarliestMessageID()})
	if err != nil {
		s.t.Fatal(err)
	}
	defer r.Close()
	var got []letter
	for len(got) < n || r.HasNext() {
		m, err := r.Next(ctx)
		if err != nil {
			s.t.Fatalf("%d of %d dead letters: %v\n%s", len(got), n, err, s.Log)
		}
		got = append(got, letter{string(m.Payload()), m.Key(), m.OrderingKey(), m.EventTime(), maps.Clone(m.Properties())})
	}
	if len(got) != n {
		s.t.Errorf("%d dead letters, want %d: %v", len(got), n, got)
	}
	return got
}

// isolated returns a service whose topics are in a new namespace.
func isolated(t *testing.T, o serviceOptions) *service {
	t.Helper()
	o.base = "public/" + rand.Text() + "/x"
	s := newService(t, o)
	s.b.CreateNamespace(s.namespace())
	return s
}

func (s *service) namespace() string { return strings.TrimSuffix(s.base, "/x") }

// logs waits for a log line that contains all words.
func (s *service) logs(words ...string) {
	s.t.Helper()
	s.Eventually(fmt.Sprintf("%q is logged", words), func() bool { return len(s.Log.Lines(words...)) > 0 })
}
