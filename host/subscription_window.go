// SPDX-License-Identifier: Apache-2.0

package host

import (
	"fmt"

	"github.com/longshore-go/longshore/host/internal/consume/dispatch"
	"github.com/longshore-go/longshore/host/internal/consume/engine"
	"github.com/longshore-go/longshore/internal/text/term"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// Window limits a subscription's unsettled deliveries, by count and by bytes of payload
// and headers. The byte limit can be exceeded by at most one message, and zero selects
// 8 MiB, which [WithMemoryBudget] may lower.
//
// If messages is zero, the default, the window sizes itself. It holds one message or
// batch for each of the [Workers], plus the messages that the handler gets through in 5
// ms, or in four round trips if the transport waits for its acks to reach a distant broker.
// It grows while messages are snoozed, or wait for their key or for a publish. Its maximum
// is 1024 messages, or twice the number that the workers handle at once if that is more. If the
// source acks each message singly and that takes 5 ms or more, fast handlers can raise it to 4096.
//
// With [KeepOrder] and a PostgreSQL journal, the window also covers twice the time that the lookup
// of held keys takes. In all, it covers at most 200 ms of work.
//
// If that is fewer than 32 messages, the window reads up to 32 more ahead, so that fetches and acks go in batches. It
// then covers at most 300 ms of work. While it is full, and one of those is queued for every worker, an ack waits up to 200 ms.
// Neither applies to batch handlers, to handlers that take over 75 ms on average, or under a rate limit. Nor do they
// if the source has no acks, locks keys, has an ack timeout under 5 s, or returns unacked messages only when
// their ack timeout ends.
//
// Otherwise, while a self-sizing window has a backlog, acks and forwards wait up to 4 ms to share a call to
// the plugin. Local retries wait up to 10 ms to share a commit.
func Window(messages int, bytes int64) SubscriptionOption {
	return func(s *Subscription) { s.window = window{messages, bytes} }
}

// declaredWindow returns the limits set with Window. A zero field means the default.
func (s *servedSubscription) declaredWindow() frame.Credit {
	return frame.Credit{Messages: uint64(s.config.window.messages), Bytes: uint64(s.config.window.bytes)}
}

// concurrencyConfig returns the part of the dispatcher's configuration that bounds the window.
func (s *servedSubscription) concurrencyConfig() *dispatch.Config {
	return &dispatch.Config{Batch: s.config.handler.runner.batch(), Workers: s.rules().workers}
}

func (s *servedSubscription) maxWindow() frame.Credit {
	return engine.MaxWindow(s.declaredWindow(), s.concurrencyConfig(), s.profiles)
}

func (s *servedSubscription) describeWindow() string {
	limit := engine.UsualWindow(s.declaredWindow(), s.concurrencyConfig())
	size := term.Size(int64(limit.Bytes))
	if s.config.window.messages > 0 {
		return fmt.Sprintf("fixed at %d in flight, at most %s", limit.Messages, size)
	}
	var distant string
	if most := s.maxWindow().Messages; most > limit.Messages {
		distant = fmt.Sprintf(" (%d if distant)", most)
	}
	return fmt.Sprintf("%d to %d in flight%s, following the handler's pace; at most %s", s.concurrencyConfig().Concurrency(), limit.Messages, distant, size)
}
