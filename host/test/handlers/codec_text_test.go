// SPDX-License-Identifier: Apache-2.0

package handlers_test

import (
	"strings"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
)

type note string

// shout is a string that marshals to upper case and unmarshals to lower case.
type shout string

func (s shout) MarshalText() ([]byte, error) { return []byte(strings.ToUpper(string(s))), nil }

func (s *shout) UnmarshalText(text []byte) error {
	*s = shout(strings.ToLower(string(text)))
	return nil
}

func TestTextIsDecodedIntoAString(t *testing.T) {
	for name, tt := range map[string]struct {
		register func(*rig.Local)
		m        hosttest.Message
		want     string
	}{
		"charset":              {handlerOf[string](), hosttest.Text("\xe9").With("content-type", "text/csv; charset=iso-8859-1"), "[é]"},
		"Spring's quotes":      {handlerOf[string](), hosttest.Text("é").With("content-type", `"text/plain"`), "[é]"},
		"default content type": {handlerOf[note](host.DefaultContentType("text/plain")), hosttest.Text("é"), "[é]"},
		"UnmarshalText":        {handlerOf[shout](), hosttest.Text("É").With("content-type", "text/plain"), "[é]"},
		"binary event":         {handlerOf[note](host.CloudEvents()), binaryEvent("1", "x", "é").With("content-type", "text/plain"), "[xé]"},
		"structured event":     {handlerOf[string](host.CloudEvents()), structuredEvent("1", "x", `"é","datacontenttype":"text/plain;charset=utf-16le"`), "[xé]"},
	} {
		t.Run(name, func(t *testing.T) {
			withJournal(t, func(r *rig.Local) {
				tt.register(r)
				r.Expect(tt.want, r.HandleAll(tt.m))
			})
		})
	}
}

func TestTombstoneIsNotAnEmptyString(t *testing.T) {
	withJournal(t, func(r *rig.Local) {
		handlerOf[string](host.DefaultContentType("text/plain"))(r)
		r.Expect(`1`, len(r.HandleAll(hosttest.Text(""), hosttest.Text("").With(core.NullHeader, "true"))))
		r.ExpectLetter("AllowNull")
	})
}

func TestStringIsPublishedAsTextInUTF8(t *testing.T) {
	for _, tt := range []struct {
		value                     any
		charset, payload, problem string
	}{
		{value: "é", payload: "é"},
		{value: new(note("a")), charset: "us-ascii", payload: "a"},
		{value: shout("a"), payload: "A"},
		{value: "é", charset: "iso-8859-1", problem: "declare charset=utf-8"},
		{value: "a", charset: "utf-16", problem: "declare charset=utf-8"},
		{value: "\xe9", problem: "not valid UTF-8"},
		{value: (*string)(nil), problem: "the pointer is nil"},
		{value: nil, problem: "no codec"},
	} {
		var tx rig.RecordingTx
		err := host.PublishTx(t.Context(), &tx, rig.Dest("out", "notes"), tt.value, host.WithContentType("text/plain; charset="+tt.charset))
		if (err != nil) != (tt.problem != "") || err != nil && !strings.Contains(err.Error(), tt.problem) {
			t.Errorf("%q: got the error %v, want %q", tt.value, err, tt.problem)
		} else if err == nil && string(tx.Copies[0].Message.Payload) != tt.payload {
			t.Errorf("got %q, want %q", tx.Copies[0].Message.Payload, tt.payload)
		}
	}
}
