// SPDX-License-Identifier: Apache-2.0

package host

import (
	"fmt"

	"github.com/longshore-go/longshore/host/internal/dispatch"
	"github.com/longshore-go/longshore/host/internal/engine"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// Window limits a subscription's unsettled deliveries, by count and by bytes of
// payload and headers. The byte limit can be exceeded by at most one message, and
// zero selects 8 MiB.
//
// If messages is zero, as by default, the window sizes itself. It holds one message
// or batch for each of the [Workers], plus 5 ms of work at the handler's measured
// pace, and grows while messages are snoozed or wait for their key or a publish. It
// never exceeds 1024 messages or twice what the workers hold, whichever is more.
func Window(messages int, bytes int64) SubscriptionOption {
	return func(s *Subscription) { s.window = window{messages, bytes} }
}

// credit returns the declared window. Zero fields were not declared.
func (s *servedSubscription) credit() frame.Credit {
	return frame.Credit{Messages: uint64(s.config.window.messages), Bytes: uint64(s.config.window.bytes)}
}

// concurrency returns the part of the dispatcher's configuration that bounds the window.
func (s *servedSubscription) concurrency() *dispatch.Config {
	return &dispatch.Config{Batch: s.config.handler.runner.batch(), Workers: s.rules().workers}
}

func (s *servedSubscription) describeWindow() string {
	limit := engine.MaxWindow(s.credit(), s.concurrency())
	size := fmt.Sprintf("%d bytes", limit.Bytes)
	if limit.Bytes%(1<<20) == 0 {
		size = fmt.Sprintf("%d MiB", limit.Bytes>>20)
	}
	if s.config.window.messages > 0 {
		return fmt.Sprintf("fixed at %d in flight, at most %s", limit.Messages, size)
	}
	return fmt.Sprintf("%d to %d in flight, following the handler's pace; at most %s", s.concurrency().Concurrency(), limit.Messages, size)
}
