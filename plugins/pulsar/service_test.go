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
	"sync"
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

// service is a host that runs this plugin as a process. It uses the test's own topics on the shared broker.
type service struct {
	*servicetest.Service
	t    *testing.T
	b    *pulsarbroker.Broker
	base string // the prefix of the test's topic names
	in   *host.Endpoint
	raw  lib.Client // a plain Pulsar client, independent of the plugin
}

// serviceOptions overrides the defaults of newService.
type serviceOptions struct {
	broker *pulsarbroker.Broker // the broker to use; nil for the shared broker
	url    string               // the URL to connect to; empty for the broker's own URL
	base   string               // the prefix of topic names; empty to derive one from the test's name
	set    func(*settings.Settings)
	host   *servicetest.Service // the host to use; nil for one with the defaults
}

// newService returns a service without handlers.
func newService(t *testing.T, o serviceOptions) *service {
	t.Helper()
	if o.broker == nil {
		o.broker = broker.Broker(t)
	}
	if o.host == nil {
		o.host = servicetest.New(t)
	}
	base := topicPrefix(t)
	s := &service{Service: o.host, t: t, b: o.broker, base: cmp.Or(o.base, base)}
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

// topicPrefixes maps each running test to the prefix of its topic names.
var topicPrefixes sync.Map

// topicPrefix returns the same prefix for all services of a test, and a new one when the test is repeated.
func topicPrefix(t *testing.T) string {
	name := strings.NewReplacer("/", "-", ",", "").Replace(t.Name())
	prefix, known := topicPrefixes.LoadOrStore(t, name+"-"+rand.Text()[:12])
	if !known {
		t.Cleanup(func() { topicPrefixes.Delete(t) })
	}
	return prefix.(string)
}

// topic returns the full name of one of the test's topics.
func (s *service) topic(short string) string { return s.base + "-" + short }

// withDeadLetter returns rs plus a rule that dead-letters to the test's topic "q".
func (s *service) withDeadLetter(rs ...host.Rule) []host.Rule {
	return append(rs, host.DeadLetterTo(s.in.To(s.topic("q"))))
}

// subscription returns a subscription to one of the test's topics.
func (s *service) subscription(short string, o settings.SubscribeOptions, more ...host.SubscriptionOption) *host.Subscription {
	o.Subscription = cmp.Or(o.Subscription, sub)
	return s.in.Subscription(s.topic(short), append([]host.SubscriptionOption{host.Options(o)}, more...)...)
}

// startService starts a service that subscribes to the test's topic "t".
func startService(t *testing.T, o settings.SubscribeOptions, handle func(*host.Message[[]byte]) error, rules ...host.Rule) *service {
	t.Helper()
	return startOn(t, servicetest.New(t), o, handle, rules...)
}

// startOn is like startService, for a given host.
func startOn(t *testing.T, h *servicetest.Service, o settings.SubscribeOptions, handle func(*host.Message[[]byte]) error, rules ...host.Rule) *service {
	t.Helper()
	s := newService(t, serviceOptions{host: h})
	s.Handle(s.subscription("t", o), handle, rules...)
	s.Start()
	return s
}

// failTimes returns a handler that returns err the first n times it sees a payload, and then acks.
func failTimes(n int, err error) func(*host.Message[[]byte]) error {
	seen := map[string]int{}
	return func(m *host.Message[[]byte]) error {
		seen[string(m.Value)]++
		if seen[string(m.Value)] > n {
			return nil
		}
		return err
	}
}

// forEachType runs f as a parallel subtest for each subscription type.
func forEachType(t *testing.T, ts []string, f func(t *testing.T, o settings.SubscribeOptions)) {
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
	// oneOfEach holds two subscription types. The broker counts deliveries on the first; the second is ordered.
	oneOfEach = []string{settings.TypeShared, settings.TypeFailover}
)

// counts reports whether the broker counts deliveries for this subscription type.
func counts(o settings.SubscribeOptions) bool {
	return slices.Contains(counting, cmp.Or(o.Type, settings.TypeShared))
}

// nackingHost returns a host that retries a subscription with nacks. By default, it does so only if the broker
// counts deliveries and there is no ack timeout. A lossy subscription always nacks.
func nackingHost(t *testing.T, o settings.SubscribeOptions) *servicetest.Service {
	t.Helper()
	if counts(o) && o.AckTimeout == 0 {
		return servicetest.New(t)
	}
	return servicetest.NewLossy(t)
}

// nthAttempt returns the attempt number of the n-th delivery to a nackingHost: n, or 0 if the broker does not count.
func nthAttempt(o settings.SubscribeOptions, n int) int {
	if counts(o) {
		return n
	}
	return 0
}

// put publishes messages to one of the test's topics, in order and unbatched. It returns their message IDs.
func (s *service) put(short string, ms ...*lib.ProducerMessage) []lib.MessageID {
	s.t.Helper()
	return s.putWith(lib.ProducerOptions{DisableBatching: true}, short, ms...)
}

// putWith is like the method put, but takes producer options.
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

// texts returns one message per payload.
func texts(payloads ...string) (ms []*lib.ProducerMessage) {
	for _, p := range payloads {
		ms = append(ms, &lib.ProducerMessage{Payload: []byte(p)})
	}
	return ms
}

// run formats a handler run in the same way as AwaitRuns.
func (s *service) run(short string, attempt int, payload string) string {
	return fmt.Sprintf("%s %d %s", s.topic(short), attempt, payload)
}

// expectRuns waits for the next handler runs on topic "t". Its arguments are pairs of attempt and payload.
func (s *service) expectRuns(want ...any) {
	s.t.Helper()
	var runs []string
	for i := 0; i < len(want); i += 2 {
		runs = append(runs, s.run("t", want[i].(int), want[i+1].(string)))
	}
	servicetest.Expect(s.t, "runs", s.AwaitRuns(len(runs)), runs...)
}

// awaitBacklog waits until topic "t" has n unacked messages.
func (s *service) awaitBacklog(n int64) {
	s.t.Helper()
	s.b.AwaitBacklog(s.topic("t"), sub, n)
}

// stop waits until topic "t" has the given backlog, shuts down, and checks that the backlog is unchanged.
func (s *service) stop(left int64) {
	s.t.Helper()
	s.awaitBacklog(left)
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

// expectCodes checks how often each log code appears. A code that is not in the map must not appear at all.
// The log codes L-CHECK, L-DECL and L-ERR are not checked.
func (s *service) expectCodes(want map[string]int) {
	s.t.Helper()
	for _, code := range []string{
		"L-UNS", "L-CAP-DL", "L-CAP-RJ", "L-LOST", "L-DELAY", "L-DEC", "L-PAN", "L-FF", "L-REPLY", "L-STREAM", "L-ABND", "L-COPY", "L-DBL", "L-REF", "L-COUNT", "L-HELD", "L-NACK",
	} {
		if got := s.Log.CountCode(code); got != want[code] {
			s.t.Errorf("%d lines of %s, want %d\n%s", got, code, want[code], s.Log)
		}
	}
}

// letter is a dead letter, as a plain Pulsar client reads it.
type letter struct {
	payload, key, ordering string
	event                  time.Time
	properties             map[string]string
}

// letters reads topic "q" from its start, and checks that it has exactly n messages.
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

// awaitLog waits for a log line that contains all words.
func (s *service) awaitLog(words ...string) {
	s.t.Helper()
	s.Eventually(fmt.Sprintf("%q is logged", words), func() bool { return len(s.Log.Lines(words...)) > 0 })
}
