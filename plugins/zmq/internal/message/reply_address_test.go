// SPDX-License-Identifier: Apache-2.0

package message_test

import (
	"strings"
	"testing"

	"github.com/longshore-go/longshore/plugins/zmq/internal/message"
)

func TestSplitEnvelope(t *testing.T) {
	const id = "\x00abcd"
	for _, tt := range []struct {
		framing message.Framing
		fromREQ bool
		frames  string // the message's frames, separated by "|"
		want    int
	}{
		{message.Headers, false, "name||body", 0},
		{message.Headers, false, "name||body|extra", 0},
		{message.Headers, false, "|name||body", 1},
		{message.Headers, false, "a|b||name||body", 3},
		{message.Headers, false, id + "|name||body", 1},
		{message.Headers, false, id + "||body", 2},
		{message.Headers, true, "seq||body", 2},
		{message.Raw, false, "", 0},
		{message.Raw, false, id, 0},
		{message.Raw, false, "a||", 2},
		{message.Raw, false, strings.Repeat("a|", 16) + "|body", 0},
		{message.Raw, false, strings.Repeat("a", 256) + "||body", 0},
		{message.Topic, false, "|body", 0},
		{message.Topic, false, id + "|body", 0},
		{message.Multipart, false, id + "|body", 0},
		{message.Multipart, false, id + "||a||b", 2},
	} {
		all := frames(strings.Split(tt.frames, "|")...)
		envelope, body := tt.framing.SplitEnvelope(all, tt.fromREQ)
		if len(envelope) != tt.want || len(body) != len(all)-tt.want {
			t.Errorf("framing %d, %q: envelope %q, want %d frames", tt.framing, tt.frames, envelope, tt.want)
		}
	}
}
