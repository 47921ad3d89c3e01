// SPDX-License-Identifier: Apache-2.0

package service

import (
	"strings"
	"testing"

	"github.com/longshore-go/longshore/host"
)

func TestAdviceAboutRepliesUsesTheFilesFields(t *testing.T) {
	f := load(t, "endpoints: {e: {transport: zmq}}\nsubscriptions: [{from: e, name: in, reply: true, exec: cat}]")
	got := FormatFinding(f, host.Finding{
		Endpoint: "e", Subscription: "in", Option: "ReplyOn", Message: "retries arrive here", Fix: "add ReplyOn with endpoint rpc",
	})
	if want := "reply: retries arrive here; replace retry_to with retry: local on endpoint rpc"; !strings.HasSuffix(got, want) {
		t.Errorf("got %q, want it to end with %q", got, want)
	}
}
