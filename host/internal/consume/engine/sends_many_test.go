// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"errors"
	"fmt"
	"strings"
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

// sendsAll returns a handler that publishes to each destination and acks.
func sendsAll(failed func(error), to ...string) func(*settlement.Delivery) settlement.HandlerResult {
	return func(d *settlement.Delivery) settlement.HandlerResult {
		result := settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeAck}}
		for _, name := range to {
			p := settlement.Publish{
				To:      core.Destination{Endpoint: "in", Name: name},
				Message: core.Message{Payload: d.Message.Payload},
				Purpose: uint8(transportpb.Purpose_PURPOSE_APPLICATION),
			}
			if before, endpoint, ok := strings.Cut(name, "@"); ok {
				p.To.Name, p.To.Endpoint = before, endpoint
			}
			result.Publishes = append(result.Publishes, p)
		}
		result.Failed = func(_ *settlement.Delivery, err error) settlement.HandlerResult {
			failed(err)
			return settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeRetry, Cause: core.CauseError}, Err: err}
		}
		return result
	}
}

// names returns the destinations of the handlers' publishes, without retry copies.
func (p *plugin) names() []string {
	var out []string
	for _, o := range p.outgoing() {
		if o.purpose == transportpb.Purpose_PURPOSE_APPLICATION || o.purpose == transportpb.Purpose_PURPOSE_REPLY {
			out = append(out, o.Name)
		}
	}
	return out
}

// A message is acked once all its handler's publishes are confirmed. Otherwise the first failed publish
// supplies the error, and the others are not undone.
func TestAckWaitsForAllOfAHandlersPublishes(t *testing.T) {
	gone := frame.Receipt{Status: frame.ReceiptRefused, Fault: &core.Fault{Code: core.FaultDenied, Message: "no rights"}}
	confirmed := frame.Receipt{Status: frame.ReceiptConfirmed}
	tests := map[string]struct {
		caps     core.Capabilities
		receipts map[string]frame.Receipt
		want     string
		failed   string // the destination in the error
		maybe    bool
	}{
		"all confirmed":    {kindA, nil, "ACK", "", false},
		"the second fails": {kindA, map[string]frame.Receipt{"b": gone}, "WARN(L-ERR); PUBLISH(own,1); ACK", "b@in", false},
		"two fail": {
			kindA, map[string]frame.Receipt{"b": {Status: frame.ReceiptUnknown}, "c": gone},
			"WARN(L-ERR); PUBLISH(own,1); ACK", "b@in", true,
		},
		"unknown, no acks":             {kindU, map[string]frame.Receipt{"b": {Status: frame.ReceiptUnknown}}, "WARN-ONCE(L-UNS); RELEASE", "", false},
		"unknown and refused, no acks": {kindU, map[string]frame.Receipt{"a": {Status: frame.ReceiptUnknown}, "c": gone}, "WARN(L-ERR); PUBLISH(own,1); RELEASE", "c@in", false},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var failures []error
				b := newFixture(t, tt.caps, sendsAll(func(err error) { failures = append(failures, err) }, "a", "b", "c"), func(s *setup) {
					s.o.Policy.MaxAttempts = 3
					s.plugin = func(p *plugin) {
						p.receipt = func(o *frame.Outgoing, _ int) (frame.Receipt, bool) {
							if r, ok := tt.receipts[o.Message.Name]; ok {
								return r, true
							}
							return confirmed, true
						}
					}
				}, observe)
				b.p.deliver(message("x"))
				synctest.Wait()
				if diff := cmp.Diff([]string{tt.want}, b.texts()); diff != "" {
					t.Error(diff)
				}
				if diff := cmp.Diff([]string{"a", "b", "c"}, b.p.names()); diff != "" {
					t.Error(diff)
				}
				if tt.failed == "" {
					if len(failures) != 0 {
						t.Errorf("failures %v", failures)
					}
					return
				}
				var e *settlement.PublishError
				if len(failures) != 1 || !errors.As(failures[0], &e) {
					t.Fatalf("failures %v", failures)
				}
				if e.To.String() != tt.failed || e.MaybeSent != tt.maybe || e.Purpose != uint8(transportpb.Purpose_PURPOSE_APPLICATION) {
					t.Errorf("failure %+v", e)
				}
			})
		})
	}
}

func TestNoPublishIsSentIfOneCannotBe(t *testing.T) {
	huge := strings.Repeat("x", 100)
	tests := map[string]struct {
		to     []string
		failed string
		code   core.FaultCode
	}{
		"not attached": {[]string{"a", "b@nowhere", "c"}, "b@nowhere", core.FaultNotFound},
		"lost":         {[]string{"a", "b", "c@down"}, "c@down", core.FaultUnavailable},
		"no UTF-8":     {[]string{"a", "b\xff", "c"}, "b\xff@in", core.FaultInvalid},
		"the first":    {[]string{"a@down", "b@nowhere"}, "a@down", core.FaultUnavailable},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var failures []error
				b := newFixture(t, kindA, sendsAll(func(err error) { failures = append(failures, err) }, tt.to...), func(s *setup) {
					s.o.Policy.MaxAttempts = 3
				}, observe)
				down := publish.New(publish.Options{Endpoint: "down"})
				defer down.Close()
				down.Lose(false)
				b.boxes["down"] = down
				synctest.Wait()
				b.p.deliver(message(huge))
				synctest.Wait()
				if names := b.p.names(); len(names) != 0 {
					t.Errorf("published to %q, want nothing", names)
				}
				if diff := cmp.Diff([]string{"WARN(L-ERR); PUBLISH(own,1); ACK"}, b.texts()); diff != "" {
					t.Error(diff)
				}
				var e *settlement.PublishError
				if len(failures) != 1 || !errors.As(failures[0], &e) || e.Fault == nil {
					t.Fatalf("failures %v", failures)
				}
				if e.To.String() != tt.failed || e.Fault.Code != tt.code || e.MaybeSent {
					t.Errorf("failure %+v: %v", e, e.Fault)
				}
			})
		})
	}
}

// All publishes of one message are sent before those of the next.
func TestSendManyInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newFixture(t, kindA, sendsAll(func(err error) { t.Error(err) }, "a", "b"), func(s *setup) {
			s.plugin = func(p *plugin) { p.receipt = noReceipt }
		})
		var want, got []string
		for i := range 100 {
			b.p.deliver(message(fmt.Sprint(i)))
			want = append(want, fmt.Sprint("a", i), fmt.Sprint("b", i))
		}
		synctest.Wait()
		for _, o := range b.p.outgoing() {
			got = append(got, o.Name+string(o.Payload))
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Error(diff)
		}
		for id := range uint64(200) { // confirm in reverse order
			if id == 199 && len(b.p.kinds()) != 99 {
				t.Errorf("%d verdicts before the last receipt", len(b.p.kinds()))
			}
			b.p.receipts <- frame.Receipt{ID: 200 - id, Status: frame.ReceiptConfirmed}
			synctest.Wait()
		}
		if n := b.p.unsettled(); n != 0 || len(b.p.kinds()) != 100 {
			t.Errorf("%d unsettled, %d verdicts", n, len(b.p.kinds()))
		}
	})
}

// A publish without a receipt fails at the publish timeout. Its late receipt is ignored.
func TestSendManyWithoutAReceipt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var failures []error
		b := newFixture(t, kindA, sendsAll(func(err error) { failures = append(failures, err) }, "a", "b", "c"), func(s *setup) {
			s.o.Policy.MaxAttempts = 3
			s.plugin = func(p *plugin) {
				p.receipt = func(o *frame.Outgoing, _ int) (frame.Receipt, bool) {
					return frame.Receipt{Status: frame.ReceiptConfirmed}, o.Message.Name != "b"
				}
			}
		}, observe)
		b.p.deliver(message("x"))
		time.Sleep(publish.DefaultTimeout + time.Second)
		synctest.Wait()
		b.p.receipts <- frame.Receipt{ID: 2, Status: frame.ReceiptConfirmed}
		synctest.Wait()
		var e *settlement.PublishError
		if len(failures) != 1 || !errors.As(failures[0], &e) || e.To.Name != "b" || !e.MaybeSent {
			t.Errorf("failures %v", failures)
		}
		if diff := cmp.Diff([]string{"WARN(L-ERR); PUBLISH(own,1); ACK"}, b.texts()); diff != "" {
			t.Error(diff)
		}
	})
}

// A reply includes the data that the plugin attached to the request (Carry). If the reply fails and there is no
// Failed callback, the host logs L-REPLY and retries the request.
func TestFailedReplyIsLoggedAndRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newFixture(t, kindA, func(*settlement.Delivery) settlement.HandlerResult {
			return settlement.HandlerResult{
				Outcome: core.Outcome{Kind: core.OutcomeAck},
				Publishes: []settlement.Publish{{
					To: core.Destination{Endpoint: "in", Name: "answers"}, Purpose: uint8(transportpb.Purpose_PURPOSE_REPLY),
					Type: "Priced", WithCarry: true, DedupID: "one", DeliverAfter: time.Second,
				}},
			}
		}, func(s *setup) {
			s.o.Policy.MaxAttempts = 2
			s.plugin = func(p *plugin) {
				p.receipt = func(o *frame.Outgoing, _ int) (frame.Receipt, bool) {
					if o.Message.Name == "answers" {
						return frame.Receipt{Status: frame.ReceiptRefused, Fault: &core.Fault{Code: core.FaultDenied, Message: "no rights"}}, true
					}
					return frame.Receipt{Status: frame.ReceiptConfirmed}, true
				}
			}
		}, observe)
		m := message("x")
		m.Carry = []byte("origin")
		b.p.deliver(m)
		synctest.Wait()
		if diff := cmp.Diff([]string{"WARN(L-REPLY); PUBLISH(own,1); ACK"}, b.texts()); diff != "" {
			t.Error(diff)
		}
		sent := b.p.outgoing()[0]
		if sent.carry != "origin" || sent.dedup != "one" || sent.after != time.Second {
			t.Errorf("sent %+v", sent)
		}
		lines := b.logs.lines("L-REPLY")
		if len(lines) != 1 || lines[0]["reply"] != "answers@in" || lines[0]["reply_type"] != "Priced" || lines[0]["error"] == "" {
			t.Errorf("lines %v", lines)
		}
	})
}
