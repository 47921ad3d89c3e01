// SPDX-License-Identifier: Apache-2.0

package driver_test

import (
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
)

func recordDemand(b *broker) { b.recordsDemand = true }

func (b *broker) setPaused(paused bool) { b.sub.(pluginapi.Pauser).SetPaused(paused) }

func TestDemandBeginsWithRoomAndEndsOnlyWithAPause(t *testing.T) {
	runWith(t, plainQueue, recordDemand, func(_ *testing.T, b *broker) {
		b.wantReceive(pluginapi.Room{})
		b.wantCalls()
		b.deliver("a1")
		b.wantCalls("wanted true")
		b.wantReceive(pluginapi.Room{}) // no room: the host's window is full
		b.wantCalls()

		b.setPaused(true)
		b.wantCalls("wanted false")
		b.settle(ack, "a1", done)
		b.wantCalls("ack a1")

		b.setPaused(false)
		b.wantCalls()
		b.deliver("a2")
		b.wantCalls("wanted true")
	})
}

func TestPauseInterruptsAFetch(t *testing.T) {
	runWith(t, plainQueue, recordDemand, func(_ *testing.T, b *broker) {
		b.wantReceive(wide) // starts a fetch, which stays blocked
		b.setPaused(true)
		b.wantCalls("wanted true", "wanted false")
	})
}

func TestReadThatRestartsDuringAPauseHasNoDemand(t *testing.T) {
	runWith(t, plainQueue, recordDemand, func(_ *testing.T, b *broker) {
		b.deliver("a1")
		b.setPaused(true)
		b.wantCalls("wanted true", "wanted false")
		b.reading.Fail(&core.Fault{Code: core.FaultUnavailable, Transient: true})
		b.wantReceive(pluginapi.Room{}, "void all, returns true")
		time.Sleep(time.Minute)
		b.wantCalls("read ends", "read")

		b.setPaused(false)
		b.deliver("a1")
		b.wantCalls("wanted true")
	})
}

func TestRetriesReadsWaitsOutAPermanentFault(t *testing.T) {
	runWith(t, queue, func(b *broker) { b.retriesReads = true }, func(_ *testing.T, b *broker) {
		deleted := &core.Fault{Code: core.FaultNotFound, Message: "no such queue"}
		b.set(&b.readErr, deleted)
		b.fetches <- failWith(deleted)
		b.wantReceive(wide)
		b.wantProblem(deleted)

		b.set(&b.readErr, nil)
		time.Sleep(time.Minute)
		b.deliver("a1")
		b.wantProblem(nil)
	})
}

func TestRetriesReadsStillEndsOnNarrowedCapabilities(t *testing.T) {
	runWith(t, leased, func(b *broker) { b.retriesReads = true }, func(_ *testing.T, b *broker) {
		b.maxHold = time.Second
		b.fetches <- failWith(errWrongType)
		b.wantReceive(wide, "end: the broker now guarantees less than at startup (MaxHold)")
	})
}

func TestBufferedDeliveryKeepsItsLeaseUntilTheHostHasRoom(t *testing.T) {
	run(t, leased, func(_ *testing.T, b *broker) {
		b.fetches <- put("a1", "a2")
		b.wantReceive(pluginapi.Room{Messages: 1, Bytes: 100}, "a1")
		b.settle(ack, "a1", done)
		time.Sleep(10 * leased.MaxHold)
		b.wantReceive(wide, "a2")
		b.forget("ack a1", "extend a2")
		time.Sleep(leased.MaxHold / 2)
		b.wantCalls() // the driver no longer extends the lease: that is now the host's job
	})
}
