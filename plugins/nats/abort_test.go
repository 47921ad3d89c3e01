// SPDX-License-Identifier: Apache-2.0

package nats_test

import (
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/pluginapi"
)

func TestAbortResetsAConnectionThatDoesNotAnswer(t *testing.T) {
	f, proxy := proxiedFixture(t)
	conn := f.connect()
	proxy.Stall()
	receipt := make(chan pluginapi.Receipt, 1)
	conn.Publish(t.Context(), []pluginapi.Outgoing{servicetest.Message(f.name, "late")}, func(_ int, r pluginapi.Receipt) { receipt <- r })
	check(t, conn.(pluginapi.PublishAborter).AbortPublishes(t.Context()))
	if r := <-receipt; r.Status != pluginapi.ReceiptUnknown || !strings.Contains(r.Fault.Message, "cannot arrive late") {
		t.Errorf("got the status %v with %v, want an unknown outcome because of the reset", r.Status, r.Fault)
	}
}
