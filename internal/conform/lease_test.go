// SPDX-License-Identifier: Apache-2.0

//go:build integration

package conform_test

import (
	"context"
	"regexp"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/conform"
	"github.com/longshore-go/longshore/internal/memory"
	"github.com/longshore-go/longshore/internal/memory/settings"
	"github.com/longshore-go/longshore/internal/testkit/memtest"
)

// The injector stands in for a starved machine: it stalls until the leases of the messages
// that a case already holds have expired.
func TestLeasesMayExpireInTheMiddleOfACase(t *testing.T) {
	cases := regexp.MustCompile(`^(credit/release|settle/(release|identity|beside)|unsettled/after-close)$`)
	for _, k := range kinds() {
		if k.name != "T" && k.name != "held-lease" {
			continue
		}
		t.Run(k.name, func(t *testing.T) {
			t.Parallel()
			b := memtest.Start(t)
			s := conform.Subject{Path: b.Path, Settings: b.Settings.WithSource(settings.Rest, k.source), Quiet: 200 * time.Millisecond}
			s.Inject = func(_ context.Context, at conform.Place, ms []core.Message) error {
				for i, m := range ms {
					if i == len(ms)-1 {
						time.Sleep(hold + hold/4)
					}
					b.Publish(at.Name, memory.Message{Headers: m.Headers, Payload: m.Payload})
				}
				return nil
			}
			r, err := conform.Run(t.Context(), s, conform.Options{Parallel: 5, Only: cases.MatchString})
			if err != nil {
				t.Fatal(err)
			}
			honest(t, r)
		})
	}
}
