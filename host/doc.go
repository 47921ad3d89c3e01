// SPDX-License-Identifier: Apache-2.0

// Package host is the messaging runtime that a service embeds. It runs each
// transport as a plugin process, passes messages to your handlers, and acks,
// retries or dead-letters them according to your policy.
//
// Start with package [github.com/longshore-go/longshore/host/service]. It creates the
// host and gives it a journal, ten attempts with backoff, stored dead letters and a
// graceful shutdown. You then use this package to declare handlers and publishers:
//
//	register := func(h *host.Host) {
//		kafka := h.Endpoint("kafka", host.Plugin{Name: "kafka"}, map[string]any{"brokers": "localhost:9092"})
//		orders := kafka.Subscription("orders", host.Options(map[string]any{"group": "shipping"}))
//		host.Handle(orders, func(ctx context.Context, m *host.Message[Order]) error {
//			return ship(ctx, m.Value)
//		})
//	}
//	shipping := service.Service{Name: "shipping", Journal: "shipping.db", Register: register}
//	shipping.Main()
//
// [New] gives the same defaults to any host that has a journal; [WithServiceDefaults] lists them.
// Without one, startup refuses a subscription that would discard failed messages, unless it is [Lossy].
//
// # What a service needs
//
// The package is large, but most services use only these names:
//
//   - Connect: [Host.Endpoint] attaches a transport, which a [Plugin] selects.
//   - Receive: [Endpoint.Subscription] names a topic or queue. [Handle] registers
//     its handler, which gets a decoded [Message].
//   - Choose an outcome: return nil to ack, or an error to retry. Return
//     [RetryAfter], [Drop] or [DeadLetter] for other outcomes.
//   - Tune retries: pass [MaxAttempts], or [Backoff] with an [Exponential] schedule, to Handle.
//   - Scale: [Workers] runs handlers concurrently, [ByKey] and [KeepOrder] keep each key
//     in order, and [Timeout] bounds each call.
//   - Publish: [Endpoint.To] names a destination, [To] creates a publisher for it,
//     and [Publisher.Publish] sends a value.
//   - Set timers: [WithDelay] and [WithSendAt] send a message later. [WithScheduleName] names it,
//     so that you can replace it or call [Host.CancelScheduled].
//   - Use PostgreSQL: [Publisher.PublishTx] publishes as part of a transaction, and [Inbox]
//     skips duplicates.
//
// To test a service without a broker, use [github.com/longshore-go/longshore/host/hosttest].
//
// # The path of a message
//
// A delivery is one arrival of a message from a plugin. The host decodes it and
// calls the handler. It then settles the delivery, usually by sending the transport
// a verdict: ack, requeue or reject. If the transport cannot retry natively, the
// host retries locally or republishes the message. The republished message is
// called a copy. [Host.Explain] shows the steps for each outcome.
//
// # Lifecycle
//
//  1. Registration. [Host.Endpoint], [Endpoint.Subscription], [Handle],
//     [HandleTypes], [HandleReply], [HandleBatch] and [To] describe the service. They
//     return no errors; mistakes are reported at startup.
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
// # Optional features
//
//   - Handlers: [HandleBatch] for batches, [HandleTypes] and [On] for several types.
//   - Retries: [MaxElapsed], [Snooze], [OnError], [OnPanic], [OnUndecodable],
//     [LocalRetries], [RetryTo], [DeadLetterTo], [StoreDeadLetters], [Lossy].
//   - Flow control: [Window], [RateLimit], [SharedRateLimit], [CircuitBreaker], [Subscription.Pause].
//   - Publishing: [WithKey], [Publisher.PublishAsync], [Publisher.PublishWith], [Forward],
//     [Request], [HandleReply].
//   - Customizing: [WithDefaults], [Middleware], [AfterSettle], [OnFinalFailure].
//   - Formats: [CloudEvents], [WithCloudEvent], [AllowNull], [WithCodec], and package
//     schemaregistry.
//   - Monitoring: [Host.Health], [Host.WaitReady], [WithLogger], [WithMeter], [WithTracer].
//   - Running without package service: [New], [WithJournal], [RunUntilSignal].
//
// # Names for tools, journals and transports
//
// A service can ignore these:
//
//   - Tools and test kits use [Host.Describe], [EndpointDescription],
//     [Host.LookupSubscription] and [WithPlugins].
//   - Journals implement [Journal] and [Tx], using the types of package
//     journaltype. Packages journal (SQLite) and pgjournal (PostgreSQL) are ready to use.
//   - Telemetry adapters implement [Meter], [PollingMeter], [Tracer] and
//     [PropagatingTracer], using [TraceInfo] and event types such as [HandledEvent].
//     Package telemetry does this for OpenTelemetry and Prometheus.
//   - Transports implement [github.com/longshore-go/longshore/pluginapi] and need
//     nothing from this package. [Plugin].InProcess runs one without a process.
//
// # Caveats
//
//   - With [ReuseBuffers], a [Message] and its bytes are valid only until the
//     handler returns.
//   - A plain error retries the message. Return [Drop] to discard it.
//   - A handler that ignores its context cannot be stopped. At the drain limit it
//     is abandoned and listed in an [*AbandonedError].
//   - Without [WithJournal], a crash loses the waiting retries of a source that does not
//     redeliver them. [Host.Explain] shows which subscriptions are affected.
package host
