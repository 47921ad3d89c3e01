// SPDX-License-Identifier: Apache-2.0

package main

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"
)

// The guides of transports name every setting and option, with its default.
func TestGuidesHaveEverySetting(t *testing.T) {
	t.Parallel()
	minFields := map[string]int{"pipe": 3, "file": 15, "zmq": 12, "mqtt": 30, "pulsar": 30, "kafka": 12, "nats": 12, "rabbitmq": 12}
	for _, transport := range transports {
		t.Run(transport, func(t *testing.T) {
			page, guide := transportPage(transport), readTransportPage(t, transport)
			if transport == "kafka" {
				guide += readTransportPage(t, "kafka-logins")
			}
			r := finish(t, command(t, "plugin", "describe", transport, "-o", "json"))
			var told struct {
				Schemas struct{ Settings, Subscription property }
			}
			if err := json.Unmarshal([]byte(r.out), &told); err != nil || r.status != 0 {
				t.Fatalf("got status %d, %v:\n%s", r.status, err, r.err)
			}
			fields := told.Schemas.Settings.fields("")
			fields = append(fields, told.Schemas.Subscription.fields("")...)
			if len(fields) < minFields[transport] {
				t.Fatalf("got %v, want the settings of the transport", fields)
			}
			for _, f := range fields {
				row := regexp.MustCompile("(?m)^\\| (`\\w+`, )*`" + regexp.QuoteMeta(f.name) + "`(, `\\w+`)* \\|.*$").FindString(guide)
				if row == "" {
					t.Errorf("%s has no row for %s", page, f.name)
				}
				if f.fallback != "" && !strings.Contains(row, "| `"+f.fallback+"` |") {
					t.Errorf("the default of %s is %s, %s says %q", f.name, f.fallback, page, row)
				}
			}
		})
	}
}

func TestGuidesHaveValidServiceFiles(t *testing.T) {
	t.Parallel()
	for _, transport := range transports {
		blocks := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindAllStringSubmatch(readTransportPage(t, transport), -1)
		if len(blocks) == 0 {
			t.Errorf("the %s page has no service file", transport)
		}
		for _, b := range blocks {
			r := finish(t, command(t, "explain", service(t, b[1])))
			if r.status != 0 {
				t.Errorf("%s: got status %d:\n%s\n%s", transport, r.status, b[1], r.err)
			}
			checkSummaries(t, r.out)
		}
	}
}

// property is a part of a JSON Schema.
type property struct {
	Default    any
	Properties map[string]property
}

// field is a field of a schema by its path.
type field struct{ name, fallback string }

// fields lists the fields below a property that have no fields of their own.
func (p property) fields(path string) []field {
	var out []field
	for name, below := range p.Properties {
		name = strings.TrimPrefix(path+"."+name, ".")
		if below.Properties != nil {
			out = append(out, below.fields(name)...)
			continue
		}
		f := field{name: name}
		switch v := below.Default.(type) {
		case nil:
		case float64:
			f.fallback = fmt.Sprintf("%.0f", v)
		default:
			f.fallback = fmt.Sprint(v)
		}
		out = append(out, f)
	}
	return out
}
