// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// headerCases send headers that transports often corrupt. The headers must arrive byte
// for byte, or the publish must be refused.
func headerCases() []Case {
	newCase := func(id, claim string, sets func(t *Trial) []headerSet) Case {
		return Case{
			ID: "publish/headers-" + id, Section: sectionPublishing,
			Claim:   claim + " arrive byte for byte, or the publish is refused.",
			Fix:     "Pass headers through unchanged and refuse a message whose headers the transport cannot carry. Make headers, repeats, header_order and max_headers match what it can.",
			Applies: ifPublishes, Needs: needCollect,
			Run: func(t *Trial) { t.checkHeaderSets(sets(t)) },
		}
	}
	return []Case{
		newCase("bytes", "Binary header values", func(*Trial) []headerSet {
			every := make([]byte, 256)
			for i := range every {
				every[i] = byte(i)
			}
			return []headerSet{
				{name: "plain text", headers: core.Headers{{Name: "x-plain", Value: []byte("value 1")}}, requiredIn: carriesTextHeaders},
				{name: "every byte", headers: core.Headers{{Name: "x-bytes", Value: every}}, requiredIn: carriesBinaryHeaders},
				{name: "bytes that are not UTF-8", headers: core.Headers{{Name: "x-bytes", Value: []byte{0xff, 0xfe, 0x80}}}, requiredIn: carriesBinaryHeaders},
				{name: "line breaks, separators and quotes", headers: core.Headers{{Name: "x-text", Value: []byte("a\r\nb: c; d, \"e\"\x00\t%20\\")}}, requiredIn: carriesBinaryHeaders},
				{name: "spaces at both ends", headers: core.Headers{{Name: "x-space", Value: []byte("  in between  ")}}, requiredIn: carriesBinaryHeaders},
				{name: "UTF-8", headers: core.Headers{{Name: "x-utf8", Value: []byte("größer als 5 €, 日本")}}, requiredIn: carriesBinaryHeaders},
				{name: "a value of 4 KiB", headers: core.Headers{{Name: "x-long", Value: bytes.Repeat([]byte("l"), 4<<10)}}, requiredIn: carriesTextHeaders},
			}
		}),
		newCase("repeats", "Repeated headers, in order,", func(t *Trial) []headerSet {
			requiredIn := carriesTextHeaders
			if !t.Info.Publishing.Repeats {
				requiredIn = nil
			}
			return []headerSet{
				{name: "repeated names", requiredIn: requiredIn, headers: core.Headers{
					{Name: "x-tag", Value: []byte("b")}, {Name: "x-other", Value: []byte("1")}, {Name: "x-tag", Value: []byte("a")}, {Name: "x-tag", Value: []byte("b")},
					{Name: "x-list", Value: []byte("2")}, {Name: "x-list", Value: []byte("1")},
				}},
				{name: "names that differ in case", requiredIn: requiredIn, headers: core.Headers{{Name: "X-Tag", Value: []byte("1")}, {Name: "x-tag", Value: []byte("2")}}},
			}
		}),
		newCase("empty", "Empty header values", func(*Trial) []headerSet {
			return []headerSet{
				{name: "an empty value between others", requiredIn: carriesBinaryHeaders, headers: core.Headers{
					{Name: "x-a", Value: []byte("1")}, {Name: "x-empty", Value: []byte{}}, {Name: "x-b", Value: []byte("2")},
				}},
				{name: "an empty name", headers: core.Headers{{Name: "", Value: []byte("nameless")}}},
				{name: "an empty list", headers: nil, requiredIn: anyHeaderMode},
			}
		}),
		newCase("names", "Mixed-case and non-ASCII header names", func(*Trial) []headerSet {
			return []headerSet{
				{name: "upper and lower case", requiredIn: carriesTextHeaders, headers: core.Headers{{Name: "X-Mixed-Case", Value: []byte("v")}}},
				{name: "non-ASCII names", headers: core.Headers{{Name: "größe", Value: []byte("v")}, {Name: "大きさ", Value: []byte("w")}}},
				{name: "separators in a name", headers: core.Headers{{Name: "a b:c;d=e", Value: []byte("v")}}},
				{name: "a name of 300 bytes", headers: core.Headers{{Name: strings.Repeat("n", 300), Value: []byte("v")}}},
				{name: "names that longshore uses", requiredIn: carriesTextHeaders, headers: core.Headers{
					{Name: "content-type", Value: []byte("application/json")}, {Name: "x-ruststream-retry-count", Value: []byte("3")}, {Name: "x-longshore-reason", Value: []byte("drop")},
				}},
			}
		}),
		newCase("many", "As many headers as the destination allows", func(t *Trial) []headerSet {
			limit := t.Info.Publishing.MaxHeaders
			n := 64
			if limit > 0 {
				n = limit
			}
			sets := []headerSet{{name: fmt.Sprintf("%d entries", n), headers: manyHeaders(n), requiredIn: carriesTextHeaders}}
			if limit > 0 && limit < frame.MaxHeaders {
				sets = append(sets, headerSet{name: fmt.Sprintf("%d headers (one more than max_headers)", limit+1), headers: manyHeaders(limit + 1), wantRefused: true})
			}
			return sets
		}),
	}
}

func manyHeaders(n int) core.Headers {
	hs := make(core.Headers, n)
	for i := range hs {
		hs[i] = core.Header{Name: fmt.Sprintf("x-%d", i), Value: fmt.Appendf(nil, "%d", i)}
	}
	return hs
}

// headerSet is a list of headers to publish, with the expected receipt.
type headerSet struct {
	name        string
	headers     core.Headers
	requiredIn  func(core.HeaderMode) bool // reports whether a header mode must accept the set; nil if refusing is always allowed
	wantRefused bool
}

func anyHeaderMode(core.HeaderMode) bool        { return true }
func carriesTextHeaders(m core.HeaderMode) bool { return m != core.HeadersNone }
func carriesBinaryHeaders(m core.HeaderMode) bool {
	return m == core.HeadersNativeBytes || m == core.HeadersEnveloped
}

// checkHeaderSets publishes one message for each set and checks the headers that
// arrive.
func (t *Trial) checkHeaderSets(sets []headerSet) {
	p := t.StartConnected()
	c := t.Collect(p)
	pub := p.Publisher()
	ms := t.Messages(t.Destination(), len(sets), 0)
	out := Outgoing(ms...)
	for i, set := range sets {
		out[i].Message.Headers = set.headers
	}
	var keys []string
	mode := t.Info.Publishing.Headers
	for i, s := range pub.PublishAndWait(out...) {
		set := &sets[i]
		switch s.Receipt.Status {
		case frame.ReceiptConfirmed:
			if set.wantRefused {
				t.Errorf("a message with %s was CONFIRMED, want REFUSED", set.name)
			}
			keys = append(keys, keyOf(ms[i].Payload))
		case frame.ReceiptRefused:
			if set.requiredIn != nil && set.requiredIn(mode) && !set.wantRefused && t.withinLimits(ms[i], set.headers) {
				t.Errorf("headers with %s were REFUSED, want CONFIRMED because the header mode is %v: %v", set.name, mode, s.Receipt.Fault)
			}
			if f := s.Receipt.Fault; f == nil || f.Message == "" {
				t.Errorf("headers with %s were REFUSED without a fault that says why", set.name)
			}
		default:
			t.Errorf("headers with %s got the receipt %s, want CONFIRMED or REFUSED: %v", set.name, receiptName(s.Receipt.Status), s.Receipt.Fault)
		}
	}
	first, _ := c.Await(keys)
	for i, set := range sets {
		if a, ok := first[keyOf(ms[i].Payload)]; ok {
			t.compareHeaders(set.name, a.Headers, set.headers)
		}
	}
	c.Stop()
	p.Close()
}

// withinLimits reports whether m would fit the destination's limits if it had the given
// headers.
func (t *Trial) withinLimits(m core.Message, hs core.Headers) bool {
	m.Headers = hs
	p := t.Info.Publishing
	return t.fitsDestination(int64(frame.Weight(&m))) && (p.MaxHeaders == 0 || len(hs) <= p.MaxHeaders)
}

// compareHeaders compares received headers with those sent. It ignores headers that the
// transport added. It ignores the order of different names unless the destination
// declares header_order.
func (t *Trial) compareHeaders(what string, got, want core.Headers) {
	sent := map[string]bool{}
	for _, h := range want {
		sent[h.Name] = true
	}
	own := got[:0:0]
	for _, h := range got {
		if sent[h.Name] {
			own = append(own, h)
		}
	}
	own, want = t.comparableHeaders(own), t.comparableHeaders(want)
	for i, h := range want {
		switch {
		case i >= len(own):
			t.Errorf("headers with %s: header %q did not arrive; %d of %d did", what, h.Name, len(own), len(want))
			return
		case own[i].Name != h.Name:
			t.Errorf("headers with %s: header %q arrived instead of %q", what, own[i].Name, h.Name)
			return
		case !bytes.Equal(own[i].Value, h.Value):
			t.Errorf("headers with %s: header %q arrived as %.80q, want %.80q", what, h.Name, own[i].Value, h.Value)
		}
	}
	if len(own) > len(want) {
		t.Errorf("headers with %s: %d arrived, want %d", what, len(own), len(want))
	}
}

// comparableHeaders returns hs sorted by name, or unchanged if the destination declares
// header_order. The values of a repeated name keep their order.
func (t *Trial) comparableHeaders(hs core.Headers) core.Headers {
	if p := t.Info.Publishing; p != nil && p.HeaderOrder {
		return hs
	}
	return slices.SortedStableFunc(slices.Values(hs), func(a, b core.Header) int { return strings.Compare(a.Name, b.Name) })
}
