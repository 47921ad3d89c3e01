// SPDX-License-Identifier: Apache-2.0

package telemetry

import (
	"go.opentelemetry.io/otel/attribute"
	semconv "go.opentelemetry.io/otel/semconv/v1.43.0"
)

// scopeName is the instrumentation scope of all metrics and spans.
const scopeName = "github.com/longshore-go/longshore/host/telemetry"

// The messaging operations. Each serves as both operation name and operation type.
const (
	operationProcess = "process"
	operationSend    = "send"
)

// operationAttributes returns the attributes that the OpenTelemetry messaging
// conventions require, followed by the extra ones given.
func operationAttributes(name, transport string, more ...attribute.KeyValue) []attribute.KeyValue {
	return append([]attribute.KeyValue{
		semconv.MessagingSystemKey.String(transport),
		semconv.MessagingOperationName(name),
		semconv.MessagingOperationTypeKey.String(name),
	}, more...)
}
