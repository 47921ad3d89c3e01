// SPDX-License-Identifier: Apache-2.0

package schemacodec

import (
	"context"
	"errors"
)

// ErrOtherFormat reports that a [TransportCodec] leaves a payload to the host's other codecs.
var ErrOtherFormat = errors.New("the schema is neither Avro nor JSON")

// TransportCodec is an optional interface of a host.Codec that takes its schemas from transports.
// The host tries it first for each message that has core.SchemaHeader.
type TransportCodec interface {
	// DecodeWith decodes data into v with the schema that reference names. ctx comes from
	// [WithSource]. It returns [ErrOtherFormat] for a schema that it does not read.
	DecodeWith(ctx context.Context, reference string, data []byte, v any) error
}

// Finder looks up references at one endpoint. It is comparable, so that caches can use it as a key.
type Finder interface {
	// FindSchema wraps [ErrUnavailable] in every error that the reference itself did not cause.
	FindSchema(ctx context.Context, reference string) (format, definition string, err error)
}

// Source chooses the Finder for a subscription's messages.
type Source interface {
	Finder() (Finder, error)
}

type sourceKey struct{}

// WithSource returns a context that holds s. The user's TypeFunc passes that context on to the codec.
func WithSource(ctx context.Context, s Source) context.Context {
	return context.WithValue(ctx, sourceKey{}, s)
}

// SourceOf returns the Source in ctx, or nil.
func SourceOf(ctx context.Context) Source {
	s, _ := ctx.Value(sourceKey{}).(Source)
	return s
}
