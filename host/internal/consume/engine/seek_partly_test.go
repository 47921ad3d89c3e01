// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"testing"
	"testing/synctest"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// A refused seek that sets Next may have succeeded for some partitions. Without Next, it changed nothing.
func TestRefusedSeekReportsPartialSuccess(t *testing.T) {
	for name, tt := range map[string]struct {
		next  uint64
		maybe bool
	}{"some": {1, true}, "none": {0, false}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var got seen
				b := newFixture(t, kindA, got.slow(ack), func(s *setup) { s.plugin = func(p *plugin) { p.onSeek = func(*plugin, *transportpb.Seek) {} } })
				done := make(chan bool, 1)
				go func() {
					maybe, err := b.consumer.Seek(t.Context(), &transportpb.Seek{Kind: beginning})
					if err == nil {
						t.Error("Seek succeeded, want an error")
					}
					done <- maybe
				}()
				synctest.Wait()
				b.p.answerSeek(&transportpb.Sought{Next: tt.next, Fault: convert.FromFault(&core.Fault{Code: core.FaultUnavailable, Message: "1 of 2"})})
				if maybe := <-done; maybe != tt.maybe {
					t.Errorf("got partial success %t, want %t", maybe, tt.maybe)
				}
			})
		})
	}
}
