// SPDX-License-Identifier: Apache-2.0

package host_test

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

// localRig runs hosts, one after another, that read "orders" from one broker.
type localRig struct {
	*service
	t      *testing.T
	broker *hosttest.Broker
	source core.Capabilities
	store  *letterStore // nil without a journal
	wrap   host.Journal // replaces the store's journal, if set
	opts   []host.Option
	window []host.SubscriptionOption
	in     *host.Endpoint
	sub    *host.Subscription
	began  time.Time

	mu   sync.Mutex
	runs []string
}

func newLocalRig(t *testing.T, source core.Capabilities, journaled bool) *localRig {
	r := &localRig{t: t, broker: hosttest.NewBroker(), source: source, began: time.Now()}
	if journaled {
		r.store = newLetterStore(t, 0)
	}
	return r
}

// acksOnly is a source like MQTT with a persistent session. hosttest.Session would not resume
// for a second host.
func acksOnly() core.Capabilities {
	c := hosttest.Session()
	c.Unsettled = core.UnsettledOnDisconnect
	return c
}

// withAndWithoutJournal runs a test twice: with retries in a journal, and in memory.
func withAndWithoutJournal(t *testing.T, source core.Capabilities, test func(*testing.T, *localRig)) {
	for name, journaled := range map[string]bool{"journal": true, "in place": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(t, newLocalRig(t, source, journaled)) })
		})
	}
}

// declare makes the next host without starting it.
func (r *localRig) declare() *host.Subscription {
	opts := slices.Clone(r.opts)
	if r.wrap != nil {
		opts = append(opts, host.WithJournal(r.wrap))
	} else if r.store != nil {
		opts = append(opts, host.WithJournal(r.store.j))
	}
	r.service = newService(opts...)
	r.in = r.Endpoint("in", r.broker.Plugin(r.source), nil)
	r.sub = r.in.Subscription("orders", r.window...)
	return r.sub
}

// start runs a host that records each call of h as payload#attempt@time.
func (r *localRig) start(h host.Handler[[]byte], rules ...host.Rule) {
	host.Handle(r.declare(), func(ctx context.Context, m *rawMessage) error {
		r.mu.Lock()
		r.runs = append(r.runs, fmt.Sprintf("%s#%d@%v", m.Value, m.Attempt(), time.Since(r.began).Truncate(100*time.Millisecond)))
		r.mu.Unlock()
		return h(ctx, m)
	}, rules...)
	r.run(r.t)
	synctest.Wait()
}

// send delivers messages. The first byte of a payload is its key.
func (r *localRig) send(payloads ...string) {
	for _, p := range payloads {
		r.broker.Deliver("orders", hosttest.Text(p).With("partition-key", p[:1]))
	}
	synctest.Wait()
}

// after lets time pass and returns the calls since it was last called.
func (r *localRig) after(d time.Duration) []string {
	time.Sleep(d)
	synctest.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	runs := r.runs
	r.runs = nil
	return runs
}

func (r *localRig) expect(want string, got ...any) {
	r.t.Helper()
	if fmt.Sprintln(got...) != want+"\n" {
		r.t.Fatalf("\ngot  %swant %s\n%s", fmt.Sprintln(got...), want, r.log.text())
	}
}

func (r *localRig) health() host.SubscriptionHealth { return r.Health().Endpoints[0].Subscriptions[0] }

func (r *localRig) acked() (n int) {
	for _, v := range r.broker.Verdicts("orders") {
		if v.Kind == core.VerdictAck {
			n++
		}
	}
	return n
}

func (r *localRig) deadLetters() (payloads []string) {
	for _, l := range r.store.letters() {
		payloads = append(payloads, string(l.Message.Payload))
	}
	return payloads
}

// failsAsNamed fails a message "x!2" on its first two attempts.
func failsAsNamed(_ context.Context, m *rawMessage) error {
	_, times, _ := strings.Cut(string(m.Value), "!")
	if n, _ := strconv.ParseUint(times, 10, 64); m.Attempt() <= n {
		return fmt.Errorf("failure %d", m.Attempt())
	}
	return nil
}

func every(d time.Duration) host.Rule { return host.Backoff(host.Constant(d).Jitter(0)) }
