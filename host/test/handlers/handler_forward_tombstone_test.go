// SPDX-License-Identifier: Apache-2.0

package handlers_test

import (
	"context"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
)

func TestOnlyAnEmptyReplacementOfATombstoneIsATombstone(t *testing.T) {
	tombstone := hosttest.Text("").With(core.NullHeader, "true")
	for _, tt := range []struct {
		name     string
		in       hosttest.Message
		payloads [][]byte
		want     []string // each payload, followed by the names of its headers
	}{
		{"nil", tombstone, [][]byte{nil}, []string{" null-value"}},
		{"value", tombstone, [][]byte{[]byte("a")}, []string{"a"}},
		{"value and empty", tombstone, [][]byte{[]byte("a"), {}}, []string{"a", " null-value"}},
		{"no payloads", tombstone, nil, nil},
		{"from Pulsar", tombstone.With("pulsar-null-value", "true"), [][]byte{[]byte("a")}, []string{"a"}},
		{"value with a stale header", hosttest.Text("a").With(core.NullHeader, "true"), [][]byte{nil}, []string{""}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			withJournal(t, func(r *rig.Local) {
				host.Handle(r.Declare(), func(_ context.Context, m *host.Message[[]byte]) error {
					m.ReplaceAll(tt.payloads...)
					return nil
				}, host.Forward(rig.Dest("in", "out")))
				r.HandleAll(tt.in)
				var got []string
				for _, m := range r.Broker.Published("out") {
					text := string(m.Payload)
					for _, h := range m.Headers {
						text += " " + h.Name
					}
					got = append(got, text)
				}
				if diff := cmp.Diff(got, tt.want); diff != "" {
					t.Errorf("forwarded (-got +want):\n%s", diff)
				}
			})
		})
	}
}
