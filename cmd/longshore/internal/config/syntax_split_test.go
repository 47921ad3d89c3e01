// SPDX-License-Identifier: Apache-2.0

package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestValueSplitAtACommaIsNotPrinted(t *testing.T) {
	const split = ": YAML ends this value at the comma; put the whole value in quotes"
	const misread = ": YAML reads a value as a field name"
	for typed, want := range map[fragment]string{
		setting("{url: amqp://u:hush@a/v,amqp://u:hush@b/v}"): "x:6:13: endpoints.in.settings.url" + split,
		setting("{brokers: a:9092,hush:9092, group: g}"):      "settings.brokers" + split,
		setting("{brokers: a:9092, hush:9092\n      }"):       "settings.brokers" + split,
		setting("{password: hush,hush,hush}"):                 "settings.password" + split,
		setting("{ password: é hush, hush }"):                 "settings.password" + split,
		setting("{password: hush,hush\n      }"):              "settings.password" + split,
		setting("oauth: {secret: hush,hush}"):                 "settings.oauth.secret" + split,
		setting("<<: {password: hush,hush}"):                  "settings.password" + split,
		sub("options: {filter: a,hush}"):                      "options.filter" + split,
		sub("http: {url: http://u:a,hush@h} # no exec"):       "http.url" + split,
		top("secrets: {p: a,hush}"):                           "secrets.p" + split,

		setting("{password:hush}"):              "settings" + misread,
		setting(`{user: "u", password=hush}`):   "settings" + misread,
		setting("amqp://u:hush@a?heartbeat: 5"): "settings" + misread,
	} {
		_, err := typed.parse()
		if got := fmt.Sprint(err); !strings.Contains(got, want) || strings.Contains(got, "\n") || strings.Contains(got, "hush") {
			t.Errorf("%v: got %s, want only %q", typed, got, want)
		}
	}
}

func TestEmptyValueAfterAColonIsNotASplitValue(t *testing.T) {
	for _, text := range []string{"{a: 1, b: }", "{a: 1,b: , c: 2}", "{a: 1, b:\n      }", "{a: 1,b: null}", `{a: "1,b"}`, "a: 1,b"} {
		if _, err := setting(text).parse(); err != nil {
			t.Errorf("%s: %v", text, err)
		}
	}
}
