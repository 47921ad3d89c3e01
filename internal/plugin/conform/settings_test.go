// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

// A report hides secret settings and the credentials in URLs.
func TestReportRedactsSecrets(t *testing.T) {
	schema := []byte(`{"properties":{"url":{"type":"string"},"token":{"type":"string","writeOnly":true},
		"peers":{"items":{"type":"string"}},"tls":{"properties":{"key":{"type":"string","writeOnly":true}}}}}`)
	got, err := redactedObject(json.RawMessage(`{"url":"nats://s3cret@host","token":"s3cret","token_file":"s3cret","peers":["tcp://a:s3cret@b","c"],"tls":{"key":"s3cret","ca":"f"},"n":1}`), schema)
	if err != nil {
		t.Fatal(err)
	}
	text, err := json.Marshal(got)
	if err != nil {
		t.Fatal(err)
	}
	if want := `{"n":1,"peers":["tcp://[redacted]@b","c"],"tls":{"ca":"f","key":""},"token":"","token_file":"[redacted]","url":"nats://[redacted]@host"}`; string(text) != want {
		t.Errorf("shown as %s, want %s", text, want)
	}
}

func TestReportRedactsSecretsHoweverTheSchemaMarksThem(t *testing.T) {
	const defs = `"$defs":{"secret":{"writeOnly":true},"login":{"properties":{"pin":{"writeOnly":true}}},"loop":{"anyOf":[{"$ref":"#/$defs/loop"},{"writeOnly":true}]}}`
	for property, value := range map[string]string{
		`{"x-longshore-secret":true}`:                          `"s3cret"`,
		`{"$ref":"#/$defs/secret"}`:                            `"s3cret"`,
		`{"$ref":"#/$defs/loop"}`:                              `"s3cret"`,
		`{"anyOf":[{"type":"null"},{"$ref":"#/$defs/login"}]}`: `{"pin":"s3cret"}`,
	} {
		got, err := redactedObject(json.RawMessage(`{"a":`+value+`}`), []byte(`{"properties":{"a":`+property+`},`+defs+`}`))
		if err != nil || strings.Contains(fmt.Sprint(got), "s3cret") {
			t.Errorf("%s: got %v, %v", property, got, err)
		}
	}
}
