// SPDX-License-Identifier: Apache-2.0

package pluginapi

import (
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

func TestRequest(t *testing.T) {
	tr := newQueueTransport(fullCapabilities())
	tr.spec.Requests = true
	b := serve(t, tr).connect()
	ask := func(name string) (*transportpb.RequestResponse, error) {
		return b.link.Request(b.ctx, &transportpb.RequestRequest{Outgoing: &transportpb.Outgoing{Name: name, Payload: []byte("x")}})
	}
	r, err := ask("somebody")
	if err != nil || string(r.GetReply().GetPayload()) != "x" {
		t.Errorf("reply %v, %v", r, err)
	}
	if _, err = ask("nobody"); err == nil || toFault("", err).Code != core.FaultNotFound {
		t.Errorf("request to nobody: %v", err)
	}
	if _, err = ask("large"); err == nil || toFault("", err).Code != core.FaultExhausted { // not FaultTooLarge, which means that the request was never sent
		t.Errorf("a reply beyond the limit: %v", err)
	}
	tr = newQueueTransport(fullCapabilities())
	b = serve(t, tr).connect()
	if _, err = ask("somebody"); err == nil || toFault("", err).Code != core.FaultUnsupported {
		t.Errorf("request on a transport without Requests: %v", err)
	}
}
