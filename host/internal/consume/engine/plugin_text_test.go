// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf8"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/errtext"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// enormous is too long to appear in full in a log record or an error.
var enormous = strings.Repeat("two\nlines é ", 1<<16)

// checkOneLine checks that text is one non-empty line of valid UTF-8, with no more than most bytes.
func checkOneLine(t *testing.T, what, text string, most int) {
	t.Helper()
	if text == "" || len(text) > most || strings.ContainsAny(text, "\n\r") || !utf8.ValidString(text) {
		t.Errorf("%s has %d bytes on %d lines, want one line of at most %d", what, len(text), 1+strings.Count(text, "\n"), most)
	}
}

func TestPluginTextIsTruncatedInLogs(t *testing.T) {
	fault := &core.Fault{Code: core.FaultDenied, Message: enormous}
	wire := &transportpb.Fault{Code: transportpb.FaultCode(core.FaultInvalid), Message: enormous}
	refused := func(*frame.Outgoing, int) (frame.Receipt, bool) {
		return frame.Receipt{Status: frame.ReceiptRefused, Fault: fault}, true
	}
	one := func(b *fixture) { b.p.deliver(message("x")) }
	tests := map[string]struct {
		caps   core.Capabilities
		result core.Outcome
		plugin func(p *plugin)
		do     func(b *fixture)
		code   string
	}{
		"report": {kindA, retryNow(), nil, func(b *fixture) {
			b.p.respond(frame.SubscribeResponse{Report: &transportpb.Report{Fault: wire, Position: enormous}})
		}, "L-STREAM"},
		"receipt":       {kindM, retryNow(), func(p *plugin) { p.receipt = refused }, one, "L-COPY"},
		"receipt, lost": {kindU, later(1), func(p *plugin) { p.receipt = refused }, one, "L-LOST"},
		"requeue": {kindC, later(time.Millisecond), func(p *plugin) {
			p.answer = func(frame.VerdictRun) (frame.SettleStatus, *core.Fault) { return frame.SettleFailed, fault }
		}, one, "L-NACK"},
		"ack": {kindA, core.Outcome{Kind: core.OutcomeAck}, func(p *plugin) {
			p.answer = func(frame.VerdictRun) (frame.SettleStatus, *core.Fault) { return frame.SettleFailed, fault }
		}, one, "L-UNS"},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newFixture(t, tt.caps, returning(tt.result), func(s *setup) {
					s.plugin = tt.plugin
					s.o.Policy.MaxAttempts = 3
				})
				tt.do(b)
				time.Sleep(time.Second)
				synctest.Wait()
				lines := b.logs.lines(tt.code)
				if len(lines) == 0 {
					t.Fatalf("no such line: %d others", len(b.logs.lines("")))
				}
				checkOneLine(t, "error", lines[0]["error"].(string), errtext.Long)
				if p, ok := lines[0]["position"].(string); ok {
					checkOneLine(t, "position", p, errtext.Long)
				}
			})
		})
	}
}

func TestPluginTextIsTruncatedInStateAndReceipts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newFixture(t, kindA, acks, func(s *setup) {
			s.plugin = func(p *plugin) {
				p.receipt = func(*frame.Outgoing, int) (frame.Receipt, bool) {
					return frame.Receipt{Status: frame.ReceiptRefused, Fault: &core.Fault{Message: enormous}}, true
				}
			}
		})
		m := message("x")
		m.Position = []byte(strings.Repeat("p", 1<<16))
		b.p.deliver(m)
		b.p.respond(frame.SubscribeResponse{Ended: &transportpb.Ended{Fault: &transportpb.Fault{Message: enormous}}})
		synctest.Wait()
		s := b.consumer.State()
		checkOneLine(t, "position", s.Position, errtext.Long)
		checkOneLine(t, "end", s.Fault.Error(), errtext.Long)
		r, err := send(t.Context(), b.box, outgoing("x"))
		if err != nil {
			t.Fatal(err)
		}
		checkOneLine(t, "receipt", r.Fault.Error(), errtext.Long)
	})
}

func TestPluginsDecodeErrorIsTruncatedInLogs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newFixture(t, kindA, func(d *settlement.Delivery) settlement.HandlerResult {
			return settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeDrop, Cause: core.CauseUndecodable}, Err: d.Undecodable}
		})
		m := message("x")
		m.Undecodable = &core.Fault{Code: core.FaultInvalid, Message: strings.Repeat("x\n", 1<<12)}
		b.p.deliver(m)
		synctest.Wait()
		lines := b.logs.lines("L-DEC")
		if len(lines) != 1 {
			t.Fatalf("lines %v", lines)
		}
		checkOneLine(t, "error", lines[0]["error"].(string), errtext.Long)
	})
}
