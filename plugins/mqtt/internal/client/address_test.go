// SPDX-License-Identifier: Apache-2.0

package client

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestParseURLs(t *testing.T) {
	for text, want := range map[string]struct {
		address, user, password string
		given                   bool
	}{
		"mqtt://broker":                     {"mqtt://broker:1883", "", "", false},
		"mqtts://broker":                    {"mqtts://broker:8883", "", "", false},
		"MQTTS://broker:443/":               {"mqtts://broker:443", "", "", false},
		"mqtt://broker:65535":               {"mqtt://broker:65535", "", "", false},
		"mqtt://10.0.0.1:1884":              {"mqtt://10.0.0.1:1884", "", "", false},
		"tcp://ann:x,y@a, ws://b":           {"mqtt://a:1883,ws://b:80/mqtt", "ann", "x,y", true},
		"ssl://a,tls://b,wss://c/":          {"mqtts://a:8883,mqtts://b:8883,wss://c:443/", "", "", false},
		"mqtt://[::1]":                      {"mqtt://[::1]:1883", "", "", false},
		"mqtts://[fe80::1%eth0]:8884":       {"mqtts://[fe80::1%eth0]:8884", "", "", false},
		"mqtt://bröker":                     {"mqtt://bröker:1883", "", "", false},
		"mqtt://my_broker.local":            {"mqtt://my_broker.local:1883", "", "", false},
		"mqtt://ann@broker":                 {"mqtt://broker:1883", "ann", "", true},
		"mqtt://ann:@broker":                {"mqtt://broker:1883", "ann", "", true},
		"mqtt://:secret@broker":             {"mqtt://broker:1883", "", "secret", true},
		"mqtt://@broker":                    {"mqtt://broker:1883", "", "", true},
		"mqtt://a%40b:p%3A%2F%40%25@broker": {"mqtt://broker:1883", "a@b", "p:/@%", true},
		"mqtt://ann:a:b+c@broker:1":         {"mqtt://broker:1", "ann", "a:b+c", true},
		"mqtts://ann:%FF%00@[::1]:1":        {"mqtts://[::1]:1", "ann", "\xff\x00", true},
	} {
		a, c, err := ParseURLs(text)
		if err != nil {
			t.Errorf("%s: %v", text, err)
			continue
		}
		if joined(a) != want.address || c.Username != want.user || c.Password.Reveal() != want.password || c.Given != want.given {
			t.Errorf("%s: %s, %q %q %v", text, a, c.Username, c.Password.Reveal(), c.Given)
		}
	}
}

func TestParseURLsRefuses(t *testing.T) {
	for text, words := range map[string][]string{
		"":                       {"no scheme", "mqtt://host:1883"},
		"broker:1883":            {"no scheme"},
		"mqtt:broker":            {"no scheme"},
		"mqtts://a,mqtt://b":     {"without TLS"},
		"mqtt://a,mqtt://u:p@b":  {"first URL"},
		"mqtt://a,":              {"no scheme"},
		"ws://a/%zz":             {"invalid path"},
		"http://broker":          {`"http"`},
		"://broker":              {"scheme"},
		"mqtt://":                {"host is missing"},
		"mqtt://:1883":           {"host is missing"},
		"mqtt://broker:":         {"invalid port"},
		"mqtt://broker:0":        {`invalid port "0"`, "65535"},
		"mqtt://broker:65536":    {"invalid port"},
		"mqtt://broker:-1":       {"invalid port"},
		"mqtt://broker:x":        {"invalid port"},
		"mqtt://::1":             {"brackets"},
		"mqtt://::1:1883":        {"brackets"},
		"mqtt://[::1":            {"bracket"},
		"mqtt://[broker]":        {"invalid host"},
		"mqtt://[10.0.0.1]":      {"invalid host"},
		"mqtt://[]":              {"host is missing"},
		"mqtt://a b":             {"invalid host"},
		"mqtt://a%20b":           {"invalid host"},
		"mqtt://*":               {"invalid host"},
		"mqtt://a,b:1883,c:1883": {"no scheme"},
		"mqtt://broker/x":        {"path"},
		"mqtt://broker?x=1":      {"query"},
		"mqtt://broker#x":        {"fragment"},
		"mqtt://a%zz@broker":     {"percent sign"},
		"mqtt://%FF@broker":      {"UTF-8"},
		"mqtt://a%00@broker":     {"null"},
		"mqtt://" + strings.Repeat("a", 65536) + "@broker": {"65535"},
	} {
		a, c, err := ParseURLs(text)
		if err == nil {
			t.Errorf("%.60s: accepted as %s", text, a)
			continue
		}
		if a != nil || c != (Credentials{}) {
			t.Errorf("%.60s: got a result along with the error", text)
		}
		if err.Fix == "" {
			t.Errorf("%.60s: %v", text, err)
		}
		for _, w := range words {
			if !strings.Contains(err.Message+err.Fix, w) {
				t.Errorf("%.60s: %q is missing in %s", text, w, err)
			}
		}
	}
}

// However a URL is malformed, neither the parsed values nor the error may print its password.
func TestPasswordsOfAddressesAreNotShown(t *testing.T) {
	for _, text := range []string{
		"mqtt://ann:hunter2@broker", "mqtt://ann:hunter2@broker:99999", "mqtt://ann:hunter2@", "mqtt://ann:hunter2@broker/x",
		"mqtt://ann:hunter2@x@broker", "mqtt://ann:hunter2/x@broker", "mqtt://ann:x?hunter2@broker", "mqtt://ann:x#hunter2@broker:1",
		"mqtt://ann:hunter2%zz@broker", "mqtt://hunter2%FF@broker", "ann:hunter2@broker", "ws://ann:hunter2@broker", "ann:hun://hunter2@broker",
		"mqtt:ann:hunter2@broker", "mqtt:/ann:hunter2@broker", "hunter2@x://broker", "mqtt://ann:hunter2://x@broker?", "x@hunter2@y://z",
		"ann:hunter2@h://broker", "wss://broker/mqtt?token=hunter2", "mqtt://a,mqtt://ann:hunter2@b",
	} {
		a, c, err := ParseURLs(text)
		for _, shown := range []string{fmt.Sprint(a, err), fmt.Sprintf("%+v %#v %+v %#v", a, a, c, c)} {
			if strings.Contains(shown, "hunter2") {
				t.Errorf("%s: %s", text, shown)
			}
		}
	}
}

func FuzzParseURLs(f *testing.F) {
	for _, s := range []string{"mqtt://ann:secret@broker:1883/", "mqtts://[::1]:8883", "ws://x", "mqtt://a%40:b%zz@c:1?d#e"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, text string) {
		a, c, err := ParseURLs(text)
		if err != nil {
			return
		}
		if !c.Given && (c.Username != "" || !c.Password.IsZero()) {
			t.Errorf("got credentials although Given is false: %+v", c)
		}
		again, _, err := ParseURLs(joined(a))
		if err != nil || !slices.Equal(again, a) {
			t.Errorf("%s is read as %s, %v", a, again, err)
		}
	})
}

func joined(all []Address) string {
	var urls []string
	for _, a := range all {
		urls = append(urls, a.String())
	}
	return strings.Join(urls, ",")
}
