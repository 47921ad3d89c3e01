// SPDX-License-Identifier: Apache-2.0

//go:build unix

package e2e

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/internal/testkit/memory/settings"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// maxMessageSize is the limit on payload plus headers.
const maxMessageSize = 64 << 20

// largeMessage returns a message with the given payload size, header count and header
// value size.
func largeMessage(payload, headers, value int) core.Message {
	m := core.Message{Payload: make([]byte, payload)}
	for i := range min(payload, 1<<16) {
		m.Payload[i] = byte(i >> 8)
	}
	for done := 1 << 16; done < payload; done *= 2 { // repeat the pattern
		copy(m.Payload[done:], m.Payload[:done])
	}
	for i := range headers {
		m.Headers = append(m.Headers, core.Header{Name: fmt.Sprintf("h%04d", i), Value: bytes.Repeat([]byte{byte('a' + i%26)}, value)})
	}
	return m
}

// digest returns a hash of a message's content.
func digest(m core.Message) string {
	h := sha256.New()
	fmt.Fprintf(h, "%d ", len(m.Payload))
	h.Write(m.Payload)
	for _, hd := range m.Headers {
		fmt.Fprintf(h, "%q=%q;", hd.Name, hd.Value)
	}
	return fmt.Sprintf("%d bytes, %d headers, %x", len(m.Payload), len(m.Headers), h.Sum(nil)[:8])
}

// Messages of 5 and 64 MiB, and one with 1 MiB in 3000 headers, pass unchanged from plugin to host
// and back. A message over the limit is refused with an error that gives its size and the limit.
// The plugin keeps running, and the next message is delivered.
func TestLargeMessages(t *testing.T) {
	if testing.Short() {
		t.Skip("needs messages of the largest size; make test runs it")
	}
	t.Parallel()
	fits := []core.Message{
		largeMessage(5<<20, 0, 0), largeMessage(10, 3000, 350-5), largeMessage(maxMessageSize-10*(5+95), 10, 95),
	}
	tooLarge := []core.Message{largeMessage(maxMessageSize-10*100+1, 10, 95), largeMessage(0, frame.MaxHeaders+1, 0)}
	b := newMemoryBroker(t)
	s := newService(t)
	in := b.attach(s, "mem", b.Settings.With("orders", settings.Queue()))
	var received []string
	var failed []error
	publisher := host.To[core.Message](s.Host, in.To("out"))
	host.Handle(in.Subscription("orders"), func(ctx context.Context, m *host.Message[core.Message]) error {
		received = append(received, digest(m.Value))
		_, err := publisher.Publish(ctx, m.Value)
		if err != nil {
			failed = append(failed, err)
		}
		return nil
	})
	s.serve()
	plugin := b.client("mem").PID()
	var want []string
	for _, m := range fits {
		b.Publish("orders", memory.Message{Payload: m.Payload, Headers: m.Headers})
		want = append(want, digest(m))
		b.WaitIdle(t, s.Host)
	}
	if diff := cmp.Diff(want, received); diff != "" || len(failed) > 0 {
		t.Errorf("from plugin to host (-want +got):\n%s%v", diff, failed)
	}
	var got []string
	for _, m := range b.Published("out") {
		got = append(got, digest(core.Message{Payload: m.Payload, Headers: m.Headers}))
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("from host to plugin (-want +got):\n%s", diff)
	}

	for _, m := range tooLarge {
		_, err := publisher.Publish(b.ctx, m)
		var refused *host.PublishError
		var fault *core.Fault
		if !errors.As(err, &refused) || refused.MaybeSent || !errors.As(err, &fault) || fault.Code != core.FaultTooLarge {
			t.Errorf("publishing %s: got %v", digest(m)[:20], err)
			continue
		}
		if size := len(m.Payload) + m.Headers.Size(); len(m.Headers) <= frame.MaxHeaders &&
			(!strings.Contains(err.Error(), fmt.Sprint(size)) || !strings.Contains(err.Error(), fmt.Sprint(maxMessageSize))) {
			t.Errorf("%v does not name %d and %d", err, size, maxMessageSize)
		}
	}
	// Test only the first oversized message as a delivery. The memory broker cannot carry the one with too many headers.
	tooLarge = tooLarge[:1]
	for _, m := range tooLarge {
		b.Publish("orders", memory.Message{Payload: m.Payload, Headers: m.Headers})
	}
	b.Publish("orders", memory.Text("next"))
	b.WaitIdle(t, s.Host)
	lines := s.log.withCode("L-DEC", "orders")
	if len(lines) != len(tooLarge) {
		t.Errorf("got %d undecodable messages, want %d: %v", len(lines), len(tooLarge), lines)
	}
	for _, l := range lines {
		if !strings.Contains(l.text("error"), fmt.Sprint(maxMessageSize)) {
			t.Errorf("%v does not name the limit", l)
		}
	}
	if a := b.Totals("orders"); a.Acked != len(fits)+len(tooLarge)+1 || s.counters("orders").DeadLettered != uint64(len(tooLarge)) {
		t.Errorf("got the broker totals %v, want the oversized message dead-lettered and all acked", a)
	}
	if c := b.client("mem"); c.PID() != plugin || c.Generation() != 1 {
		t.Errorf("got the plugin process %d in generation %d, want no restart", c.PID(), c.Generation())
	}
	s.shutdown()
}
