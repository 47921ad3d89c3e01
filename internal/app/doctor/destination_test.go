// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/driver"
)

// finder is a session that only looks up destinations. The destination's name selects the result.
type finder struct{ driver.Session }

func (finder) Close(context.Context) error { return nil }

func (finder) FindDestination(ctx context.Context, to pluginapi.Target) error {
	switch to.Name {
	case "missing":
		return &core.Fault{Code: core.FaultNotFound, Message: "no such queue; create it"}
	case "secret":
		return &core.Fault{Code: core.FaultDenied, Message: "no permission"}
	case "doubtful":
		return &pluginapi.Finding{Message: "it may have no reader", Fix: "add one"}
	case "unread":
		return &pluginapi.Finding{Message: "it has no reader", Fix: "add one", Risk: true}
	case "no-redrive":
		return &pluginapi.Finding{Option: "dead_letter", Message: "it has no dead-letter queue", Fix: "add one", Risk: true}
	case "silent":
		<-ctx.Done()
		return ctx.Err()
	}
	return nil
}

// checkWith checks a service that has one endpoint.
func checkWith(t *testing.T, transport pluginapi.Transport, offline bool, declare func(*host.Host, *host.Endpoint), opts ...host.Option) (r Report) {
	r.CheckService(t.Context(), Service{
		NewHost: func(options ...host.Option) (*host.Host, []host.Finding) {
			h := host.New(append(options, opts...)...)
			declare(h, h.Endpoint("e", host.Plugin{InProcess: transport}, nil))
			return h, nil
		},
		Format: func(f host.Finding) string { return f.Option + ": " + f.Message + "; " + f.Fix },
		Log:    slog.New(slog.DiscardHandler), Offline: offline, Timeout: DefaultTimeout,
	})
	return r
}

func TestOnlyAMissingDestinationFailsStrict(t *testing.T) {
	for _, test := range []struct {
		name    string
		offline bool
		want    string // the status and detail that the report shows for the destination
		fails   bool
	}{
		{name: "present", want: "ok present@e exists or will be created"},
		{name: "missing", want: "warn To: missing@e: no such queue; create it", fails: true},
		{name: "unread", want: "warn To: unread@e: it has no reader; add one", fails: true},
		{name: "doubtful", want: "warn To: doubtful@e: it may have no reader; add one"},
		{name: "secret", want: "skip secret@e was not checked: no permission"},
		{name: "silent", want: "skip silent@e was not checked: the broker did not answer in time"},
		{name: "missing", offline: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			var dialed atomic.Bool
			d := driver.Driver[struct{}]{
				Name: "test", Version: "1", Publishing: core.Publishing{Confirms: core.ConfirmStored, Retains: core.RetainTransport},
				Dial: func(context.Context, driver.Endpoint[struct{}]) (driver.Session, error) {
					dialed.Store(true)
					return finder{}, nil
				},
			}
			r := checkWith(t, d.Transport(), test.offline, func(h *host.Host, e *host.Endpoint) { host.To[[]byte](h, e.To(test.name)) })
			var got []string
			for _, c := range r.Checks {
				if c.Name == destinationCheck {
					got = append(got, c.Status+" "+c.Detail)
				}
			}
			if diff := cmp.Diff(strings.Join(got, "\n"), test.want); diff != "" {
				t.Errorf("%s (-got +want):\n%s", test.name, diff)
			}
			if (r.Err(true) != nil) != test.fails || r.Err(false) != nil || dialed.Load() == test.offline {
				t.Errorf("%+v: got %v with --strict, %v without, and dialed %v", test, r.Err(true), r.Err(false), dialed.Load())
			}
		})
	}
}

// sourceFinder is a finder that can look up sources too.
type sourceFinder struct{ finder }

func (f sourceFinder) FindSource(ctx context.Context, source pluginapi.Registration) error {
	return f.FindDestination(ctx, pluginapi.Target{Name: source.Name})
}

// olderTransport is a transport whose connections can look up destinations, but not sources.
type olderTransport struct{ pluginapi.Transport }

type olderEndpoint struct{ pluginapi.Endpoint }

func (o olderTransport) Configure(s pluginapi.Settings) (pluginapi.Endpoint, error) {
	e, err := o.Transport.Configure(s)
	return olderEndpoint{e}, err
}

func (o olderEndpoint) Connect(ctx context.Context, resume []byte) (pluginapi.Conn, error) {
	conn, err := o.Endpoint.Connect(ctx, resume)
	return struct {
		pluginapi.Conn
		pluginapi.LinkReporter
		pluginapi.DestinationFinder
	}{conn, conn.(pluginapi.LinkReporter), finder{}}, err
}

func TestAMissingSourceFailsStrictIfThePluginCanTell(t *testing.T) {
	transport := func(s driver.Session) pluginapi.Transport {
		return driver.Driver[struct{}]{
			Name: "test", Version: "1", Capabilities: hosttest.CountingQueue(),
			Dial: func(context.Context, driver.Endpoint[struct{}]) (driver.Session, error) { return s, nil },
		}.Transport()
	}
	for _, test := range []struct {
		transport  pluginapi.Transport
		name, want string
		fails      bool
	}{
		{transport(sourceFinder{}), "present", "ok source present@e exists or will be created", false},
		{transport(sourceFinder{}), "missing", "warn source Subscription: no such queue; create it", true},
		{transport(finder{}), "missing", "skip source missing@e was not checked: the transport cannot look for sources", false},
		{olderTransport{transport(sourceFinder{})}, "missing", "ok endpoint e connected to test; subscriptions were not checked", false},
	} {
		r := checkWith(t, test.transport, false, func(_ *host.Host, e *host.Endpoint) {
			host.Handle(e.Subscription(test.name), func(context.Context, *host.Message[[]byte]) error { return nil })
		}, servicetest.WithJournal(t))
		last := r.Checks[len(r.Checks)-1]
		fails := strings.Contains(fmt.Sprint(r.Err(true)), "topic or queue does not exist")
		if !strings.HasPrefix(last.Status+" "+last.Name+" "+last.Detail, test.want) || fails != test.fails || r.Err(false) != nil {
			t.Errorf("got %+v and %v with --strict, want %q", r.Checks, r.Err(true), test.want)
		}
	}
}

func TestSourceThatLacksItsDeadLetterQueueFailsUnlessItIsLossy(t *testing.T) {
	source := hosttest.CountingQueue()
	source.Reject = core.RejectDeadLetters
	transport := driver.Driver[struct{}]{
		Name: "test", Version: "1", Capabilities: source,
		Dial: func(context.Context, driver.Endpoint[struct{}]) (driver.Session, error) { return sourceFinder{}, nil },
	}.Transport()
	for want, rules := range map[string][]host.Rule{
		"there is no place for dead letters": nil,
		"it has no dead-letter queue":        {host.Lossy()},
	} {
		r := checkWith(t, transport, false, func(_ *host.Host, e *host.Endpoint) {
			host.Handle(e.Subscription("no-redrive"), func(context.Context, *host.Message[[]byte]) error { return nil }, rules...)
		})
		if got := r.Checks[len(r.Checks)-1].Detail; !strings.Contains(got, want) || (r.Err(false) == nil) != (rules != nil) {
			t.Errorf("got %q and %v, want %q", got, r.Err(false), want)
		}
	}
}
