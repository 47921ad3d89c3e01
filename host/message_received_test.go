// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
)

func TestKeptMessagesDoNotChange(t *testing.T) {
	var kept [][]*Message[[]byte]
	single := plain(func(_ context.Context, m *Message[[]byte]) error {
		kept = append(kept, []*Message[[]byte]{m})
		return nil
	})
	*single.rules, _ = resolveRules(nil, nil)
	batch := &batcher[[]byte]{handler: func(_ context.Context, ms []*Message[[]byte]) []error {
		kept = append(kept, ms)
		return nil
	}}
	batch.outcomeMapper = single.outcomeMapper

	// The engine reuses these buffers for every delivery, and so does this test.
	frame, headers, d := make([]byte, 1), make(core.Headers, 1), new(settlement.Delivery)
	var ids []string
	for i := range 6 {
		frame[0], headers[0] = '1'+byte(i), core.Header{Name: "h", Value: frame}
		*d = settlement.Delivery{
			Message:  core.Message{Name: string(frame), Payload: frame, Headers: headers},
			Position: frame, Number: uint64(i + 1), Snoozes: i + 1, Published: time.Unix(int64(i+1), 0), Last: true,
		}
		ids = append(ids, d.Message.ID())
		if i%2 == 0 {
			single.handle(t.Context(), d)
		} else {
			batch.decodeOne(t.Context(), d)
			batch.handleAll(t.Context(), []*settlement.Delivery{d}, make([]settlement.HandlerResult, 1))
		}
		frame[0], headers[0], *d = 0, core.Header{}, settlement.Delivery{}
	}
	for i, id := range ids {
		m := kept[i][0]
		got := fmt.Sprintf("%s%s%s%s%s%d%d%d %t %s", m.Value, m.Payload(), m.Name(), m.Header("h"), m.Position(),
			m.Attempt(), m.Snoozes(), m.Published().Unix(), m.Last(), m.ID())
		if want := fmt.Sprint(11111111*(i+1), " true ", id); got != want {
			t.Errorf("message %d reads %q, want %q", i, got, want)
		}
	}
}
