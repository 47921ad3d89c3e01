// SPDX-License-Identifier: Apache-2.0

package client

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestFrozenBrokerIsTriedAgainLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f frozenBrokers
		f.add("a:6650")
		time.Sleep(avoidTime - time.Millisecond)
		if !f.contains("a:6650") || f.contains("b:6650") {
			t.Error("want only the frozen broker to be avoided")
		}
		time.Sleep(time.Millisecond)
		if f.contains("a:6650") {
			t.Error("the broker is still avoided")
		}
	})
}
