// SPDX-License-Identifier: Apache-2.0

package driver_test

import (
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/driver"
)

func TestBrokenConnectionVoidsDeliveriesAndIsDialedUntilItWorks(t *testing.T) {
	run(t, queue, func(t *testing.T, b *broker) {
		b.deliver("a1")
		b.set(&b.dialErr, &core.Fault{Code: core.FaultDenied, Message: "bad password"})
		b.fetches <- failWith(io.EOF) // does not end the subscription
		b.wantReceive(wide, "void all, returns true")
		time.Sleep(time.Minute)
		b.wantLink("bad password")
		wantReceipts(t, b.publish(text("x")), "refused denied, transient true")
		b.forget("read ends", "close")
		if dials := len(b.calls); dials < 30 || dials > 70 {
			t.Errorf("got %d dials in a minute, want one every second or two", dials)
		}

		b.set(&b.dialErr, nil)
		time.Sleep(2 * time.Second)
		b.wantLink("")
		b.settle(ack, "a1", stale)
		b.deliver("a1")
		b.forget("dial")
		b.wantCalls("read")
	})
}

func TestLeasedDeliveriesOutliveTheirSession(t *testing.T) {
	run(t, leased, func(t *testing.T, b *broker) {
		b.deliver("a1", "a2")
		b.set(&b.dialErr, errBroken)
		b.reading.Fail(errBroken)
		b.wantReceive(wide)
		b.settle(ack, "a1", done)
		b.set(&b.dialErr, nil)
		time.Sleep(2 * time.Second)
		b.settle(ack, "a2", done)
		b.forget("read ends", "close", "dial", "read")
		b.wantCalls("ack a1", "ack a2")
	})
}

func TestQuickReconnectFailsNoPublishAndNoLeasedVerdict(t *testing.T) {
	run(t, leased, func(t *testing.T, b *broker) {
		b.deliver("a1")
		b.reading.Fail(errBroken)
		b.wantLink(errBroken.Error())
		b.settle(ack, "a1", done)
		b.forget("read ends", "read")
		b.wantCalls("close", "dial", "ack a1")

		b.reading.Fail(errBroken)
		b.wantLink(errBroken.Error())
		b.publish(text("1"))
		b.forget("read ends", "read")
		b.wantCalls("close", "dial", "send 1")
	})
}

func TestDeniedReadStartsAgainOnTheSameSession(t *testing.T) {
	run(t, queue, func(t *testing.T, b *broker) {
		denied := &core.Fault{Code: core.FaultDenied, Message: "no permission"}
		b.set(&b.readErr, denied)
		b.reading.Fail(denied)
		time.Sleep(time.Minute)
		b.wantProblem(denied)
		b.wantLink("")
		b.set(&b.readErr, nil)
		time.Sleep(3 * time.Second)
		b.wantProblem(nil)
		b.forget("read", "read ends")
		b.wantCalls()
	})
}

func TestSetProblemLastsUntilItIsClearedOrALaterReadSucceeds(t *testing.T) {
	run(t, group, func(t *testing.T, b *broker) {
		first, noGroup := b.reading, errors.New("cannot join the group")
		first.SetProblem(noGroup)
		b.deliver("a1")
		b.wantProblem(noGroup)
		b.wantLink("")
		first.SetProblem(nil)
		b.wantProblem(nil)
		b.wantCalls()

		first.SetProblem(noGroup)
		first.Fail(errBroken)
		b.wantProblem(noGroup)
		time.Sleep(time.Second)
		first.SetProblem(noGroup) // ignored, because that Read has ended
		b.wantProblem(nil)
	})
}

func TestFailingOrSilentDestinationLeavesTheConnectionAndTheOthersAlone(t *testing.T) {
	run(t, queue, func(t *testing.T, b *broker) {
		b.publish(core.Message{Name: "silent"})
		for _, code := range []core.FaultCode{core.FaultNotFound, core.FaultDenied, core.FaultExhausted, core.FaultUnavailable, core.FaultTimeout} {
			b.publish(core.Message{Name: "failing"})
			b.receipts[len(b.receipts)-1](driver.Receipt(&core.Fault{Code: code, Transient: true}))
		}
		time.Sleep(time.Minute)
		receipts := b.publish(text("1"))
		b.receipts[len(b.receipts)-1](driver.Receipt(nil))
		wantReceipts(t, receipts, "confirmed")
		b.wantLink("")
		b.forget("send ")
		b.wantCalls("send 1")
	})
}

func TestSubscriptionEndsIfTheBrokerGuaranteesLessAfterAReconnect(t *testing.T) {
	run(t, leased, func(t *testing.T, b *broker) {
		b.maxHold = leased.MaxHold / 2
		b.reading.Fail(errBroken)
		b.wantReceive(wide, "end: the broker now guarantees less than at startup (MaxHold)")
	})
}

func TestPingFaultReportsTheLinkDownAndAPlainErrorReconnects(t *testing.T) {
	run(t, group, func(t *testing.T, b *broker) {
		b.deliver("a1")
		b.set(&b.pingErr, &core.Fault{Code: core.FaultUnavailable, Message: "reconnecting"})
		time.Sleep(time.Second)
		b.wantLink("reconnecting")
		b.set(&b.pingErr, nil)
		b.wantReceive(wide)
		b.wantLink("")
		b.wantCalls()

		b.set(&b.pingErr, errBroken)
		time.Sleep(time.Second)
		b.wantLink(errBroken.Error())
		b.wantReceive(wide, "void all, returns true")
	})
}

func TestInvalidMessagesAreRefusedAlone(t *testing.T) {
	run(t, queue, func(t *testing.T, b *broker) {
		withHeaders := func(h ...core.Header) core.Message { return core.Message{Name: "out", Headers: h} }
		receipts := b.publish(
			text("1"),
			core.Message{Name: strings.Repeat("x", 11)},
			core.Message{},
			withHeaders(core.Header{Name: "a", Value: []byte{0xff}}),
			withHeaders(core.Header{Name: "a"}, core.Header{Name: "A"}),
			text("2"),
		)
		b.wantCalls("send 1", "send 2")
		b.receipts[1](driver.Receipt(nil))
		const refused = "refused invalid, transient false"
		wantReceipts(t, receipts, "", refused, refused, refused, refused, "confirmed")
	})
}

func TestUnknownPublishReplacesTheSessionAndAnswersTheRest(t *testing.T) {
	run(t, queue, func(t *testing.T, b *broker) {
		receipts := b.publish(text("1"), text("2"))
		b.receipts[0](driver.Receipt(errBroken))
		time.Sleep(time.Second)
		b.receipts[1](driver.Receipt(nil)) // ignored, because the message already has a receipt
		const unknown = "unknown unavailable, transient true"
		wantReceipts(t, receipts, unknown, unknown)
		b.forget("read ends")
		b.wantCalls("send 1", "send 2", "close", "dial", "read")
	})
}

func TestCloseEndsReadsAndWaitsForReceiptsButSettlesNothing(t *testing.T) {
	run(t, queue, func(t *testing.T, b *broker) {
		b.deliver("a1", "a2")
		b.settle(pluginapi.Verdict{Kind: core.VerdictRequeue, Delay: time.Hour}, "a1", done)
		receipts := b.publish(text("1"), text("2"))
		go b.close(time.Minute)
		time.Sleep(time.Second)
		b.receipts[0](driver.Receipt(nil))
		b.wantCalls("send 1", "send 2", "read ends")
		time.Sleep(time.Minute)
		b.wantCalls("close")
		wantReceipts(t, receipts, "confirmed", "unknown unavailable, transient true")
	})
}
