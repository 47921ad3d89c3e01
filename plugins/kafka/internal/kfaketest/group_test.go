// SPDX-License-Identifier: Apache-2.0

package kfaketest

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/pluginapi"
)

// When a partition moves, a Void makes the old owner drop its prefetched records. Otherwise both owners would
// handle them.
func TestRebalanceVoidsTheDeliveriesOfTheMovedPartitionOnly(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	c.produce(0, "unacked")
	c.produce(1, "unacked")
	first := c.join()
	first.expect("unacked")
	first.expect("unacked")

	moved := c.join().expect("unacked").Scope
	c.produce(0, "later")
	c.produce(1, "later")
	if first.expect("later").Scope == moved {
		t.Errorf("the first member still reads %s", moved)
	}
	if diff := cmp.Diff(first.voids, []pluginapi.Void{{Scope: moved, Returns: true}}); diff != "" {
		t.Errorf("voids (-got +want):\n%s", diff)
	}
}

func TestEvictedMemberVoidsItsDeliveriesBeforeItReadsThemAgain(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.produce(0, "unacked")
	m := c.join()
	scope := m.expect("unacked").Scope

	c.evict()
	m.expect("unacked")
	if diff := cmp.Diff(m.voids, []pluginapi.Void{{Scope: scope, Returns: true}}); diff != "" {
		t.Errorf("voids (-got +want):\n%s", diff)
	}
}
