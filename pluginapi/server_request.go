// SPDX-License-Identifier: Apache-2.0

package pluginapi

import (
	"context"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/guard"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// Request publishes a request and waits for its reply.
func (s *server) Request(ctx context.Context, r *transportpb.RequestRequest) (*transportpb.RequestResponse, error) {
	d, conn, err := s.requireConn("request")
	if err != nil {
		return nil, err
	}
	requester, ok := conn.(Requester)
	if !ok || !d.spec.Requests {
		return nil, newFault(core.FaultUnsupported, "request: transport %s does not support requests", d.spec.Name)
	}
	out := outgoingFromProto(r.GetOutgoing())
	validator := publishValidator{spec: &d.spec, validOptions: &s.validOptions}
	if f := validator.validate(out, int64(frame.Weight(&out.Message))); f != nil {
		return nil, f
	}
	if t := time.Duration(r.GetTimeout()); t > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, t)
		defer cancel()
	}
	m := Outgoing{
		Message: out.Message, Purpose: purposeFromWire(out.Purpose), Carry: out.Carry, DeliverAfter: out.DeliverAfter,
		DedupID: out.DedupID, Options: Options{raw: out.Options, typ: d.spec.Publish.typ},
	}
	var reply core.Message
	if f := guard.Transport(s.log, "Request", func() { reply, err = requester.Request(ctx, m) }); f != nil {
		return nil, f
	}
	if err != nil {
		return nil, toFault("request", err)
	}
	if size := frame.Weight(&reply); size > frame.MaxPayload {
		// Do not use FaultTooLarge, which would wrongly tell the host that the request
		// was not sent.
		return nil, newFault(core.FaultExhausted, "request: the reply has %d bytes, the limit is %d", size, frame.MaxPayload)
	}
	return &transportpb.RequestResponse{Reply: convert.FromMessage(reply)}, nil
}

func outgoingFromProto(p *transportpb.Outgoing) *frame.Outgoing {
	m := &frame.Outgoing{
		ID: p.GetId(), Purpose: uint8(purposeFromProto(p.GetPurpose())), Carry: p.GetCarry(),
		DeliverAfter: time.Duration(p.GetDeliverAfter()), DedupID: p.GetDedupId(), Options: p.GetOptions(),
	}
	m.Message.Name, m.Message.Payload = p.GetName(), p.GetPayload()
	for _, h := range p.GetHeaders() {
		m.Message.Headers = append(m.Message.Headers, core.Header{Name: h.GetName(), Value: h.GetValue()})
	}
	return m
}
