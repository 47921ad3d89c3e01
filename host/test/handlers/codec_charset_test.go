// SPDX-License-Identifier: Apache-2.0

package handlers_test

import (
	"context"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
)

const latin1JSON = "application/json; charset=iso-8859-1"

func TestRoutedJSONIsReadInItsCharset(t *testing.T) {
	const utf8, latin1 = `{"type":"payé","item":"café"}`, "{\"type\":\"pay\xe9\",\"item\":\"caf\xe9\"}"
	structured := structuredEvent("1", "x", latin1)
	labelledTwice := structuredEvent("1", "x", latin1+`,"datacontenttype":"`+latin1JSON+`"`)
	utf16BE := "\x00" + strings.Join(strings.Split(latin1, ""), "\x00")
	utf16 := "\xff\xfe" + strings.Join(strings.Split(structured.Text(), ""), "\x00") + "\x00"
	for name, tt := range map[string]struct {
		rule host.Rule
		m    hosttest.Message
	}{
		"mark":                    {host.Workers(1), hosttest.Text("\ufeff" + utf8)},
		"header":                  {host.Workers(1), hosttest.Text(latin1).With("content-type", latin1JSON)},
		"default content type":    {host.DefaultContentType(latin1JSON), hosttest.Text(latin1)},
		"binary event":            {host.CloudEvents(), binaryEvent("1", "x", latin1).With("ce_datacontenttype", latin1JSON)},
		"event with a mark":       {host.CloudEvents(), hosttest.Text("\ufeff" + structuredEvent("1", "x", utf8).Text())},
		"event in UTF-16":         {host.CloudEvents(), hosttest.Text(utf16)},
		"event with a charset":    {host.CloudEvents(), structured.With("content-type", "application/cloudevents+json;charset=latin1")},
		"UTF-16BE":                {host.Workers(1), hosttest.Text(utf16BE).With("content-type", "application/json; charset=utf-16be")},
		"event with two charsets": {host.CloudEvents(), labelledTwice.With("content-type", "application/cloudevents+json;charset=latin1")},
	} {
		t.Run(name, func(t *testing.T) {
			withJournal(t, func(r *rig.Local) {
				host.On(r.RouteOrders(host.TypeField("type"), tt.rule), "payé", rig.Recorded[rig.OrderPlaced](r))
				r.Expect("[payé{Item:café}]", r.HandleAll(tt.m))
			})
		})
	}
}

func TestJSONThatIsNotUTF8IsDeadLetteredWithTheCause(t *testing.T) {
	for name, m := range map[string]hosttest.Message{
		"type":          binaryEvent("1", "x", "{\"type\":\"\xe9\"}"),
		"value":         binaryEvent("1", "x", "{\"type\":\"placed\",\"item\":\"\xe9\"}"),
		"unused member": binaryEvent("1", "x", "{\"type\":\"placed\",\"note\":\"\xe9\"}"),
		"data":          structuredEvent("1", "x", "{\"type\":\"placed\",\"item\":\"\xe9\"}"),
		"text data":     structuredEvent("1", "x", "\"\xe9\",\"datacontenttype\":\"text/plain\""),
		"attribute":     structuredEvent("1", "x", "{\"type\":\"placed\"},\"subject\":\"\xe9\""),
	} {
		t.Run(name, func(t *testing.T) {
			withJournal(t, func(r *rig.Local) {
				r.RouteOrders(host.TypeField("type"), host.CloudEvents(), host.IgnoreUnknownTypes())
				r.Expect("[]", r.HandleAll(m))
				r.ExpectLetter("not valid UTF-8")
			})
		})
	}
}

func TestOutputInUTF8IsForwardedWithoutTheReceivedCharset(t *testing.T) {
	const latin1, received = "text/plain; charset=iso-8859-1", "NESCAF\xc9\xae"
	for name, tt := range map[string]struct {
		output  string
		changes core.Headers
		want    string
	}{
		"UTF-8":     {output: "NESCAFÉ®", want: "text/plain"},
		"Latin-1":   {output: "caf\xe9", want: latin1},
		"unchanged": {output: received, want: latin1},
		"declared by the handler": {
			output:  "\xc9\xae",
			changes: core.Headers{{Name: "Content-Type", Value: []byte(latin1)}},
			want:    latin1,
		},
	} {
		t.Run(name, func(t *testing.T) {
			withJournal(t, func(r *rig.Local) {
				host.Handle(r.Declare(), func(_ context.Context, m *host.Message[string]) error {
					m.Replace([]byte(tt.output))
					m.ReplaceHeaders(tt.changes...)
					return nil
				}, host.Forward(rig.Dest("in", "out")))
				r.HandleAll(hosttest.Text(received).With("content-type", latin1))
				r.Expect(tt.want, r.Broker.Published("out")[0].Headers.Value("content-type"))
			})
		})
	}
}

func TestPublishedJSONIsNotLabelledWithAnotherCharset(t *testing.T) {
	var tx rig.RecordingTx
	err := host.PublishTx(t.Context(), &tx, rig.Dest("out", "notes"), "é", host.WithContentType(latin1JSON))
	if err != nil {
		t.Fatal(err)
	}
	if got := tx.Copies[0].Message.Headers.Value("content-type"); got != "application/json" {
		t.Errorf("got %q, want application/json", got)
	}
}
