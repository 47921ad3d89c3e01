// SPDX-License-Identifier: Apache-2.0

// Package schemacodec is the contract between a host and a codec that fetches its schemas from a
// registry. It is internal so that it can change; package schemaregistry implements it.
package schemacodec

import (
	"context"
	"errors"

	"github.com/longshore-go/longshore/core"
)

// ErrUnavailable marks a failure of the registry or the connection, which is not the message's fault.
// The message waits and uses no attempt.
var ErrUnavailable = errors.New("the schema registry is unavailable")

// IDHeader holds the schema ID of a payload that does not start with one. Confluent's serializers can send it.
const IDHeader = "__value_schema_id"

// Codec is an optional interface of a host.Codec. The host calls it instead of Marshal and Unmarshal.
type Codec interface {
	// Recognizes reports whether m refers to a schema. Producers seldom give such a message a
	// content type. It does no I/O.
	Recognizes(m core.Message) bool
	// Decode is like host.Codec.Unmarshal.
	Decode(ctx context.Context, m core.Message, v any) error
	// Encode encodes v for a topic. contentType is one of the codec's own, in lower case and
	// without parameters.
	Encode(ctx context.Context, topic, contentType string, v any) ([]byte, error)
}
