// SPDX-License-Identifier: Apache-2.0

// Package cloudevent reads and writes CloudEvents 1.0, in binary mode and as structured JSON.
// Every service links it, because the inbox identifies events, so it does not use the official SDK.
//
// The host chooses header names by the transport's name. The CloudEvents bindings fix those names,
// and a capability for them would need every plugin to be upgraded.
package cloudevent

import (
	"errors"
	"fmt"
	"iter"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

const (
	specVersion = "1.0"
	// maxExtensions bounds the headers that one event can turn into.
	maxExtensions = 256
)

// reserved are the names that an extension cannot have.
var reserved = []string{"specversion", "id", "source", "type", "subject", "time", "dataschema", "datacontenttype"}

// Event has the same fields as host.CloudEvent, which documents them.
type Event struct {
	ID              string
	Source          string
	Type            string
	Subject         string
	Time            time.Time
	DataSchema      string
	DataContentType string
	Extensions      map[string]string
	Structured      bool
}

// Validate checks an event before it is published. It is stricter than [Decode], because other
// CloudEvents libraries are stricter too.
func (e *Event) Validate() error {
	if err := e.checkRequired(); err != nil {
		return err
	}
	for name := range e.Extensions {
		if !isName(name) || slices.Contains(reserved, name) {
			return fmt.Errorf("an extension cannot be named %.80q; use lower-case letters and digits, and no standard attribute's name", name)
		}
	}
	for name, value := range e.attributes() {
		if !utf8.ValidString(value) || strings.ContainsFunc(value, unicode.IsControl) {
			return fmt.Errorf("its %s has control characters or is not UTF-8; encode it", name)
		}
	}
	if _, err := url.Parse(e.Source); err != nil {
		return fmt.Errorf("its source %.80q is not a URI reference; use one such as /shop", e.Source)
	}
	if schema, err := url.Parse(e.DataSchema); e.DataSchema != "" && (err != nil || !schema.IsAbs()) {
		return fmt.Errorf("its dataschema %.80q is not an absolute URI; start it with a scheme such as https", e.DataSchema)
	}
	return nil
}

func (e *Event) checkRequired() error {
	switch {
	case e.ID == "":
		return errors.New("it has no id; the producer must set one")
	case e.Source == "":
		return errors.New("it has no source; the producer must set one")
	case e.Type == "":
		return errors.New("it has no type; the producer must set one")
	case len(e.Extensions) > maxExtensions:
		return fmt.Errorf("it has more than %d extensions; the producer must send fewer", maxExtensions)
	}
	return nil
}

// set stores a received attribute. name is in lower case.
func (e *Event) set(name, value string) error {
	switch name {
	case "specversion":
		if value != specVersion {
			return fmt.Errorf("its specversion is %.20q; the producer must use %s", value, specVersion)
		}
	case "id":
		e.ID = value
	case "source":
		e.Source = value
	case "type":
		e.Type = value
	case "subject":
		e.Subject = value
	case "dataschema":
		e.DataSchema = value
	case "datacontenttype":
		e.DataContentType = value
	case "time":
		t, err := parseTime(value)
		if err != nil && value != "" {
			return fmt.Errorf("its time %.80q is invalid; the producer must use RFC 3339, as in 2030-01-31T12:00:00Z", value)
		}
		e.Time = t
	default:
		if e.Extensions == nil {
			e.Extensions = make(map[string]string)
		}
		e.Extensions[name] = value
	}
	return nil
}

// parseTime reads RFC 3339. It also accepts a space for the T, as from Python's str, and an offset
// without a colon, as from strftime.
func parseTime(value string) (time.Time, error) {
	value = strings.Replace(strings.ToUpper(value), " ", "T", 1)
	if t, err := time.Parse(time.RFC3339, value); err == nil {
		return t, nil
	}
	return time.Parse("2006-01-02T15:04:05Z0700", value)
}

// attributes yields the attributes that are set, in a fixed order.
func (e *Event) attributes() iter.Seq2[string, string] {
	var at string
	if !e.Time.IsZero() {
		at = e.Time.Format(time.RFC3339Nano)
	}
	standard := [...]struct{ name, value string }{
		{"specversion", specVersion}, {"id", e.ID}, {"source", e.Source}, {"type", e.Type},
		{"subject", e.Subject}, {"time", at}, {"dataschema", e.DataSchema}, {"datacontenttype", e.DataContentType},
	}
	return func(yield func(name, value string) bool) {
		for _, a := range standard {
			if a.value != "" && !yield(a.name, a.value) {
				return
			}
		}
		for _, name := range slices.Sorted(maps.Keys(e.Extensions)) {
			if !yield(name, e.Extensions[name]) {
				return
			}
		}
	}
}

// isName reports whether s can name an attribute.
func isName(s string) bool {
	invalid := func(r rune) bool { return (r < 'a' || r > 'z') && (r < '0' || r > '9') }
	return s != "" && s != "data" && !strings.ContainsFunc(s, invalid)
}
