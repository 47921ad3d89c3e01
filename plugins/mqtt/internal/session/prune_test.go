// SPDX-License-Identifier: Apache-2.0

package session

import (
	"fmt"
	"strings"
	"testing"

	"github.com/eclipse/paho.golang/packets"

	"github.com/longshore-go/longshore/plugins/internal/fault"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/packet"
)

func (d *fixture) unsuback(id uint16, code byte) {
	d.t.Helper()
	if err := d.acked(packets.UNSUBACK, &packet.Suback{ID: id, Codes: []byte{code}}); err != nil {
		d.t.Error(err)
	}
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

func TestPruneRepeatsUnansweredRequestsAfterAReconnect(t *testing.T) {
	d, w := newFixture(t), &wire{}
	d.declare(jobs(), &target{})
	d.up(w, true, fullFeatured)
	pruned := d.prune([]Filter{jobs(), group(), {Name: "old"}})
	expect(t, w.sent(t), "65280: unsubscribe $share/workers/jobs", "65281: unsubscribe old")
	d.unsuback(65280, 0)
	d.down()
	d.up(w, true, fullFeatured)
	expect(t, w.sent(t), "65282: unsubscribe old")
	if isClosed(pruned) {
		t.Error("prune ended before the last answer")
	}
	d.unsuback(65282, packet.CodeNotAuthorized)
	if !isClosed(pruned) || !strings.Contains(d.log.String(), "refused to unsubscribe") {
		t.Errorf("a refusal must end prune with a warning; got the log %s", &d.log)
	}
}

func TestPruneSkipsFiltersThatTheBrokerDoesNotSupport(t *testing.T) {
	d, w, limits := newFixture(t), &wire{}, fullFeatured
	limits.Shared = false
	d.up(w, true, limits)
	if !isClosed(d.prune([]Filter{group()})) {
		t.Error("prune still waits")
	}
	expect(t, w.sent(t))
}

func TestPruneWaitsForPacketIdentifiersAndEndsWithTheSession(t *testing.T) {
	const identifiers = lastID - firstID + 1
	d, w := newFixture(t), &wire{}
	d.up(w, true, fullFeatured)
	var filters []Filter
	for i := range identifiers + 1 {
		filters = append(filters, Filter{Name: fmt.Sprint(i)})
	}
	pruned := d.prune(filters)
	w.sent(t)
	d.unsuback(firstID, 0)
	expect(t, w.sent(t), fmt.Sprintf("%d: unsubscribe %d", firstID, identifiers))
	d.end(fault.Closed("subscribe"))
	if !isClosed(pruned) {
		t.Error("prune still waits")
	}
}
