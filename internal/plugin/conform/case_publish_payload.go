// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"bytes"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// payloadCases send payloads of boundary sizes.
func payloadCases() []Case {
	size := func(id, claim string, bytes func(info *PluginInfo) int) Case {
		return Case{
			ID: "publish/payload-" + id, Section: sectionLimits, Claim: claim,
			Fix: "Pass payloads through as raw bytes. Declare the real size limit as max_bytes, and refuse larger messages with a permanent TOO_LARGE fault.",
			Applies: allConditions(ifPublishes, func(info *PluginInfo) string {
				if n := bytes(info); n < 0 {
					return "the destination has no size limit below the protocol's"
				}
				return ""
			}),
			Needs: needCollect,
			Run:   func(t *Trial) { t.checkPayloadSize(bytes(t.Info)) },
		}
	}
	fixed := func(n int) func(*PluginInfo) int { return func(*PluginInfo) int { return n } }
	return []Case{
		size("0", "An empty payload arrives empty.", fixed(0)),
		size("1", "Any one-byte payload arrives unchanged.", fixed(1)),
		size("5mib", "A 5 MiB payload arrives unchanged, or is refused if it exceeds max_bytes.", fixed(5<<20)),
		size("max", "A payload as large as the destination allows arrives byte for byte.", func(info *PluginInfo) int { return int(maxPayload(info)) }),
		size("over", "A payload one byte over max_bytes is REFUSED as TOO_LARGE, and the next message succeeds.", func(info *PluginInfo) int {
			if maxPayload(info) >= frame.MaxPayload {
				return -1
			}
			return int(maxPayload(info)) + 1
		}),
		{
			ID: "publish/payload-null", Section: sectionPublishing,
			Claim: "A null value arrives with the header " + core.NullHeader + ", and an empty value arrives without it.",
			Fix:   "If the broker has null values, convert between them and an empty payload with the header " + core.NullHeader + ": true. Otherwise pass that header through.",
			Applies: allConditions(ifPublishes, func(info *PluginInfo) string {
				if info.Publishing.Headers == core.HeadersNone {
					return "the destination has no headers"
				}
				return ""
			}),
			Needs: needCollect, Run: caseNullPayload,
		},
	}
}

// maxPayload returns the largest payload that the destination accepts without headers.
func maxPayload(info *PluginInfo) int64 {
	if info.Publishing == nil {
		return 0
	}
	if limit := info.Publishing.MaxBytes; limit > 0 && limit < frame.MaxPayload {
		return limit
	}
	return frame.MaxPayload
}

// largePayload is the size above which timeouts are tripled.
const largePayload = 16 << 20

// checkPayloadSize publishes a payload of n bytes, followed by a small message.
func (t *Trial) checkPayloadSize(n int) {
	if n > largePayload {
		t.Subject.Wait *= 3
	}
	p := t.StartConnected()
	c := t.Collect(p)
	pub := p.Publisher()
	name := t.Destination()
	payload := make([]byte, n)
	for i := range payload {
		payload[i] = byte(i ^ i>>8)
	}
	if n == 1 {
		payload[0] = 0xff
	}
	sent := pub.PublishAndWait(Outgoing(core.Message{Name: name, Payload: payload})...)[0]
	tooLarge := int64(n) > maxPayload(t.Info)
	mayFit := !tooLarge || t.Info.Publishing.Compresses
	// Until it is read, the payload may fill a queue, which then rightly refuses the next message.
	if sent.Receipt.Status == frame.ReceiptConfirmed && mayFit && len(c.Arrivals(1)) == 0 {
		t.Fatalf("a payload of %d bytes was CONFIRMED, but did not arrive within %v", n, t.Subject.Wait)
	}
	followUp := t.Messages(name, 1, 0)
	pub.MustPublish(Outgoing(followUp...)...)
	fault := sent.Receipt.Fault
	switch status := sent.Receipt.Status; {
	case status == frame.ReceiptConfirmed && tooLarge && t.Info.Publishing.Compresses:
		t.Notef("a payload of %d bytes exceeds max_bytes, and fits once it is compressed", n)
	case status == frame.ReceiptConfirmed && tooLarge:
		t.Errorf("a payload of %d bytes was CONFIRMED, want REFUSED because max_bytes is %d", n, t.Info.Publishing.MaxBytes)
	case status == frame.ReceiptRefused && tooLarge:
		if fault == nil || fault.Code != core.FaultTooLarge {
			t.Errorf("a payload of %d bytes was refused with %v, want TOO_LARGE", n, fault)
		} else if fault.Transient {
			t.Errorf("a payload of %d bytes was refused as transient, but retrying cannot help", n)
		}
	case status == frame.ReceiptRefused && n <= 1 && t.isPermanentRefusal(fault):
		t.Notef("a payload of %d bytes is refused: %v", n, fault)
	case status != frame.ReceiptConfirmed:
		t.Errorf("a payload of %d bytes got the receipt %s, want CONFIRMED within max_bytes and REFUSED above it: %v", n, receiptName(status), fault)
	}
	want := 2
	if sent.Receipt.Status != frame.ReceiptConfirmed {
		want = 1
	}
	c.Await(Keys(followUp))
	got := c.Arrivals(want)
	for _, a := range got {
		if a.Key == "" && sent.Receipt.Status == frame.ReceiptConfirmed {
			t.comparePayload(a.Payload, payload)
		}
	}
	if len(got) > want {
		t.reportDuplicate("%d messages arrived, want %d", len(got), want)
	} else if len(got) < want {
		t.Errorf("%d messages arrived, want %d", len(got), want)
	}
	c.Stop()
	p.Close()
}

// caseNullPayload publishes a null value and then an empty one. Neither payload can
// hold a key that identifies it, so the case waits for the first before it sends the
// second.
func caseNullPayload(t *Trial) {
	if t.Info.Loopback {
		t.Subject.Collect = nil // read through the plugin, to test how it delivers null values too
	}
	p := t.StartConnected()
	c := t.Collect(p)
	for i, v := range []struct {
		what    string
		headers core.Headers
	}{{"a null value", core.Headers{{Name: core.NullHeader, Value: []byte("true")}}}, {"an empty value", nil}} {
		m := core.Message{Name: t.Destination(), Headers: v.headers}
		r := p.Publisher().PublishAndWait(Outgoing(m)...)[0].Receipt
		if r.Status == frame.ReceiptRefused && t.isPermanentRefusal(r.Fault) {
			t.Notef("%s is refused: %v", v.what, r.Fault)
			break
		}
		if r.Status != frame.ReceiptConfirmed {
			t.Fatalf("%s got the receipt %s, want CONFIRMED%s", v.what, receiptName(r.Status), faultSuffix(r.Fault))
		}
		got := c.Arrivals(i + 1)
		if len(got) <= i {
			t.Fatalf("%s did not arrive within %v", v.what, t.Subject.Wait)
		}
		if a := got[i]; len(a.Payload) > 0 || a.IsNull() != m.IsNull() {
			t.Errorf("%s arrived with %d bytes and the header %s=%q, want 0 bytes and %q", v.what, len(a.Payload), core.NullHeader, a.Headers.Value(core.NullHeader), m.Headers.Value(core.NullHeader))
		}
	}
	c.Stop()
	p.Close()
}

// isPermanentRefusal reports whether f is a permanent refusal with a reason. A text-only
// transport may refuse a payload in this way.
func (t *Trial) isPermanentRefusal(f *core.Fault) bool {
	return f != nil && f.Message != "" && !f.Transient && (f.Code == core.FaultInvalid || f.Code == core.FaultUnsupported)
}

func (t *Trial) comparePayload(got, want []byte) {
	if bytes.Equal(got, want) {
		return
	}
	at := 0
	for at < min(len(got), len(want)) && got[at] == want[at] {
		at++
	}
	t.Errorf("a payload of %d bytes arrived with %d bytes; it must be unchanged, but first differs at byte %d", len(want), len(got), at)
}
