// SPDX-License-Identifier: Apache-2.0

package publishing_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
)

// After a publish times out, the caller may reuse its buffers. An in-process transport that is still
// reading the message must see the original bytes.
func TestCallerMayReuseBuffersAfterAPublishTimesOut(t *testing.T) {
	pass := host.PublishMiddleware(func(next host.PublishNext) host.PublishNext {
		return func(ctx context.Context, o *host.Outgoing) (host.Receipt, error) { return next(ctx, o) }
	})
	for name, opts := range map[string][]host.PublisherOption{"plain": nil, "middleware": {pass}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q, s := rig.NewQueues(), rig.NewService(t, host.StayUp())
				read, release := make(chan string, 4), make(chan struct{})
				q.Published = func(m pluginapi.Outgoing) *pluginapi.Receipt {
					<-release
					read <- string(m.Message.Payload) + " " + string(m.Message.Headers[0].Value)
					return nil
				}
				e := rig.Attach(s.Host, "out", q)
				raw := host.To[[]byte](s.Host, e.To("raw"), opts...)
				whole := host.To[core.Message](s.Host, e.To("whole"), opts...)
				s.Serve(t)
				payload, value := []byte("payload"), []byte("value")
				ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
				defer cancel()
				if _, err := raw.Publish(ctx, payload, host.WithHeader("h", "value")); !failure(t, err).MaybeSent {
					t.Errorf("got %v, want an error with MaybeSent", err)
				}
				if _, err := whole.Publish(t.Context(), core.Message{Payload: payload, Headers: core.Headers{{Name: "h", Value: value}}},
					host.WithTimeout(20*time.Millisecond)); err == nil {
					t.Error("no error")
				}
				copy(payload, "PAYLOAD")
				copy(value, "VALUE")
				close(release)
				if got := waittest.Receive(t, read); got != "payload value" {
					t.Errorf("the transport read %q", got)
				}
				// A later publish must not overwrite the timed-out message either.
				if _, err := raw.Publish(t.Context(), []byte("another"), host.WithHeader("h", "one")); err != nil {
					t.Error(err)
				}
				for got := range read {
					if got == "another one" {
						break
					}
					if got != "payload value" {
						t.Errorf("the transport read %q", got)
					}
				}
			})
		})
	}
}
