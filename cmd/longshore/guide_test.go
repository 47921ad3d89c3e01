// SPDX-License-Identifier: Apache-2.0

package main

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"
)

// Every setting and option has a description in "plugin describe". Every one that a transport's guide lists
// exists, and the guide shows the same default as the plugin.
func TestGuidesMatchDescribedSettings(t *testing.T) {
	t.Parallel()
	minFields := map[string]int{"pipe": 3, "file": 15, "zmq": 12, "mqtt": 30, "pulsar": 30, "kafka": 12, "nats": 12, "rabbitmq": 12, "postgres": 7, "sqs": 7}
	for _, transport := range transports {
		t.Run(transport, func(t *testing.T) {
			page, guide := transportPage(transport), readTransportPage(t, transport)
			if transport == "kafka" {
				guide += readTransportPage(t, "kafka-logins")
			}
			r := finish(t, command(t, "plugin", "describe", transport, "-o", "json"))
			var described struct {
				Schemas struct{ Settings, Subscription property }
			}
			if err := json.Unmarshal([]byte(r.out), &described); err != nil || r.status != 0 {
				t.Fatalf("got status %d, %v:\n%s", r.status, err, r.err)
			}
			fields := described.Schemas.Settings.fields("")
			fields = append(fields, described.Schemas.Subscription.fields("")...)
			if len(fields) < minFields[transport] {
				t.Fatalf("got %v, want the settings of the transport", fields)
			}
			rows := settingRows(guide)
			if len(rows) == 0 {
				t.Errorf("%s has no table of settings", page)
			}
			for _, f := range fields {
				if f.description == "" {
					t.Errorf("%s has no description", f.name)
				}
				if row, ok := rows[f.name]; ok && f.fallback != "" && !strings.Contains(row, "| `"+f.fallback+"` |") {
					t.Errorf("the default of %s is %s, %s says %q", f.name, f.fallback, page, row)
				}
				delete(rows, f.name)
			}
			for name := range rows {
				t.Errorf("%s lists %s, which the plugin does not have", page, name)
			}
		})
	}
}

// settingRows returns the rows of a guide's tables of settings and options, by name.
func settingRows(guide string) map[string]string {
	tables := regexp.MustCompile(`(?s)\| (Setting|Subscription option) \|.*?\n\n`).FindAllString(guide, -1)
	names := regexp.MustCompile("`([^`]+)`")
	rows := map[string]string{}
	for row := range strings.Lines(strings.Join(tables, "")) {
		first, _, _ := strings.Cut(row, " | ")
		for _, m := range names.FindAllStringSubmatch(first, -1) {
			rows[m[1]] = row
		}
	}
	return rows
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

// property is one node of a JSON Schema.
type property struct {
	Default     any
	Description string
	Properties  map[string]property
}

// field is a leaf of a schema. name is its dotted path, and fallback is its default value.
type field struct{ name, description, fallback string }

// fields returns the leaf fields under p, with path as the prefix of their names.
func (p property) fields(path string) []field {
	var out []field
	for name, below := range p.Properties {
		name = strings.TrimPrefix(path+"."+name, ".")
		if below.Properties != nil {
			out = append(out, below.fields(name)...)
			continue
		}
		f := field{name: name, description: below.Description}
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
