// SPDX-License-Identifier: Apache-2.0

package tracecontext

import (
	"net/http"
	"strings"
	"testing"
)

func TestOnlyValidTraceContextIsPassedOn(t *testing.T) {
	trace, span := strings.Repeat("a", 32), strings.Repeat("b", 16)
	ids := "-" + trace + "-" + span + "-01"
	for parent, valid := range map[string]bool{
		"00" + ids: true, "01" + ids + "-more": true,
		"00" + ids + "-more": false, "ff" + ids: false, "00" + ids + "\n": false, "00" + strings.ToUpper(ids): false,
		"00" + strings.ReplaceAll(ids, "a", "0"): false, "00" + strings.ReplaceAll(ids, "b", "0"): false,
	} {
		for state, kept := range map[string]string{"a=1": "a=1", "a=1\n": "", strings.Repeat("a", 513): ""} {
			h, want := From(http.Header{"Traceparent": {parent}, "Tracestate": {state}}.Get), ""
			if valid {
				want = parent + kept
			}
			if got := h.Value("traceparent") + h.Value("tracestate"); got != want {
				t.Errorf("%q: got %q, want %q", parent, got, want)
			}
		}
	}
}
