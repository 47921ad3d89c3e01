// SPDX-License-Identifier: Apache-2.0

package intake_test

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/intake"
)

func TestCumulativeAckStopsBeforeTheOldestUnfinishedMessage(t *testing.T) {
	// There are three entries. All messages are acked except one in the second entry, whose fate varies by case.
	for name, c := range map[string]struct {
		decide func(f *fixture, handle any)
		want   int64 // the number of entries that the cumulative ack covers
	}{
		"running":  {func(*fixture, any) {}, 1},
		"delayed":  {func(f *fixture, h any) { f.Hold([]any{h}) }, 1},
		"released": {func(f *fixture, h any) { f.Release([]any{h}) }, 1},
		"nacked":   {func(f *fixture, h any) { f.settle(core.VerdictRequeue, pluginapi.ResultDone, h) }, 1},
		"acked":    {func(f *fixture, h any) { f.ack(h) }, 3},
		"acked on its retry": {func(f *fixture, h any) {
			f.settle(core.VerdictRequeue, pluginapi.ResultDone, h)
			f.ack(f.expect("1:0")...)
		}, 3},
		"acked after a seek": {func(f *fixture, h any) {
			f.server.lane.Clear()
			f.ack(h)
		}, 1},
		"acked after a disconnect": {func(f *fixture, h any) {
			f.server.lose()
			f.settle(core.VerdictAck, pluginapi.ResultStale, h)
		}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			for size, messages := range map[int32]string{1: "0:0 1:0 2:0", 2: "0:0 1:0 1:1 2:0"} {
				synctest.Test(t, func(t *testing.T) {
					f, acked := newCumulativeFixture(t, 1, size, 1)
					handles := f.expect(messages)
					f.ack(handles[2:]...)
					f.ack(handles[0])
					synctest.Wait()
					c.decide(f, handles[1])
					synctest.Wait()
					if got := acked.Load(); got != c.want {
						t.Errorf("batch of %d: got %d acked entries, want %d", size, got, c.want)
					}
					if slices.Contains(f.server.entries[2].acked, true) {
						t.Errorf("batch of %d: the last entry was acked individually", size)
					}
				})
			}
		})
	}
}

// newCumulativeFixture sends entries of the given sizes. The returned counter holds the number of entries that
// the latest cumulative ack covers.
func newCumulativeFixture(t *testing.T, sizes ...int32) (*fixture, *atomic.Int64) {
	in := intake.New(intake.Config{Profile: ordered, KeepOrder: true, Cumulative: true})
	f := &fixture{in, t, newModelServer(nil, false, true), map[any]string{}}
	f.server.lane = f.NewLane(t.Context(), f.server)
	for _, size := range sizes {
		f.server.publish(size)
	}
	f.server.send(plenty.Messages)
	var acked atomic.Int64
	for i, messages := range f.server.transit {
		messages[0].AckThrough = func() error {
			acked.Store(int64(i + 1))
			return nil
		}
	}
	return f, &acked
}
