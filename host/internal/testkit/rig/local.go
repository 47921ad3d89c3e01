// SPDX-License-Identifier: Apache-2.0

package rig

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
)

// Local runs hosts, one after another, that read "orders" from one broker.
type Local struct {
	*Service
	T      *testing.T
	Broker *hosttest.Broker
	Source core.Capabilities
	Store  *LetterStore // nil without a journal
	Wrap   host.Journal // replaces the store's journal, if set
	Opts   []host.Option
	Window []host.SubscriptionOption
	In     *host.Endpoint
	Sub    *host.Subscription
	Began  time.Time

	Lossy bool // makes Declare use NewLossyService

	Mu   sync.Mutex
	Runs []string
}

// Declare creates the next host and its "orders" subscription, but does not start it.
func (r *Local) Declare() *host.Subscription {
	opts := slices.Clone(r.Opts)
	if r.Wrap != nil {
		opts = append(opts, host.WithJournal(r.Wrap))
	} else if r.Store != nil {
		opts = append(opts, host.WithJournal(r.Store.J))
	}
	if r.Lossy {
		r.Service = NewLossyService(opts...)
	} else {
		r.Service = NewServiceWithoutJournal(opts...) // opts has the journal, if there is one
	}
	r.In = r.Endpoint("in", r.Broker.Plugin(r.Source), nil)
	r.Sub = r.In.Subscription("orders", r.Window...)
	return r.Sub
}

// Start runs a host that records each call of h as payload#attempt@time.
func (r *Local) Start(h host.Handler[[]byte], rules ...host.Rule) {
	host.Handle(r.Declare(), func(ctx context.Context, m *RawMessage) error {
		r.Mu.Lock()
		r.Runs = append(r.Runs, fmt.Sprintf("%s#%d@%v", m.Value, m.Attempt(), time.Since(r.Began).Truncate(100*time.Millisecond)))
		r.Mu.Unlock()
		return h(ctx, m)
	}, rules...)
	r.Launch(r.T)
	synctest.Wait()
}

// Send delivers messages. The first byte of a payload is its key.
func (r *Local) Send(payloads ...string) {
	for _, p := range payloads {
		r.Broker.Deliver("orders", hosttest.Text(p).With("partition-key", p[:1]))
	}
	synctest.Wait()
}

// After sleeps for d, and returns the handler calls recorded since the previous After.
func (r *Local) After(d time.Duration) []string {
	time.Sleep(d)
	synctest.Wait()
	r.Mu.Lock()
	defer r.Mu.Unlock()
	runs := r.Runs
	r.Runs = nil
	return runs
}

func (r *Local) Expect(want string, got ...any) {
	r.T.Helper()
	if fmt.Sprintln(got...) != want+"\n" {
		r.T.Fatalf("\ngot  %swant %s\n%s", fmt.Sprintln(got...), want, r.Log.String())
	}
}

func (r *Local) Counts() host.SubscriptionHealth { return r.Health().Endpoints[0].Subscriptions[0] }

func (r *Local) Acked() (n int) {
	for _, v := range r.Broker.Verdicts("orders") {
		if v.Kind == core.VerdictAck {
			n++
		}
	}
	return n
}

func (r *Local) DeadLetters() (payloads []string) {
	for _, l := range r.Store.Letters() {
		payloads = append(payloads, string(l.Message.Payload))
	}
	return payloads
}

// RouteOrders declares a subscription with the types placed and cancelled.
func (r *Local) RouteOrders(rules ...host.Rule) *host.Router {
	orders := host.HandleTypes(r.Declare(), append(rules, host.MaxAttempts(3))...)
	host.On(orders, "placed", Recorded[OrderPlaced](r))
	host.On(orders, "cancelled", Recorded[orderCancelled](r))
	return orders
}

// HandleAll runs the host on ms for a few seconds, and returns the recorded calls.
func (r *Local) HandleAll(ms ...hosttest.Message) []string {
	r.Serve(r.T)
	r.Broker.Deliver("orders", ms...)
	return r.After(3 * time.Second)
}

// ExpectLetter checks that there is one dead letter, whose error contains cause.
func (r *Local) ExpectLetter(cause string) {
	r.T.Helper()
	if letters := r.Store.Letters(); len(letters) != 1 || !strings.Contains(letters[0].Error, cause) {
		r.T.Errorf("got dead letters %+v, want one with %q", letters, cause)
	}
}

// NewLocal returns a Local with a SQLite journal if journaled is true. Otherwise the test must set Wrap or
// Lossy, or give the subscription a place for dead letters.
func NewLocal(t *testing.T, source core.Capabilities, journaled bool) *Local {
	r := &Local{T: t, Broker: hosttest.NewBroker(), Source: source, Began: time.Now()}
	if journaled {
		r.Store = NewLetterStore(t, 0)
	}
	return r
}

// NewLocalWithoutJournal returns a Local for a test of running without a journal. Startup then requires a
// place for dead letters, so Opts sends them to "dead" after ten attempts.
func NewLocalWithoutJournal(t *testing.T, source core.Capabilities) *Local {
	r := NewLocal(t, source, false)
	r.Opts = []host.Option{host.WithDefaults(host.MaxAttempts(10), host.DeadLetterTo(Dest("in", "dead")))}
	return r
}

// AcksOnly returns a source that can only ack, like MQTT with a persistent session. Unlike hosttest.Session,
// it redelivers unacked messages to the next host.
func AcksOnly() core.Capabilities {
	c := hosttest.Session()
	c.Unsettled = core.UnsettledOnDisconnect
	return c
}

// WithAndWithoutJournal runs a test twice: with retries in a journal, and in memory.
func WithAndWithoutJournal(t *testing.T, source core.Capabilities, test func(*testing.T, *Local)) {
	t.Run("journal", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) { test(t, NewLocal(t, source, true)) })
	})
	t.Run("without a journal", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) { test(t, NewLocalWithoutJournal(t, source)) })
	})
}

// FailsAsNamed fails as many attempts as the payload specifies: "x!2" fails its first two.
func FailsAsNamed(_ context.Context, m *RawMessage) error {
	_, times, _ := strings.Cut(string(m.Value), "!")
	if n, _ := strconv.ParseUint(times, 10, 64); m.Attempt() <= n {
		return fmt.Errorf("failure %d", m.Attempt())
	}
	return nil
}

func Every(d time.Duration) host.Rule { return host.Backoff(host.Constant(d).Jitter(0)) }
