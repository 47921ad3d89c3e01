// SPDX-License-Identifier: Apache-2.0

package intake_test

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/intake"
)

// expectEnd fails the test unless the receiver has no more deliveries and ends with the given error.
func (r *receiver) expectEnd(cause error) {
	r.t.Helper()
	if b, ok, err := r.Take(ampleRoom); ok || !errors.Is(err, cause) {
		r.t.Errorf("got %d deliveries and %v, want %v", len(b.Deliveries), err, cause)
	}
}

// After StopIntake, acks are still sent, and queued messages go back to the route.
func TestStopIntake(t *testing.T) {
	b := newFixture(t)
	rc := b.open("a", 1)
	b.up(intake.Session{})
	b.send(q1(1, "a", "1", "a"))
	d := rc.one()
	b.send(q1(2, "a", "2", "a"))
	rc.StopIntake()
	rc.StopIntake()
	rc.expectEnd(io.EOF)
	b.send(q1(3, "a", "3", "a"))
	rc.mustAck(d)
	want(t, "acks", b.takeAcks(), []string{"PUBACK 1"})
	rc.Close()
	rc.expectEnd(io.EOF)
	// The route remains, so its next receiver gets the undelivered messages.
	rc = b.open("a", 1)
	list := rc.all()
	want(t, "deliveries", texts(list), []string{"a 2", "a 3"})
	rc.mustAck(list...)
	want(t, "acks", b.takeAcks(), []string{"PUBACK 2", "PUBACK 3"})
}

func TestDrainDeliversOnlyWhatTheBrokerWouldNotRedeliver(t *testing.T) {
	b := newFixture(t)
	rc := b.open("a", 1)
	b.up(intake.Session{Persistent: true})
	b.send(q1(1, "a", "1", "a"))
	rc.one()
	b.send(q1(2, "a", "2", "a"), q1(3, "a", "3", "a"), q0("a", "0", "a"))
	rc.Drain()
	b.send(q1(4, "a", "4", "a"))
	list, _ := rc.receiveUntil(io.EOF)
	want(t, "deliveries", texts(list), []string{"a 0"})
	want(t, "acks", b.takeAcks(), none)
}

func TestDrainDoesNotWaitForAReconnect(t *testing.T) {
	b := newFixture(t)
	rc := b.open("a", 1)
	b.up(intake.Session{})
	b.send(q1(1, "a", "1", "a"))
	b.down()
	rc.Drain()
	list, _ := rc.receiveUntil(io.EOF)
	want(t, "deliveries", texts(list), []string{"a 1"})
	rc.mustAck(list...)
}

func TestStoppedReceiversQueueGoesToTheOthers(t *testing.T) {
	b := newFixture(t)
	x, y := b.open("a", 1), b.open("a", 1)
	b.up(intake.Session{})
	for id := range uint16(4) {
		b.send(q1(id+1, "a", fmt.Sprint(id), "a"))
	}
	x.StopIntake()
	b.send(q1(5, "a", "4", "a"))
	list := y.all()
	want(t, "deliveries", len(list), 5)
	y.mustAck(list...)
	want(t, "acks", len(b.takeAcks()), 5)
	x.Close()
}

// After its last receiver stops, a route keeps QoS 1 messages and drops and counts QoS 0 messages.
func TestQoS0AfterTheLastReceiverStops(t *testing.T) {
	b := newFixture(t)
	rc := b.open("a", 1)
	b.up(intake.Session{})
	b.send(q0("a", "0", "a"), q1(1, "a", "1", "a"))
	rc.StopIntake()
	b.send(q0("a", "0", "a"), q1(2, "a", "2", "a"))
	rc.Close()
	want(t, "unread", b.in.Counters().Unread, uint64(1))
	want(t, "deliveries", texts(b.open("a", 1).all()), []string{"a 1", "a 2"})
	want(t, "lines", len(b.log.Lines("their subscription is closed")), 1)
}

func TestStalledReceiverLosesItsTurn(t *testing.T) {
	b := newFixture(t, func(c *intake.Config) { c.ReceiveMaximum = 200 })
	x, y := b.open("a", 1), b.open("a", 1)
	b.up(intake.Session{})
	n := 0
	for id := range uint16(1000) {
		b.send(q1(id+1, "a", "x", "a"))
		list := y.all()
		y.mustAck(list...)
		n += len(list)
	}
	want(t, "handled by the other", n > 900, true)
	x.mustAck(x.all()...)
	want(t, "final state", b.in.State(), intake.State{})
}

// A delivery that is in flight when its receiver closes stays unacked, and is redelivered after a reconnect.
func TestCloseReleasesDeliveries(t *testing.T) {
	for _, qos := range []byte{1, 2} {
		t.Run(fmt.Sprint(qos), func(t *testing.T) {
			b := newFixture(t)
			rc, other := b.open("a", qos), b.open("a/#", qos)
			b.up(intake.Session{})
			s := serverPacket{topic: "a", payload: "x", qos: qos, id: 7, filters: []string{"a", "a/#"}}
			b.send(s)
			rc.one()
			other.mustAck(other.one())
			rc.StopIntake()
			rc.Close()
			want(t, "acks", b.takeAcks(), none)
			want(t, "slots", b.in.State().Flight, 1)
			rc = b.open("a", qos)
			want(t, "deliveries", len(rc.all()), 0)
			b.resumeSession()
			b.send(s.resent())
			rc.mustAck(rc.one())
			other.mustAck(other.one())
			want(t, "acks", len(b.takeAcks()), 1)
		})
	}
}

func TestRemove(t *testing.T) {
	b := newFixture(t)
	rt := b.route("a", 1)
	rc := &receiver{t: t, Receiver: rt.Open()}
	b.up(intake.Session{})
	b.send(q1(1, "a", "1", "a"), q0("a", "0", "a"))
	rc.StopIntake()
	rc.Close()
	b.send(q1(2, "a", "2", "a"))
	rt.Remove()
	rt.Remove()
	want(t, "acks", b.takeAcks(), []string{"PUBACK 1", "PUBACK 2"})
	b.send(q1(3, "a", "3", "a"))
	want(t, "acks", b.takeAcks(), []string{"PUBACK 3"})
	want(t, "left over", b.in.Counters().LeftOver, uint64(3))
	want(t, "unread", b.in.Counters().Unread, uint64(1))
	want(t, "final state", b.in.State(), intake.State{})
	again := b.open("a", 1)
	b.send(q1(4, "a", "4", "a"))
	want(t, "delivery", again.one().text, "a 4")
}

// After Fail, receivers deliver only the queued messages that the server will not resend. Then they return the fault.
func TestFail(t *testing.T) {
	fault := &core.Fault{Code: core.FaultDenied, Message: "no"}
	for _, kept := range []bool{true, false} {
		t.Run(fmt.Sprint("persistent ", kept), func(t *testing.T) {
			b := newFixture(t)
			rc := b.open("a", 2)
			b.up(intake.Session{Persistent: kept})
			b.send(q1(1, "a", "1", "a"), q2(2, "a", "2", "a"))
			held := rc.all()
			b.send(q1(3, "a", "3", "a"), q2(4, "a", "4", "a"), q0("a", "0", "a"))
			b.down()
			b.in.Fail(fault)
			b.in.Fail(&core.Fault{Message: "another"})
			list, voids := rc.receive(pluginapi.Room{})
			if len(voids) != 1 || len(list) > 0 {
				t.Errorf("without room got %v and %v", texts(list), voids)
			}
			if _, ok, err := rc.Take(pluginapi.Room{}); ok || err != nil {
				t.Errorf("Take without room: got %v, but messages are still queued", err)
			}
			list, _ = rc.receiveUntil(fault)
			want(t, "voids", len(voids), 1)
			want(t, "handles", len(voids[0].Handles), 2)
			want(t, "returns", voids[0].Returns, kept)
			if kept {
				want(t, "deliveries", texts(list), []string{"a 0"})
			} else {
				want(t, "deliveries", texts(list), []string{"a 3", "a 4", "a 0"})
			}
			want(t, "late ack", rc.ack(held[0])[0] == pluginapi.ResultDone, !kept)
			late := b.open("b", 1)
			late.expectEnd(fault)
		})
	}
}

// receiveUntil collects deliveries and voids until the receiver ends with the given error.
func (r *receiver) receiveUntil(cause error) (list []delivery, voids []pluginapi.Void) {
	r.t.Helper()
	for {
		b, ok, err := r.Take(ampleRoom)
		if errors.Is(err, cause) {
			return list, voids
		}
		if err != nil || !ok {
			r.t.Fatalf("receive: %v and %v", ok, err)
		}
		for i := range b.Deliveries {
			list = append(list, r.take(&b.Deliveries[i]))
		}
		voids = append(voids, b.Voids...)
	}
}

func TestFailedRouteDoesNotAffectOthers(t *testing.T) {
	fault := &core.Fault{Code: core.FaultDenied, Message: "no"}
	b := newFixture(t)
	rt := b.route("a", 1)
	x, y := &receiver{t: t, Receiver: rt.Open()}, b.open("b", 1)
	b.up(intake.Session{})
	b.send(q1(1, "a", "1", "a"), q1(2, "b", "2", "b"))
	rt.Fail(fault)
	list, _ := x.receiveUntil(fault)
	x.mustAck(list...)
	y.mustAck(y.one())
	want(t, "acks", b.takeAcks(), []string{"PUBACK 1", "PUBACK 2"})
	x.StopIntake()
	x.Close()
	x = &receiver{t: t, Receiver: rt.Open()}
	x.expectEnd(fault)
}

func TestFailWakesUpReceive(t *testing.T) {
	fault := &core.Fault{Code: core.FaultDenied, Message: "no"}
	for name, fail := range map[string]func(*fixture, *intake.Route){
		"of the route": func(_ *fixture, rt *intake.Route) { rt.Fail(fault) },
		"of all":       func(b *fixture, _ *intake.Route) { b.in.Fail(fault) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newFixture(t)
				rt := b.route("a", 1)
				rc := rt.Open()
				b.up(intake.Session{})
				ended := make(chan error, 1)
				go func() {
					_, err := rc.Receive(t.Context(), ampleRoom)
					ended <- err
				}()
				synctest.Wait()
				fail(b, rt)
				synctest.Wait()
				select {
				case err := <-ended:
					if !errors.Is(err, fault) {
						t.Errorf("receive: %v", err)
					}
				default:
					t.Error("Receive is still blocked")
				}
			})
		})
	}
}

func TestCloseLogsLostMessages(t *testing.T) {
	for kept, lost := range map[bool]string{true: "unread=2", false: "unread=3"} {
		t.Run(fmt.Sprint("persistent ", kept), func(t *testing.T) { checkCloseLog(t, kept, lost) })
	}
}

func checkCloseLog(t *testing.T, kept bool, lost string) {
	b := newFixture(t)
	rc, rt := b.open("a", 1), b.route("b", 0)
	b.up(intake.Session{Persistent: kept})
	b.send(q0("a", "1", "a"), q1(1, "a", "2", "a"), q0("b", "3", "b"))
	b.down()
	b.in.Close()
	b.in.Close()
	rc.expectEnd(io.EOF)
	rc.StopIntake()
	rc.Close()
	(&receiver{t: t, Receiver: rt.Open()}).expectEnd(io.EOF)
	lines := b.log.Lines("messages were lost")
	if len(lines) != 1 || !strings.Contains(lines[0], lost) {
		t.Errorf("lines %q", lines)
	}
	want(t, "waiting", b.in.State().Volatile, 0)
}
