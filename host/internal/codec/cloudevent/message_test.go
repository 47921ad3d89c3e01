// SPDX-License-Identifier: Apache-2.0

package cloudevent

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/text/charset"
)

const required = `{"specversion":"1.0","id":"1","source":"/s","type":"t"`

// message builds a message from headers written as "name=value name=value".
func message(headers, payload string) core.Message {
	m := core.Message{Payload: []byte(payload)}
	for header := range strings.FieldsSeq(headers) {
		name, value, _ := strings.Cut(header, "=")
		m.Headers = append(m.Headers, core.Header{Name: name, Value: []byte(value)})
	}
	return m
}

func TestEveryBindingsHeaderNamesAreRead(t *testing.T) {
	want := Event{
		ID: "1", Source: "/s", Type: "t", DataContentType: "text/csv",
		Time: time.Date(2030, 1, 31, 12, 0, 0, 0, time.UTC), Extensions: map[string]string{"tenant": "a%20b"},
	}
	const headers = "*specversion=1.0 *id=1 *source=/s *type=t *time=2030-01-31t12:00:00z *tenant=a%20b Content-Type=text/csv partition-key=k traceparent=x"
	for _, prefix := range []string{"ce_", "ce-", "Ce-", "cloudEvents:", "cloudevents_", ""} {
		got, _, err := Decode(message(strings.ReplaceAll(headers, "*", prefix), ""))
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%q: %v (-want +got):\n%s", prefix, err, diff)
		}
	}
}

func TestStructuredDataFollowsItsContentType(t *testing.T) {
	for members, want := range map[string]string{
		`"data":"a"`: `"a"`,
		`"data":"a","datacontenttype":"application/x+json; v=1"`: `"a"`,
		`"data":"a\n","datacontenttype":"text/plain"`:            "a\n",
		`"data_base64":"AP8=","data":null`:                       "\x00\xff",
		`"subject":null,"not-a-name":{}`:                         "",
	} {
		if _, got, err := Decode(message("", required+","+members+"}")); err != nil || string(got) != want {
			t.Errorf("%s: got %q, %v, want %q", members, got, err, want)
		}
	}
}

func TestUnambiguousTimesAreAccepted(t *testing.T) {
	want := time.Date(2030, 1, 31, 12, 0, 0, 5e8, time.UTC)
	for _, at := range []string{"2030-01-31 13:00:00.5+01:00", "2030-01-31T13:00:00.500+0100"} {
		if e, _, err := Decode(message("", required+`,"time":"`+at+`"}`)); err != nil || !e.Time.Equal(want) {
			t.Errorf("%s: got %v, %v, want %v", at, e.Time, err, want)
		}
	}
}

func TestMalformedEventsNameTheirFault(t *testing.T) {
	var extensions strings.Builder
	for i := range maxExtensions + 1 {
		fmt.Fprintf(&extensions, `,"x%d":1`, i)
	}
	for want, m := range map[string]core.Message{
		`specversion is "0.3"`:   message("ce_specversion=0.3", ""),
		"no source":              message("ce_specversion=1.0 ce_id=1", ""),
		"no specversion":         message("content-type="+StructuredType, "{}"),
		"send single events":     message("content-type=application/cloudevents-batch+json", "[]"),
		"not a JSON object":      message("", required),
		"exceeded max depth":     message("", required+`,"data":`+strings.Repeat("[", 20000)),
		"id is not a string":     message("", required+`,"id":1}`),
		`time "today"`:           message("", required+`,"time":"today"}`),
		"both data and":          message("", required+`,"data":1,"data_base64":""}`),
		"data_base64 is invalid": message("", required+`,"data_base64":"!"}`),
		"256 extensions":         message("", required+extensions.String()+"}"),
	} {
		if _, _, err := Decode(m); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestEventForADestinationWithoutHeadersIsStructured(t *testing.T) {
	e := Event{ID: "1", Source: "/s", Type: "t"}
	got, err := e.Encode(message("content-type=application/json", "7"), "", &core.Publishing{})
	if want := `{"data":7,"id":"1","source":"/s","specversion":"1.0","type":"t"}`; err != nil || string(got.Payload) != want || len(got.Headers) > 0 {
		t.Errorf("got %v %s, %v, want %s", got.Headers, got.Payload, err, want)
	}
}

func TestStructuredEventIsUTF8WhateverItsData(t *testing.T) {
	e := Event{ID: "1", Source: "/s", Type: "t", DataContentType: "application/json; charset=iso-8859-1"}
	for data, want := range map[string]string{"\"\xe9\"": "Iuki", "\"\xc9\xae\"": "IsmuIg=="} {
		got, err := e.structured([]byte(data))
		if err != nil || !bytes.Contains(got, []byte(`"data_base64":"`+want+`"`)) {
			t.Errorf("got %q, %v, want the data %s", got, err, want)
		}
	}
}

func FuzzDecodedEventSurvivesEncoding(f *testing.F) {
	f.Add("", required+`,"n":1,"time":"2030-01-31T12:00:00.5+01:00","data":{"a": [1]}}`)
	f.Add("ce_n=2", required+`,"data_base64":"AP8="}`)
	f.Add("", required+`,"datacontenttype":"application/cloudevents+json","data":{}}`)
	f.Add("ce_specversion=1.0 ce_id=1 ce-source=/s ce_type=t content-type=text/plain", "x")
	f.Add(plain+`ce_source="/s" ce_time=1.500000000`+springTypes, "")
	f.Add("specversion=1.0 id=1 source=/s type=t ce_id=2", "{}")
	f.Add("ce_specversion=1.0 ce_id=1 ce_source=/s ce_type=t", `{"a": "<&>"}`)
	f.Add("ce_specversion=1.0 ce_id=1 ce_source=/s ce_type=t content-type=application/json", "null")
	f.Fuzz(func(t *testing.T, headers, payload string) {
		m := message(headers, payload)
		want, data, err := Decode(m)
		if err != nil || want.Validate() != nil {
			return
		}
		m.Payload = data
		for _, want.Structured = range []bool{false, true} {
			encoded, err := want.Encode(m, "ce_", &core.Publishing{Headers: core.HeadersNativeBytes})
			if err != nil {
				t.Fatal(err)
			}
			got, gotData, err := Decode(encoded)
			reformatted := got.Structured && got.hasJSONData()
			if reformatted && want.DataContentType == "" {
				got.DataContentType = ""
			}
			if got.Structured && got.DataContentType == charset.ForUTF8(want.DataContentType) {
				got.DataContentType = want.DataContentType
			}
			if diff := cmp.Diff(want, got); diff != "" || !reformatted && !bytes.Equal(gotData, data) {
				t.Errorf("got %q, %v, want %q (-want +got):\n%s", gotData, err, data, diff)
			}
			if got.DataHash(gotData) != want.DataHash(data) {
				t.Errorf("%q and %q have different hashes", gotData, data)
			}
		}
	})
}
