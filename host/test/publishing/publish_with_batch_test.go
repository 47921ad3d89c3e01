// SPDX-License-Identifier: Apache-2.0

package publishing_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/internal/testkit/memory/settings"
)

func TestPublishWithIsDiscardedOnlyForTheFailedMessagesOfABatch(t *testing.T) {
	x := rig.NewExchange(t, settings.Settings{}.With("orders", settings.Queue()))
	out := host.To[[]byte](x.Host, x.Mem.To("out"))
	host.HandleBatch(x.Mem.Subscription("orders"), 3, time.Second, func(_ context.Context, ms []*host.Message[[]byte]) []error {
		errs := make([]error, len(ms))
		for i, m := range ms {
			if err := out.PublishWith(m, m.Value); err != nil {
				t.Error(err)
			}
			if string(m.Value) == "two" {
				errs[i] = host.Drop(errors.New("unwanted"))
			}
		}
		return errs
	}, host.Publishes(out))
	x.Publish("orders", memory.Text("one"), memory.Text("two"), memory.Text("three"))
	x.Serve(t)
	x.Settlements(t, "orders")
	if diff := cmp.Diff([]string{"one", "three"}, x.Texts("out")); diff != "" {
		t.Error(diff)
	}
	if a := x.Totals("orders"); a.Acked != 2 || a.Rejected != 1 {
		t.Errorf("broker totals: %v", a)
	}
}
