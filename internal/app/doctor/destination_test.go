// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"context"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/driver"
)

// finder is a session that can only look for destinations. Their names say what it finds.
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
	case "silent":
		<-ctx.Done()
		return ctx.Err()
	}
	return nil
}

func TestOnlyAMissingDestinationFailsStrict(t *testing.T) {
	for _, test := range []struct {
		name    string
		offline bool
		want    string // the check of the destination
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
			var r Report
			r.CheckService(t.Context(), Service{
				NewHost: func(options ...host.Option) (*host.Host, []host.Finding) {
					h := host.New(options...)
					host.To[[]byte](h, h.Endpoint("e", host.Plugin{InProcess: d.Transport()}, nil).To(test.name))
					return h, nil
				},
				Format: func(f host.Finding) string { return f.Option + ": " + f.Message + "; " + f.Fix },
				Log:    slog.New(slog.DiscardHandler), Offline: test.offline, Timeout: DefaultTimeout,
			})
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
