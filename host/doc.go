// SPDX-License-Identifier: Apache-2.0

// Package host is the messaging runtime that a service embeds. It runs each
// transport as a plugin process, passes messages to your handlers, and acks,
// retries or dead-letters them according to your policy.
//
//	h := host.New()
//	in := h.Endpoint("in", host.Plugin{Name: "mqtt"}, map[string]any{
//		"url":       "mqtt://localhost:1883",
//		"client_id": "shipping",
//	})
//	host.Handle(in.Subscription("orders"), func(ctx context.Context, m *host.Message[Order]) error {
//		return ship(ctx, m.Value)
//	}, host.MaxAttempts(3), host.DeadLetterTo(in.To("orders/dead")))
//	err := h.Run(ctx)
//
// A delivery is one arrival of a message. The host settles it by carrying out the
// handler's outcome, usually by sending the transport a verdict: ack, requeue or
// reject. If the transport cannot retry natively, the host republishes the message
// instead. The republished message is called a copy.
//
// # Lifecycle
//
//  1. Registration. [Host.Endpoint], [Endpoint.Subscription], [Handle],
//     [HandleReply], [HandleBatch] and [To] describe the service. They return no
//     errors; mistakes are reported at startup.
//  2. Startup. [Host.Run] starts the plugins and validates the configuration
//     before connecting. It reports all problems in one [*StartError]. Deliveries
//     begin once every subscription is open.
//  3. Serving. Each subscription handles one message at a time, in order, unless
//     [Workers] is set. A crashed plugin is restarted and its subscriptions reopen.
//  4. Shutdown. When Run's context is done, the host stops receiving, waits for
//     handlers, delayed retries and hooks (see [WithDrainLimit]), and stops the
//     plugins. [Host.Abort] skips the wait. The host also shuts down when all
//     subscriptions have ended or caught up, unless [StayUp] is set.
//
// # API overview
//
//   - Handler results: nil, an error, [Retry], [RetryAfter], [Snooze], [Drop],
//     [DeadLetter], [Leave].
//   - Retry policy: [MaxAttempts], [MaxElapsed], [Backoff], [DeadLetterTo],
//     [RetryTo], [OnError], [OnPanic], [OnUndecodable].
//   - Shared rules: [WithDefaults], [Endpoint.Defaults].
//   - Concurrency and flow control: [Workers], [ByKey], [Window], [RateLimit],
//     [CircuitBreaker], [Subscription.Pause].
//   - Extension points: [Middleware], [AfterSettle], [OnFinalFailure], [WithCodec]
//     and package middleware.
//   - Publishing: [Publisher.Publish], [Publisher.PublishAsync],
//     [Publisher.PublishWith], [Request], [Forward].
//   - Operations: [RunUntilSignal], [Host.WaitReady], [Host.Health], [Host.Explain],
//     [WithMeter], [WithTracer].
//   - Testing: package hosttest.
//
// # Caveats
//
//   - With [ReuseBuffers], a [Message] and its bytes are valid only until the
//     handler returns.
//   - A plain error retries the message. Return [Drop] to discard it.
//   - A handler that ignores its context cannot be stopped. At the drain limit it
//     is abandoned and listed in an [*AbandonedError].
//   - Without [WithJournal], a crash loses delayed retries that are waiting in
//     memory. [Host.Explain] shows which subscriptions are affected.
package host
