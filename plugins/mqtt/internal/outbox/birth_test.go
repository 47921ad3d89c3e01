// SPDX-License-Identifier: Apache-2.0

package outbox

import (
	"testing"
	"testing/synctest"

	"github.com/eclipse/paho.golang/packets"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/packet"
)

const (
	birthIndex = -1 // the message number under which a rig records the receipts of the birth message
	sentBirth  = "PUBLISH q1 #65535 status\n"
)

func newBirthRig(t *testing.T) *rig {
	p := &Post{Message: core.Message{Name: "status"}, Retain: true, I: birthIndex}
	r := newRig(t, Config{Birth: p, Window: 1})
	p.Done = r.done
	return r
}

func TestBirthGoesFirstAndWithinTheWindow(t *testing.T) {
	r := newBirthRig(t)
	r.add(1)
	for range 2 {
		r.up(Server{})
		r.wantSent(sentBirth)
		r.ack(packets.PUBACK, birthID, 0)
		r.wantSent("PUBLISH q1 #1 t/0\n")
	}
	r.want(birthIndex, 0)
}

func TestFailedBirthIsReported(t *testing.T) {
	for _, tt := range []struct {
		name   string
		server Server
		then   func(*rig)
		want   pluginapi.ReceiptStatus
	}{
		{"forbidden", Server{}, func(r *rig) { r.ack(packets.PUBACK, birthID, packet.CodeNotAuthorized) }, pluginapi.ReceiptRefused},
		{"retain unsupported", Server{NoRetain: true}, func(r *rig) { r.wantSent("") }, pluginapi.ReceiptRefused},
		{"disconnected", Server{}, (*rig).down, pluginapi.ReceiptUnknown},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := newBirthRig(t)
			r.up(tt.server)
			tt.then(r)
			r.want(birthIndex, tt.want)
		})
	}
}

func TestBirthThatEndsConnectionsCostsNoMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Config{Birth: &Post{Message: core.Message{Name: "status"}, Done: func(int, pluginapi.Receipt) {}}})
		good := r.add(1)
		for range isolateAfter + giveUpScore {
			r.up(Server{})
			r.endAs(EndRejected)
		}
		r.want(good, 0)
	})
}

func TestDisconnectAfterARefusedBirthCostsNoMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newBirthRig(t)
		good := r.add(1)
		for range isolateAfter + giveUpScore {
			r.up(Server{})
			r.ack(packets.PUBACK, birthID, packet.CodeNotAuthorized)
			r.disconnect(EndRejected, packet.CodeNotAuthorized)
		}
		r.want(good, 0)
	})
}
