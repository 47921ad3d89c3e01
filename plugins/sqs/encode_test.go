// SPDX-License-Identifier: Apache-2.0

package sqs

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"pgregory.net/rapid"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/pluginapi"
)

var standard, fifo = address{name: "q"}, address{name: "q.fifo"}

func mustEncode(t *testing.T, to address, out pluginapi.Outgoing) message {
	t.Helper()
	m, err := encode(&out, to)
	check(t, err)
	return m
}

func TestOnlyBodiesThatAWSRefusesAreEncoded(t *testing.T) {
	const allowed = "\t\n\r \x7f\ud7ff\ue000\ufffd\U00010000\U0010ffff"
	for payload, want := range map[string]string{
		allowed: allowed, "-": "-", "": "empty-",
		"\x00": "base64AA==", "\x1f": "base64Hw==", "\xff": "base64/w==", "\ufffe": "base6477++", "\uffff": "base6477+/", "\xed\xa0\x80": "base647aCA",
	} {
		m := mustEncode(t, standard, servicetest.Message("q", payload))
		if got := m.attributes["longshore.encoding"].Value + m.body; got != want {
			t.Errorf("%q: got %q, want %q", payload, got, want)
		}
	}
}

func TestOnlyHeadersThatAWSRefusesArePacked(t *testing.T) {
	longest := strings.Repeat("n", 256)
	for name, want := range map[string]bool{
		"a.b_C-1": false, "awsome": false, longest: false,
		longest + "n": true, "": true, "aWs.x": true, "AMAZON.x": true, ".a": true, "a.": true, "a..b": true, "a:b": true, "ü": true,
	} {
		m := mustEncode(t, standard, servicetest.Message("q", "x", name, "v"))
		if _, packed := m.attributes["longshore.headers"]; packed != want {
			t.Errorf("%q: got packed %v, want %v", name, packed, want)
		}
	}
	ten := strings.Split("a1b1c1d1e1f1g1h1i1j1", "")
	if m := mustEncode(t, standard, servicetest.Message("q", "x", ten...)); m.attributes["j"].Value != "1" {
		t.Errorf("got %v, want ten plain attributes", m.attributes)
	}
}

func TestTopicRefusesSurplusHeadersInsteadOfHidingThemFromFilters(t *testing.T) {
	for payload, want := range map[string]bool{"text": false, "\x00": true} {
		out := servicetest.Message(topic, payload, strings.Split("a1b1c1d1e1f1g1h1i1j1", "")...)
		if _, err := encode(&out, address{isTopic: true}); hasCode(err, core.FaultTooLarge) != want {
			t.Errorf("%q with ten headers: got %v, want refused %v", payload, err, want)
		}
	}
}

func TestSizeLimitIncludesTheAttributes(t *testing.T) {
	out := servicetest.Message("q", strings.Repeat("x", 1_048_576-len("nStringv")), "n", "v")
	mustEncode(t, standard, out)
	out.Message.Payload = append(out.Message.Payload, 'x')
	if _, err := encode(&out, standard); !hasCode(err, core.FaultTooLarge) {
		t.Errorf("got %v, want too large", err)
	}
}

func TestAnyMessageIsValidForAWSAndDecodesUnchanged(t *testing.T) {
	value := rapid.OneOf(rapid.SliceOfN(rapid.Byte(), 0, 200), rapid.SliceOfBytesMatching(`[a-z]{1,200}`))
	name := rapid.OneOf(rapid.StringMatching(`[a-zA-Z]`), rapid.SampledFrom([]string{keyHeader, headersAttribute, encodingAttribute, "a b"}))
	sorted := func(h core.Headers) core.Headers {
		return slices.SortedStableFunc(slices.Values(h), func(a, b core.Header) int {
			return strings.Compare(strings.ToLower(a.Name), strings.ToLower(b.Name))
		})
	}
	rapid.Check(t, func(t *rapid.T) {
		out := pluginapi.Outgoing{Message: core.Message{Payload: value.Draw(t, "payload")}, DedupID: string(value.Draw(t, "id"))}
		for range rapid.IntRange(0, 40).Draw(t, "headers") {
			out.Message.Headers = append(out.Message.Headers, core.Header{Name: name.Draw(t, "name"), Value: value.Draw(t, "value")})
		}
		m, err := encode(&out, fifo)
		if err != nil || len(m.attributes) > 10 || !isText(m.body) || !validID.MatchString(m.group) || !validID.MatchString(m.dedupID) {
			t.Fatalf("got %+v and %v", m, err)
		}
		for name, a := range m.attributes {
			if a.Value == "" || !a.isBinary() && !isText(a.Value) {
				t.Fatalf("attribute %s is %q", name, a)
			}
		}
		got, fault := m.decode(fifo)
		if diff := cmp.Diff(sorted(got.Headers), sorted(out.Message.Headers), cmpopts.EquateEmpty()); diff != "" || fault != nil || !bytes.Equal(got.Payload, out.Message.Payload) {
			t.Fatalf("got %q and %v; headers (-got +want):\n%s", got.Payload, fault, diff)
		}
	})
}

func TestOnlyIDsThatAWSRefusesAreHashed(t *testing.T) {
	longest := strings.Repeat("!~", 64)
	for id, want := range map[string]bool{longest: false, longest + "x": true, "a b": true, "ü": true} {
		if hashed := toID(id) != id; hashed != want {
			t.Errorf("%q: got hashed %v, want %v", id, hashed, want)
		}
	}
}

func TestUnkeyedMessageSharesAGroupOnlyWithItsDuplicates(t *testing.T) {
	group := func(id string) string { return mustEncode(t, fifo, pluginapi.Outgoing{DedupID: id}).group }
	if got := []string{group("a"), group("a"), group(""), group("")}; got[0] != got[1] || got[2] == got[3] {
		t.Errorf("got %q, want only the first two to be equal", got)
	}
}

func TestGroupOverridesAForeignKeyOnlyOnAFIFOQueue(t *testing.T) {
	m := message{body: "x", group: "group", attributes: map[string]attribute{keyHeader: {stringType, "key"}}}
	for from, want := range map[address]string{standard: "key", fifo: "group"} {
		if got, _ := m.decode(from); got.Headers.Value(keyHeader) != want {
			t.Errorf("%s: got %v, want the key %q", from.name, got.Headers, want)
		}
	}
}

func TestForwardKeepsTheTypesOfUnchangedAttributes(t *testing.T) {
	original := message{attributes: map[string]attribute{"kept": {"Number", "1"}, "changed": {"Number", "1"}}}
	out := servicetest.Message("q", "x", "kept", "1", "changed", "one")
	out.Carry = original.carry(standard)
	if got, want := fmt.Sprint(mustEncode(t, standard, out).attributes), "map[changed:{String one} kept:{Number 1}]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestForwardKeepsTheGroupOfAFairQueueOnly(t *testing.T) {
	received := message{body: "x", group: "tenant"}
	for from, want := range map[address]string{standard: "tenant", fifo: ""} {
		forward := pluginapi.Outgoing{Carry: received.carry(from)}
		forward.Message, _ = received.decode(from)
		if got := mustEncode(t, standard, forward).group; got != want {
			t.Errorf("from %s: got the group %q, want %q", from.name, got, want)
		}
	}
}

func TestUnwrapNamesTheNotification(t *testing.T) {
	const body = `{"Type": "Notification", "MessageId": "n", "TopicArn": "t", "Message": "x",
		"MessageAttributes": {"sns-message-id": {"Type": "String", "Value": "earlier"}}}`
	m := unwrapSNS(message{body: body, attributes: map[string]attribute{}})
	got, _ := m.decode(standard)
	servicetest.Expect(t, "message", []string{servicetest.Text("q", got.Payload, got.Headers)}, "q x sns-message-id=n sns-topic-arn=t")
}

func TestUnwrapLeavesOtherMessagesAlone(t *testing.T) {
	for _, body := range []string{
		"text", "null", `{"Type": "Notification", "Message": "of an application"}`,
		`{"Type": "SubscriptionConfirmation", "TopicArn": "t", "Message": "m"}`,
	} {
		if got := unwrapSNS(message{body: body}).body; got != body {
			t.Errorf("got %s, want %s", got, body)
		}
	}
}

func FuzzUndecodableMessageStaysWhole(f *testing.F) {
	f.Add("not base64", "base64", "")
	f.Add("not empty", "empty", "")
	f.Add("x", "gzip", "")
	f.Add("eA==", "base64", "AAAA")
	f.Add(`{"Type":"Notification","TopicArn":"t","Message":"","MessageAttributes":{"a":{"Type":"Binary","Value":"eA=="}}}`, "", "")
	f.Fuzz(func(t *testing.T, body, encoding, headers string) {
		m := unwrapSNS(message{body: body, attributes: map[string]attribute{encodingAttribute: {stringType, encoding}, headersAttribute: {stringType, headers}}})
		got, fault := m.decode(standard)
		if fault != nil && (string(got.Payload) != m.body || len(got.Headers) != len(m.attributes)) {
			t.Errorf("got %v from %+v", got, m)
		}
	})
}
