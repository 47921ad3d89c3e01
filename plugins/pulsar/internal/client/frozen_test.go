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

func TestSoleAddressIsNotAvoidedBecauseItMayBeAProxy(t *testing.T) {
	var f frozenBrokers
	f.remove("a:6650")
	f.add("a:6650")
	if f.avoids("a:6650") {
		t.Error("the only known address is avoided")
	}
	f.remove("b:6650")
	if !f.avoids("a:6650") {
		t.Error("the frozen broker is not avoided, although a healthy one is known")
	}
}
