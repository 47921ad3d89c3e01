// SPDX-License-Identifier: Apache-2.0

package cloudevent

import (
	"fmt"
	"testing"
	"time"
)

// The headers have the forms that Spring Kafka 3.3 and 4.0 write.
const (
	plain       = `ce_specversion=1.0 ce_id=1 ce_type=t ce_subject="a" `
	springTypes = ` spring_json_header_types={"ce_subject":"java.lang.String","ce_source":"java.net.URI","ce_time":"java.time.OffsetDateTime"}`
)

func TestSpringsJSONHeadersAreDecoded(t *testing.T) {
	for name, tt := range map[string]struct{ headers, want string }{
		"quoted time":       {plain + `ce_source="/s" ce_time="2030-01-31T12:00:00.5Z"` + springTypes, `/s "a" 12:00:00.5 `},
		"time in seconds":   {plain + `ce_source="/s" ce_time=1896091200.500000000` + springTypes, `/s "a" 12:00:00.5 `},
		"milliseconds":      {plain + `ce_source="/s" ce_time=1896091200500` + springTypes, `/s "a" 12:00:00.5 `},
		"content type":      {plain + `ce_source="/s" content-type="text/csv"` + springTypes, `/s "a" 00:00:00 text/csv`},
		"encodeStrings":     {`ce_specversion="1.0" ce_id="1" ce_type="t" ce_subject="\"a\"" ce_source="/s"` + springTypes, `/s "a" 00:00:00 `},
		"without the types": {plain + `ce_source="/s" ce_time="2030-01-31T12:00:00.5Z"`, `/s a 12:00:00.5 `},
		"another producer":  {plain + `ce_source="/s"`, `"/s" "a" 00:00:00 `},
	} {
		e, _, err := Decode(message(tt.headers, ""))
		if got := fmt.Sprint(e.Source, " ", e.Subject, " ", e.Time.Format(time.TimeOnly+".9"), " ", e.DataContentType); err != nil || got != tt.want {
			t.Errorf("%s: got %s, %v, want %s", name, got, err, tt.want)
		}
	}
}

func TestRewrittenAttributesAreStringsToSpring(t *testing.T) {
	m := message(plain+`ce_source="/s" n=7 spring_json_header_types={"ce_source":"java.net.URI","n":"java.lang.Long"}`, "")
	e, _, err := Decode(m)
	got := e.Binary(m, "ce_").Headers.Value(headerSpringTypes)
	if want := `{"ce_source":"java.lang.String","n":"java.lang.Long"}`; err != nil || got != want {
		t.Errorf("got %s, %v, want %s", got, err, want)
	}
}
