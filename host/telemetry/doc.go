// SPDX-License-Identifier: Apache-2.0

// Package telemetry instruments a host with OpenTelemetry metrics and traces, following
// the semantic conventions for messaging. Package prom serves the same metrics to
// Prometheus. docs/reference/monitoring.md lists the metrics and spans.
//
//	metrics := telemetry.NewMetrics()
//	reader := sdkmetric.NewPeriodicReader(exporter, sdkmetric.WithProducer(metrics))
//	meters := sdkmetric.NewMeterProvider(sdkmetric.WithReader(reader))
//	defer meters.Shutdown(ctx)
//
//	h := host.New(host.WithMeter(metrics), host.WithTracer(telemetry.NewTracer(tracers)))
//
// # Metrics
//
// A histogram appears with its first sample. The age of the oldest handler call includes its
// inbox transaction. That age and the count of dead letters can lag by five seconds.
//
// Label values never come from messages, so the number of series stays bounded. Message types without
// a handler share the value _OTHER.
//
// # Spans
//
// In spans and metrics, messaging.system is the transport's name, or the conventions' longer form of it,
// such as aws_sqs. The host does not know a broker's address or a message's partition, so spans omit them.
//
// A process span has messaging.consumer.group.name unless the group is temporary, and
// longshore.message.type if the message has a type. If the subscription's name differs from the
// message's, as a pattern does, it is the messaging.destination.template.
//
// Undecodable and ignored messages have no span. The send span of PublishAsync or PublishWith
// ends when the message is queued. Forwards and replies have a send span only if they fail.
//
// A publish gets no traceparent header if its destination would refuse it. On files and pipes,
// a message without headers stays a bare payload.
//
// To link attempts, retry copies and dead letters name the failed span in the header
// x-longshore-failed-span. A broker's redelivery cannot have that header, so the host
// remembers the last 4,096 failures of each subscription.
package telemetry
