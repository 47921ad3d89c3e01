// SPDX-License-Identifier: Apache-2.0

package nats

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
)

const testMaxPayload = 1 << 20

func withHeaders(purpose pluginapi.Purpose, pairs ...string) *pluginapi.Outgoing {
	out := &pluginapi.Outgoing{Purpose: purpose, Message: core.Message{Name: "orders"}}
	for i := 0; i < len(pairs); i += 2 {
		out.Message.Headers = append(out.Message.Headers, core.Header{Name: pairs[i], Value: []byte(pairs[i+1])})
	}
	return out
}

func TestUnrepresentableHeadersAreRefusedExceptOnDeadLetters(t *testing.T) {
	for _, h := range [][2]string{{"a b", "v"}, {"a/b", "v"}, {"é", "v"}, {"a", " v"}, {"a", "v\t"}, {"a", "v\nw"}, {"Status", "done"}} {
		if _, err := encode(withHeaders(pluginapi.PurposeApplication, h[:]...), testMaxPayload); err == nil {
			t.Errorf("%q was accepted", h)
		}
		out := withHeaders(pluginapi.PurposeDeadLetter, h[:]...)
		m, err := encode(out, testMaxPayload)
		if err != nil || len(m.Header) != 1 || m.Header.Get(core.EncodedHeader) != out.Message.Headers.Encode() {
			t.Errorf("dead letter with %q: got %+v, %v", h, m, err)
		}
	}
}

func TestServerHeadersJoinThoseEncodedEarlier(t *testing.T) {
	earlier := withHeaders(0, "binary", "\xff").Message.Headers
	m, err := encode(withHeaders(pluginapi.PurposeApplication, core.EncodedHeader, earlier.Encode(), "Nats-Rollup", "all"), testMaxPayload)
	if err != nil {
		t.Fatal(err)
	}
	want := withHeaders(0, core.EncodedHeader, withHeaders(0, "binary", "\xff", "Nats-Rollup", "all").Message.Headers.Encode())
	if diff := cmp.Diff(decodeHeaders(m.Header), want.Message.Headers); diff != "" {
		t.Error(diff)
	}
}

func TestDeadLetterDropsItsCauseToFit(t *testing.T) {
	out := withHeaders(pluginapi.PurposeDeadLetter, "big", strings.Repeat("x", maxHeaderBytes-100), core.StackHeader, strings.Repeat("x", 200), core.ReasonHeader, "why")
	m, err := encode(out, testMaxPayload)
	if err != nil {
		t.Fatal(err)
	}
	if m.Header.Get("big") == "" || m.Header.Get(core.StackHeader) != "" || m.Header.Get(core.ReasonHeader) != "why" {
		t.Errorf("got %d headers, want all but the stack", len(m.Header))
	}
}
