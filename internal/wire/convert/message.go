// SPDX-License-Identifier: Apache-2.0

package convert

import (
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// FromMessage converts m to protobuf without copying the payload or header values.
func FromMessage(m core.Message) *transportpb.Message {
	return &transportpb.Message{Name: ValidUTF8(m.Name), Headers: FromHeaders(m.Headers), Payload: m.Payload}
}

// ToMessage converts p from protobuf without copying the payload or header values.
func ToMessage(p *transportpb.Message) core.Message {
	return core.Message{Name: p.GetName(), Headers: ToHeaders(p.GetHeaders()), Payload: p.GetPayload()}
}

// FromHeaders converts hs to protobuf, in order.
func FromHeaders(hs core.Headers) []*transportpb.Header {
	if len(hs) == 0 {
		return nil
	}
	ps := make([]*transportpb.Header, len(hs))
	for i, h := range hs {
		ps[i] = &transportpb.Header{Name: ValidUTF8(h.Name), Value: h.Value}
	}
	return ps
}

// ToHeaders converts ps from protobuf, in order.
func ToHeaders(ps []*transportpb.Header) core.Headers {
	if len(ps) == 0 {
		return nil
	}
	hs := make(core.Headers, len(ps))
	for i, p := range ps {
		hs[i] = core.Header{Name: p.GetName(), Value: p.GetValue()}
	}
	return hs
}
