// SPDX-License-Identifier: Apache-2.0

//go:build unix

package main

import (
	"math/rand/v2"
	"time"

	"github.com/ThreeDotsLabs/watermill/message/router/middleware"
)

// A longshore service first retries after 850 to 1,000 ms. No message fails twice.
const (
	meanDelay   = 925 * time.Millisecond
	delaySpread = 75 * time.Millisecond // above and below meanDelay
)

var retryInPlace = middleware.Retry{
	MaxRetries: 9, InitialInterval: meanDelay, MaxInterval: 5 * time.Minute, Multiplier: 2,
	RandomizationFactor: float64(delaySpread) / float64(meanDelay),
}

// jitteredDelay is the delay of a nak. Retry topics and queues use meanDelay instead, because a
// longer delay at their head would hold up the messages behind it.
type jitteredDelay struct{}

func (jitteredDelay) WaitTime(uint64) time.Duration {
	return meanDelay - delaySpread + rand.N(2*delaySpread)
}
