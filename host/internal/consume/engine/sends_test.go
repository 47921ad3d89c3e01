// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/host/internal/pluginio/publish"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// sending returns a handler that forwards each message and acks it. A failed publish causes a retry.
func sending(failures *[]error) func(*settlement.Delivery) settlement.HandlerResult {
	return func(d *settlement.Delivery) settlement.HandlerResult {
		return settlement.HandlerResult{
			Outcome: core.Outcome{Kind: core.OutcomeAck},
			Publishes: []settlement.Publish{{
				To:      core.Destination{Endpoint: "in", Name: "next"},
				Message: core.Message{Payload: d.Message.Payload},
			}},
			Failed: func(d *settlement.Delivery, err error) settlement.HandlerResult {
				*failures = append(*failures, fmt.Errorf("%s: %w", d.Message.Payload, err))
				return settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeRetry, Cause: core.CauseError}, Err: err}
			},
		}
	}
}

func TestReceiptOfAHandlersPublishDecidesTheOutcome(t *testing.T) {
	gone := frame.Receipt{Status: frame.ReceiptRefused, Fault: &core.Fault{Code: core.FaultDenied, Message: "no rights"}}
	tests := map[string]struct {
		caps    core.Capabilities
		receipt frame.Receipt
		want    string
		failed  bool
	}{
		"confirmed":        {kindA, frame.Receipt{Status: frame.ReceiptConfirmed}, "ACK", false},
		"refused":          {kindA, gone, "WARN(L-ERR); PUBLISH(own,1)=REFUSED; WARN(L-COPY); HOLD(1s); REQUEUE", true},
		"unknown":          {kindA, frame.Receipt{Status: frame.ReceiptUnknown}, "WARN(L-ERR); PUBLISH(own,1); ACK", true},
		"unknown, no acks": {kindU, frame.Receipt{Status: frame.ReceiptUnknown}, "WARN-ONCE(L-UNS); RELEASE", false},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var failures []error
				b := newFixture(t, tt.caps, sending(&failures), func(s *setup) {
					s.o.Policy.MaxAttempts = 3
					s.plugin = func(p *plugin) {
						p.receipt = func(o *frame.Outgoing, _ int) (frame.Receipt, bool) {
							if o.Message.Name == "own" && tt.receipt.Status == frame.ReceiptUnknown {
								return frame.Receipt{Status: frame.ReceiptConfirmed}, true
							}
							return tt.receipt, true
						}
					}
				}, observe)
				b.p.deliver(message("x"))
				time.Sleep(2 * time.Second)
				synctest.Wait()
				if diff := cmp.Diff([]string{tt.want}, b.texts()); diff != "" {
					t.Error(diff)
				}
				if tt.failed != (len(failures) == 1) {
					t.Errorf("failures %v", failures)
				}
				unsure := tt.receipt.Status == frame.ReceiptUnknown && tt.caps.Ack == core.AckNone
				if lines := b.logs.lines("L-COPY"); unsure && (len(lines) != 1 || lines[0]["destination"] != "next@in") {
					t.Errorf("lines %v", b.logs.lines(""))
				}
				var e *settlement.PublishError
				if tt.failed && (!errors.As(failures[0], &e) || e.MaybeSent != (tt.receipt.Status == frame.ReceiptUnknown)) {
					t.Errorf("failure %v", failures[0])
				}
			})
		})
	}
}

func TestSendInOrderAndPipelined(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var failures []error
		b := newFixture(t, kindA, sending(&failures), func(s *setup) {
			s.plugin = func(p *plugin) { p.receipt = noReceipt }
		})
		var want, got []string
		for i := range 300 {
			want = append(want, fmt.Sprint(i))
			b.p.deliver(message(want[i]))
			if i%50 == 0 {
				synctest.Wait()
			}
		}
		synctest.Wait()
		for _, o := range b.p.outgoing() {
			got = append(got, string(o.Payload))
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Error(diff)
		}
		if len(b.p.kinds()) != 0 {
			t.Error("acked before the receipts")
		}
		for id := range uint64(300) {
			b.p.receipts <- frame.Receipt{ID: id + 1, Status: frame.ReceiptConfirmed}
		}
		synctest.Wait()
		if n := b.p.unsettled(); n != 0 || len(b.p.kinds()) != 300 {
			t.Errorf("%d unsettled, %d verdicts", n, len(b.p.kinds()))
		}
	})
}

// The source cannot redeliver, so shutdown waits for the destination until the publish timeout.
func TestSendFromASourceWithoutAcksWaitsAtShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var failures []error
		b := newFixture(t, kindU, sending(&failures))
		b.box.Detach(nil)
		b.p.deliver(message("x"))
		time.Sleep(10*publish.DefaultTimeout + time.Second)
		b.consumer.StopIntake()
		synctest.Wait()
		if c := b.consumer.Counters(); c.InWork != 1 {
			t.Errorf("got %+v, want it to wait", c)
		}
		time.Sleep(publish.DefaultTimeout)
		synctest.Wait()
		if len(failures) != 1 {
			t.Errorf("failures %v, want one", failures)
		}
	})
}

func TestSendStopsWaitingWhenTheBrokerTakesItsMessageBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var failures []error
		b := newFixture(t, kindA, sending(&failures))
		b.box.Detach(nil)
		b.p.deliver(message("x"))
		synctest.Wait()
		b.p.void(&transportpb.Void{All: true, Returns: true})
		synctest.Wait()
		if c := b.consumer.Counters(); c.Stale != 1 || b.box.Missing() != 0 {
			t.Errorf("got %+v and %d waiting publishes, want a stale delivery and none", c, b.box.Missing())
		}
	})
}

// A fan-out socket without peers reports that it is disconnected, but still confirms publishes.
func TestSendReachesADisconnectedPluginThatTakesIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var failures []error
		b := newFixture(t, kindA, sending(&failures))
		b.box.SetConnected(false)
		b.p.deliver(message("1"), message("2"), message("3"))
		synctest.Wait()
		if c := b.consumer.Counters(); c.Acked != 3 {
			t.Errorf("got %+v, want 3 acks", c)
		}
	})
}

func TestSendWithoutAReceiptFailsAtThePublishTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var failures []error
		b := newFixture(t, kindC, sending(&failures), func(s *setup) {
			s.plugin = func(p *plugin) { p.receipt = noReceipt }
		}, observe)
		m := message("x")
		m.Attempt = 1
		b.p.deliver(m)
		time.Sleep(publish.DefaultTimeout + time.Second)
		synctest.Wait()
		if diff := cmp.Diff([]string{"WARN(L-ERR); REQUEUE"}, b.texts()); diff != "" {
			t.Error(diff)
		}
	})
}

func TestPublishErrorNamesItsDestinationOnce(t *testing.T) {
	for result, want := range map[string]string{
		`publish to "next": no connected peer`: "publish to next@in: not sent: no connected peer",
		"publish to next: ZeroMQ cannot":       "publish to next@in: not sent: ZeroMQ cannot",
		`publish to "other": no such queue`:    `publish to next@in: not sent: publish to "other": no such queue`,
		"no rights":                            "publish to next@in: not sent: no rights",
	} {
		err := &settlement.PublishError{To: core.Destination{Endpoint: "in", Name: "next"}, Fault: &core.Fault{Message: result}}
		if err.Error() != want {
			t.Errorf("got %q, want %q", err.Error(), want)
		}
	}
}
