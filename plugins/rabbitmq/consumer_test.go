// SPDX-License-Identifier: Apache-2.0

package rabbitmq

import (
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/driver"
)

func TestThePrefetchShrinksWhenItsOnlyBufferedMessageWasStale(t *testing.T) {
	for waited, want := range map[time.Duration]int{0: 0, time.Minute: 1} {
		c := consumer{
			sub: &driver.Subscription{}, source: &source{}, generation: 1, prefetch: 2, minPrefetch: 1,
			unacked: []arrival{{tag: 1, arrived: time.Now().Add(-waited)}}, buffer: make([]pluginapi.Delivery, 1),
		}
		c.source.ConsumerTimeout = core.Duration(time.Hour)
		c.take(1)
		if got, _ := c.nextPrefetch(); got != want {
			t.Errorf("after %v: got the next prefetch %d, want %d", waited, got, want)
		}
	}
}
