// SPDX-License-Identifier: Apache-2.0

package zmq_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/go-zeromq/zmq4"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/zmq/settings"
)

func framed(framing string, set settings.Settings) settings.Settings {
	set.Framing = framing
	return set
}

func TestDefaultFramingWarnsOfOtherShapes(t *testing.T) {
	for _, tt := range []struct {
		pattern string
		kind    zmq4.SocketType
		frames  []string
		count   int // the frame count in the warning; 0 for no warning
	}{
		{settings.PatternQueue, zmq4.Push, []string{"jobs", "", "x"}, 0},
		{settings.PatternQueue, zmq4.Push, []string{`{"id":7}`}, 1},
		{settings.PatternQueue, zmq4.Push, []string{"jobs", "x"}, 2},
		{settings.PatternQueue, zmq4.Push, []string{"jobs", "", "x", "fourth"}, 4},
		{settings.PatternFanOut, zmq4.Pub, []string{"temp 21.5"}, 1},
		{settings.PatternFanOut, zmq4.Pub, []string{"temp", "\xff\x00", "\x01\x00\x00\x00"}, 3},
		{settings.PatternRPC, zmq4.Req, []string{"", "Hello"}, 1},
		{settings.PatternRPC, zmq4.Req, []string{"", "ask", "", "x"}, 0},
	} {
		b := connect(t, binds(tt.pattern, anyPort), reading("temp"))
		p, began := dialPeer(t, b.address(), tt.kind, ""), time.Now()
		for range 50 {
			p.send(tt.frames...)
		}
		b.take(b.subscribe("temp"), 50)
		n := len(b.log.Lines("WARN", "set framing", fmt.Sprint("frames=", tt.count)))
		if n != len(b.log.Lines("WARN")) || (n > 0) != (tt.count > 0) || n > 1+int(time.Since(began)/time.Second) {
			t.Errorf("%q: logged %s", tt.frames, b.log)
		}
	}
}

func TestUndecodableMessagesKeepAllFrames(t *testing.T) {
	for _, tt := range []struct {
		framing string
		frames  []string
		want    string
	}{
		{settings.FramingRaw, []string{"a", ""}, `["YQ==",""]`},
		{settings.FramingTopic, []string{"a"}, `["YQ=="]`},
		{settings.FramingTopic, []string{"\xff", "a"}, `["/w==","YQ=="]`},
	} {
		b := connect(t, framed(tt.framing, binds(settings.PatternQueue, anyPort)), reading("jobs"))
		dialPeer(t, b.address(), zmq4.Push, "").send(tt.frames...)
		d := b.take(b.subscribe("jobs"), 1)[0]
		if d.Undecodable == nil || !strings.Contains(d.Undecodable.Message, "set framing") || string(d.Message.Payload) != tt.want {
			t.Errorf("%s %q: got %s, %v", tt.framing, tt.frames, d.Message.Payload, d.Undecodable)
		}
	}
}

func TestMaxMessageCountsEncodedMultipart(t *testing.T) {
	set := framed(settings.FramingMultipart, binds(settings.PatternQueue, anyPort))
	set.MaxMessage = 100
	b := connect(t, set, reading("jobs"))
	dialPeer(t, b.address(), zmq4.Push, "").send(strings.Repeat("x", 90))
	if f := b.take(b.subscribe("jobs"), 1)[0].Undecodable; f == nil || f.Code != core.FaultTooLarge {
		t.Errorf("got %v", f)
	}
}

func TestMultipartRefusesOtherPayloads(t *testing.T) {
	b := connect(t, framed(settings.FramingMultipart, binds(settings.PatternFanOut, anyPort)), pluginapi.Usage{})
	for _, payload := range []string{"", "text", "[]", "null", `["%"]`, "[" + strings.Repeat(`"",`, 1024) + `""]`} {
		if f := b.publish(servicetest.Message("x", payload))[0].Fault; f == nil || !strings.Contains(f.Message, "JSON array") {
			t.Errorf("%.20q: got %v", payload, f)
		}
	}
}

func TestPlainFramingsCarryNoHeaders(t *testing.T) {
	for _, framing := range []string{settings.FramingRaw, settings.FramingTopic, settings.FramingMultipart} {
		set := framed(framing, binds(settings.PatternFanOut, anyPort))
		u := pluginapi.Usage{Destinations: []pluginapi.Target{{Name: "x"}}}
		if got := configure(t, set, nil).Inspect(u).Destinations[0].Publishing.Headers; got != core.HeadersNone {
			t.Errorf("%s: header mode %v", framing, got)
		}
		b := connect(t, set, u)
		forward := servicetest.Message("x", `[""]`, "k", "v")
		retry := forward
		retry.Purpose = pluginapi.PurposeRetry
		r := b.publish(forward, forward, retry)
		if r[0].Status != pluginapi.ReceiptConfirmed || r[2].Status != pluginapi.ReceiptRefused || len(b.log.Lines("WARN", "cannot carry headers")) != 1 {
			t.Errorf("%s: receipts %+v, log %s", framing, r, b.log)
		}
	}
}

func TestReconnectedREQGetsNoOldReply(t *testing.T) {
	b := connect(t, framed(settings.FramingRaw, binds(settings.PatternRPC, anyPort)), reading("ask"))
	s := b.subscribe("ask")
	first := dialPeer(t, b.address(), zmq4.Req, "me")
	first.send("", "old")
	old := b.take(s, 1)[0].Message
	first.nc.Close()
	second := dialPeer(t, b.address(), zmq4.Req, "me")
	second.send("", "new")
	current := b.take(s, 1)[0].Message
	b.publish(replyTo(old, "to old"))
	b.mustPublish(replyTo(current, "to new"))
	second.expect("", "to new")
}

func TestDroppedMessagesAreCounted(t *testing.T) {
	b := connect(t, binds(settings.PatternQueue, anyPort), reading("jobs"))
	p := dialPeer(t, b.address(), zmq4.Push, "")
	p.writeRaw(strings.Repeat("\x01\x04jobs\x01\x00\x00\x01x", 4))
	b.take(b.subscribe("jobs"), 1)
	b.mustPublish(servicetest.Message("jobs", "own"))
	p.nc.Close()
	b.end()
	if got := b.lost.Total(); got != 4 {
		t.Errorf("%d lost, want 4", got)
	}
}
