// SPDX-License-Identifier: Apache-2.0

package wire_test

import (
	"bytes"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/memory/wire"
)

// full returns a frame with every field set.
func full() *wire.Frame {
	return &wire.Frame{
		Kind: wire.Deliver, Req: 1 << 40, Sub: 7, Num: -1, Num2: 2, Num3: -3, Flag: true, Flag2: true,
		Text: "text", Name: "name", Data: []byte{0, 1},
		Fault: &core.Fault{
			Code: core.FaultInvalid, Message: "wrong", Transient: true, RetryAfter: time.Second,
			Diagnostics: []core.Diagnostic{{Path: "a.b", Message: "is wrong", Fix: "mend it"}},
		},
		Profiles: []core.Capabilities{{
			Ack: core.AckCumulative, Requeue: core.RequeueDelayed, MaxDelay: time.Hour, MaxHold: time.Minute,
			Extend: true, Reject: core.RejectDeadLetters, Counts: core.CountNative, Address: "own",
			Unsettled: core.UnsettledOnTimeout, Durable: true, Order: core.OrderTotal, OrdersKeys: true,
		}, {}},
		Items: []wire.Item{{
			ID: 9, Kind: 3, Attempt: 2, Profile: 1, Flag: true, Retain: 2, Dedup: true, Name: "orders",
			Headers: core.Headers{{Name: "K", Value: []byte("v")}, {Name: "k", Value: nil}, {Name: "e", Value: []byte{}}},
			Payload: []byte("payload"), Scope: "p0", Identity: []byte{1}, Position: []byte{2}, Carry: []byte{3},
			Options: []byte("{}"), Text: "reason", Dur: time.Second, Time: 12345, Fault: &core.Fault{Message: "m"},
			Link: wire.Link{Chain: 4, Index: 1},
		}, {}, {Payload: []byte{}}},
	}
}

func TestFrameRoundTrip(t *testing.T) {
	for name, want := range map[string]*wire.Frame{"full": full(), "empty": {Kind: wire.Bye}, "bare parts": {Profiles: make([]core.Capabilities, 2), Items: make([]wire.Item, 3)}} {
		t.Run(name, func(t *testing.T) {
			conn := wire.NewConn(new(buffer))
			if err := conn.Write(want); err != nil {
				t.Fatal(err)
			}
			got, err := conn.Read()
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(want, got); diff != "" {
				t.Error(diff)
			}
		})
	}
}

type buffer struct{ bytes.Buffer }

func (*buffer) Close() error { return nil }
