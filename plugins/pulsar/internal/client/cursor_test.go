// SPDX-License-Identifier: Apache-2.0

package client

import (
	"testing"

	lib "github.com/apache/pulsar-client-go/pulsar"
)

func TestMarkDeletePositionIsTheLowestOfItsPartition(t *testing.T) {
	c := Client{events: &observer{}}
	got := c.MarkDeletePosition(func() lib.MessageID {
		for key := range c.events.cursorQueries.Range {
			q := key.(*cursorQuery)
			q.add(position{7, 9}, position{7, 2})
			q.add(position{7, 9}, position{5, 8})
			q.add(position{7, 9}, position{7, 1})
			q.add(position{3, 9}, position{3, 0}) // this response is for another partition and must be ignored
		}
		return lib.NewMessageID(7, 9, -1, 0)
	})
	if got == nil || got.LedgerID() != 5 || got.EntryID() != 8 {
		t.Errorf("got %v, want 5:8", got)
	}
}
