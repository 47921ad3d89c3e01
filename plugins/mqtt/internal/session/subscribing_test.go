// SPDX-License-Identifier: Apache-2.0

package session

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/eclipse/paho.golang/packets"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/packet"
)

// Each filter gets its own SUBSCRIBE and identifier. A second subscriber to a granted filter sends nothing.
func TestSubscribeSendsOnePacketPerFilter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, w := newFixture(t), &wire{}
		a, b := d.declare(jobs(), &target{}), d.declare(group(), &target{})
		first, second := d.begin(a), d.begin(a) // both subscribe calls wait for a connection
		d.up(w, true, fullFeatured)
		other := d.begin(b)
		expect(t, w.sent(t), "65280: "+askJobs, "65281: "+askGroup)
		d.reply(65280, 1)
		d.reply(65281, 2)
		for _, got := range []chan *core.Fault{first, second, other, d.begin(a)} {
			if f := <-got; f != nil {
				t.Error(f)
			}
		}
		expect(t, w.sent(t))
	})
}

func TestResubscribesOnlyIfSessionIsLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, w := newFixture(t), &wire{}
		a, b := d.declare(jobs(), &target{}), d.declare(group(), &target{})
		d.up(w, false, fullFeatured)
		expect(t, w.sent(t)) // declaring a filter does not send a SUBSCRIBE
		got := d.begin(a)
		d.reply(65280, 1)
		<-got
		w.sent(t)
		d.down()
		d.up(w, true, fullFeatured)
		expect(t, w.sent(t))
		waits := d.begin(b)
		expect(t, w.sent(t), "65281: "+askGroup)
		d.down() // disconnect before the SUBACK arrives
		d.up(w, true, fullFeatured)
		expect(t, w.sent(t), "65282: "+askGroup)
		if err := d.acked(packets.SUBACK, &packet.Suback{ID: 65281, Codes: []byte{2}}); err == nil {
			t.Error("accepted a SUBACK for a SUBSCRIBE of an earlier connection")
		}
		d.reply(65282, 2)
		if f := <-waits; f != nil {
			t.Error(f)
		}
		d.down()
		d.up(w, false, fullFeatured)
		expect(t, w.sent(t), "65283: "+askJobs, "65284: "+askGroup)
		if f := <-d.begin(a); f != nil { // the filter was granted before, so subscribe does not wait for the new SUBACK
			t.Error(f)
		}
	})
}

func TestSubackOfACanceledSubscribeDoesNotGrantTheNext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, w := newFixture(t), &wire{}
		d.up(w, false, fullFeatured)
		a := d.declare(jobs(), &target{})
		first := d.begin(a)
		d.reply(65280, 1)
		<-first
		d.unsubscribe(a, nil)
		second := d.begin(a)
		d.unsubscribe(a, nil)
		<-second
		third, beside := d.begin(a), d.begin(a)
		expect(t, w.sent(t), "65280: "+askJobs, "65281: unsubscribe jobs", "65282: "+askJobs, "65283: unsubscribe jobs", "65284: "+askJobs)
		d.reply(65282, 1)
		select {
		case f := <-third:
			t.Errorf("subscribe returned before its SUBACK: %v", f)
		case f := <-beside:
			t.Errorf("subscribe returned before its SUBACK: %v", f)
		default:
		}
		d.reply(65284, packet.CodeNotAuthorized)
		for _, got := range []chan *core.Fault{third, beside} {
			if f := <-got; f == nil || f.Code != core.FaultDenied {
				t.Errorf("got %v", f)
			}
		}
	})
}

// unsubscribe works before the SUBSCRIBE is sent, while it awaits its SUBACK, and after the grant.
func TestUnsubscribe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, w := newFixture(t), &wire{}
		a := d.declare(jobs(), &target{})
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if f := d.subscribe(ctx, a); f == nil || f.Code != core.FaultTimeout || !f.Transient {
			t.Errorf("without a connection: %v", f)
		}
		d.unsubscribe(a, nil) // before the SUBSCRIBE is sent
		d.up(w, false, fullFeatured)
		expect(t, w.sent(t))
		got := d.begin(a)
		d.unsubscribe(a, nil) // after the SUBSCRIBE is sent, but before its SUBACK
		if f := <-got; f == nil {
			t.Error("subscribe succeeded after unsubscribe")
		}
		expect(t, w.sent(t), "65280: "+askJobs, "65281: unsubscribe jobs")
		d.reply(65280, 1) // the late SUBACK of the canceled SUBSCRIBE
		if err := d.acked(packets.UNSUBACK, &packet.Suback{ID: 65281, Codes: []byte{0}}); err != nil {
			t.Error(err)
		}
		got = d.begin(a)
		expect(t, w.sent(t), "65282: "+askJobs)
		d.reply(65282, 1)
		if f := <-got; f != nil {
			t.Error(f)
		}
		d.unsubscribe(a, nil)
		d.unsubscribe(a, nil)
		expect(t, w.sent(t), "65283: unsubscribe jobs")
		d.down()
		d.up(w, false, fullFeatured)
		expect(t, w.sent(t))
	})
}

func TestUnexpectedSubackIsAProtocolError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, w := newFixture(t), &wire{}
		d.up(w, false, fullFeatured)
		a := d.declare(jobs(), &target{})
		got := d.begin(a)
		for _, s := range []struct {
			typ byte
			a   packet.Suback
		}{
			{packets.SUBACK, packet.Suback{ID: 1, Codes: []byte{0}}},
			{packets.SUBACK, packet.Suback{ID: a.id, Codes: []byte{0, 0}}},
			{packets.SUBACK, packet.Suback{ID: a.id}},
			{packets.UNSUBACK, packet.Suback{ID: a.id, Codes: []byte{0}}},
		} {
			if _, ok := errors.AsType[*packet.ProtocolError](d.acked(s.typ, &s.a)); !ok {
				t.Errorf("%s %+v was accepted", packet.Name(s.typ), s.a)
			}
		}
		d.reply(a.id, 1)
		if f := <-got; f != nil {
			t.Error(f)
		}
	})
}

func TestEndFailsPendingAndLaterSubscribes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newFixture(t)
		a := d.declare(jobs(), &target{})
		got := d.begin(a)
		why := &core.Fault{Code: core.FaultDenied, Message: "banned"}
		d.end(why)
		for _, f := range []*core.Fault{<-got, d.subscribe(t.Context(), a)} {
			if f != why {
				t.Error(f)
			}
		}
	})
}

// With more filters than packet identifiers, further SUBSCRIBEs are sent as SUBACKs free the identifiers.
func TestManyFilters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, w := newFixture(t), &wire{}
		const n = 600
		var answers []chan *core.Fault
		for i := range n {
			answers = append(answers, d.begin(d.declare(Filter{Name: fmt.Sprint("t", i), QoS: 1}, &target{})))
		}
		d.up(w, false, fullFeatured)
		asked := 0
		for asked < n {
			sent := w.sent(t)
			if len(sent) == 0 || asked == 0 && len(sent) != lastID-firstID+1 {
				t.Fatalf("%d asked, %d more", asked, len(sent))
			}
			asked += len(sent)
			for _, s := range sent {
				var id uint16
				if _, err := fmt.Sscanf(s, "%d:", &id); err != nil || id < firstID {
					t.Fatal(s, err)
				}
				d.reply(id, 1)
			}
		}
		for _, a := range answers {
			if f := <-a; f != nil {
				t.Fatal(f)
			}
		}
	})
}
