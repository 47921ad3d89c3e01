// SPDX-License-Identifier: Apache-2.0

package hostlink

import (
	"context"
	"time"
)

// Lifecycle lets package service order an application's startup and shutdown around a host's.
type Lifecycle interface {
	// Run is Host.Run.
	Run(ctx context.Context) error
	// StayUp applies the option host.StayUp. Call it before Run.
	StayUp()
	// Phase returns the host's phase, and a channel that is closed when it may have changed.
	Phase() (_ Phase, changed <-chan struct{})
	// BeginShutdown starts the shutdown timeout and makes the host unready. The host keeps working
	// until the context of Run ends, and then drains in the remaining time. The returned context
	// ends at the timeout or on an abort. Cancel it after Run has returned.
	BeginShutdown() (context.Context, context.CancelFunc)
	// Grace returns a context that ends after d or on an abort.
	Grace(d time.Duration) (context.Context, context.CancelFunc)
}

// Phase is a stage of a host's run.
type Phase int

// The phases, in order.
const (
	Starting Phase = iota
	Serving        // the application can publish
	Stopping
)

// Runner takes the place of Host.Run in host.RunUntilSignal and [Host].RunWithApp.
type Runner func(context.Context, Lifecycle) error
