// SPDX-License-Identifier: Apache-2.0

package conform_test

import (
	"context"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/plugin/conform"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/internal/testkit/memory/settings"
	"github.com/longshore-go/longshore/internal/testkit/memtest"
)

// The largest payload can fill a bounded queue, and a correct plugin then refuses the next message.
func TestNothingIsPublishedWhileTheLargestPayloadIsUnread(t *testing.T) {
	const maxBytes = 256
	b := memtest.Start(t)
	s := transportConfig{destination: settings.Destination{MaxBytes: maxBytes}, inject: true, collect: true}.subject(b)
	collect := s.Collect
	s.Collect = func(ctx context.Context, at conform.Place, ready func(), got func(core.Message)) error {
		hasSecondMessage := func(v memory.View) bool { return len(v.Published(at.Name)) > 1 }
		return collect(ctx, at, ready, func(m core.Message) {
			quiet, cancel := context.WithTimeout(ctx, s.Quiet)
			defer cancel()
			if len(m.Payload) == maxBytes && b.Wait(quiet, "a second message", hasSecondMessage) == nil {
				t.Error("the suite published a second message before the first was read")
			}
			got(m)
		})
	}
	passes(t, s, "publish/payload-max")
}
