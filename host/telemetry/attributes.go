// SPDX-License-Identifier: Apache-2.0

package telemetry

import (
	"math"
	"strings"

	"go.opentelemetry.io/otel/attribute"
	semconv "go.opentelemetry.io/otel/semconv/v1.43.0"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
)

// scopeName is the instrumentation scope of all metrics and spans.
const scopeName = "github.com/longshore-go/longshore/host/telemetry"

// The messaging operations. Each serves as both operation name and operation type.
const (
	operationProcess = "process"
	operationSend    = "send"
)

// The span attributes that the OpenTelemetry conventions do not define.
const (
	keyEndpoint = attribute.Key("longshore.endpoint")
	keyAttempt  = attribute.Key("longshore.attempt")
	keyType     = attribute.Key("longshore.message.type")
	keyLink     = attribute.Key("longshore.link")
)

const headerCorrelationID = "correlation-id"

// vendorSystems are the well-known values of messaging.system that start with a vendor's name.
var vendorSystems = []attribute.KeyValue{semconv.MessagingSystemAWSSQS, semconv.MessagingSystemAWSSNS, semconv.MessagingSystemGCPPubSub}

// messagingSystem returns a transport's value of messaging.system. That is the transport's name, with a
// vendor prefix if the conventions have one.
func messagingSystem(transport string) string {
	for _, known := range vendorSystems {
		system := known.Value.AsString()
		if product := system[strings.IndexAny(system, "_.")+1:]; product == transport {
			return system
		}
	}
	return transport
}

// operationAttributes returns the attributes that the OpenTelemetry messaging
// conventions require, followed by the extra ones given.
func operationAttributes(name, transport string, more ...attribute.KeyValue) []attribute.KeyValue {
	return append([]attribute.KeyValue{
		semconv.MessagingSystemKey.String(messagingSystem(transport)),
		semconv.MessagingOperationName(name),
		semconv.MessagingOperationTypeKey.String(name),
	}, more...)
}

// processAttributes returns the attributes of a process span.
func processAttributes(m host.Incoming, info host.TraceInfo) []attribute.KeyValue {
	attrs := operationAttributes(operationProcess, info.Transport,
		keyEndpoint.String(m.Endpoint()),
		semconv.MessagingDestinationName(sanitize(m.Name())),
		semconv.MessagingDestinationSubscriptionName(m.Subscription()),
		semconv.MessagingMessageID(info.MessageID))
	if m.Name() != m.Subscription() { // as with a pattern; the span is named after the subscription, which is the template
		attrs = append(attrs, semconv.MessagingDestinationTemplate(m.Subscription()))
	}
	if n := m.Attempt(); n > 0 {
		attrs = append(attrs, keyAttempt.Int64(int64(min(n, math.MaxInt64))))
	}
	attrs = appendText(attrs, semconv.MessagingConsumerGroupNameKey, info.Group)
	attrs = appendText(attrs, keyType, info.Type)
	return appendText(attrs, semconv.MessagingMessageConversationIDKey, m.Header(headerCorrelationID))
}

// sendAttributes returns the attributes that a send span starts with.
func sendAttributes(to core.Destination, transport string) []attribute.KeyValue {
	return operationAttributes(operationSend, transport,
		keyEndpoint.String(to.Endpoint), semconv.MessagingDestinationName(sanitize(to.Name)))
}

// outgoingAttributes returns the message and correlation IDs from a published message's headers. It omits the
// message ID if no header has one, because the fallback is a hash of content that middleware may still change.
func outgoingAttributes(o *host.Outgoing) (attrs []attribute.KeyValue) {
	if o.Message.Headers.Has(core.IDHeader) {
		attrs = appendText(attrs, semconv.MessagingMessageIDKey, o.Message.ID())
	}
	return appendText(attrs, semconv.MessagingMessageConversationIDKey, o.Header(headerCorrelationID))
}

// appendText adds an attribute, unless its value is empty.
func appendText(attrs []attribute.KeyValue, key attribute.Key, value string) []attribute.KeyValue {
	if value == "" {
		return attrs
	}
	return append(attrs, key.String(sanitize(value)))
}
