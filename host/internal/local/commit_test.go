// SPDX-License-Identifier: Apache-2.0

package local

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/internal/stream"
	"github.com/longshore-go/longshore/host/localretry"
)

// fullDisk is a store on which only removals succeed.
type fullDisk struct {
	localretry.Store
	removed []string
}

func (d *fullDisk) WriteLocal(_ context.Context, b localretry.Batch) error {
	if len(b.DeadLetters) > 0 {
		return errors.New("the disk is full")
	}
	d.removed = append(d.removed, b.Remove...)
	return nil
}

// After a crash, the entry that the dead letter should have replaced would be its key's last.
func TestRemovalDoesNotOvertakeAFailedDeadLetterOfItsKey(t *testing.T) {
	store := new(fullDisk)
	f := NewFeeder(store, nil, slog.New(slog.DiscardHandler))
	q := f.Queue(core.Destination{Endpoint: "bus", Name: "orders"}, true, false)
	lines := map[string]*stream.Line{"a": {Key: "a"}, "b": {Key: "b"}}
	for _, id := range []string{"a1", "a2", "a3", "b1"} {
		l := &stream.Local{Line: lines[id[:1]]}
		l.Verdict.Kind = core.VerdictAck
		if id == "a2" {
			l.Letter = new(dlq.Letter)
		}
		q.claimed[id] = struct{}{}
		q.settle(&localretry.Entry{ID: id, OrderKey: id[:1]}, l)
	}
	if err := f.writer.Commit(t.Context()); err == nil {
		t.Fatal("the commit succeeded")
	}
	if want := []string{"a1", "b1"}; !slices.Equal(store.removed, want) {
		t.Errorf("got the removals %q, want %q", store.removed, want)
	}
}
