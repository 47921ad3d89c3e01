// SPDX-License-Identifier: Apache-2.0

package pluginapi

import (
	"context"
	"strings"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/guard"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// maxDefinition limits the bytes of a schema, so that the response stays below frame.MaxControl.
const maxDefinition = 1 << 20

// FindSchema asks the transport for the schema that a delivery refers to.
func (s *server) FindSchema(ctx context.Context, r *transportpb.FindSchemaRequest) (*transportpb.FindSchemaResponse, error) {
	const call = "find schema"
	d, conn, err := s.requireConn(call)
	if err != nil {
		return nil, err
	}
	finder, ok := conn.(SchemaFinder)
	if !ok {
		return nil, newFault(core.FaultUnsupported, "%s: transport %s has no schemas", call, d.spec.Name)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.ctx, cancel)()
	var format, definition string
	if f := guard.Transport(s.log, "FindSchema", func() { format, definition, err = finder.FindSchema(ctx, r.GetReference()) }); f != nil {
		return nil, f
	}
	definition = strings.ToValidUTF8(definition, "\uFFFD")
	if err == nil && len(definition) > maxDefinition {
		err = newFault(core.FaultTooLarge, "the schema has %d bytes, the limit is %d; split it, or handle []byte", len(definition), maxDefinition)
	}
	if err != nil {
		return &transportpb.FindSchemaResponse{Fault: convert.FromFault(truncateFault(toFault(call, err)))}, nil
	}
	return &transportpb.FindSchemaResponse{Format: format, Definition: definition}, nil
}
