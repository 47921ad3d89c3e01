// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/guard"
)

// routerRules are the rules that only HandleTypes takes.
var routerRules = []string{"TypeHeader", "TypeField", "TypeFunc", "IgnoreUnknownTypes"}

type typeRules struct {
	// typeOf returns either a type or an error. It is nil unless a rule says where the type is.
	typeOf        func(ctx context.Context, m *core.Message, c *content, defaultContentType string) (string, error)
	typeField     string // the path passed to TypeField, or empty
	listsTypes    bool   // the result of typeOf may be a list
	ignoreUnknown bool
}

// TypeHeader makes [HandleTypes] take a message's type from the last value of a header. The
// header's name is case-insensitive.
//
// If no handler has exactly that name, the value may list several types, with semicolons or as a
// JSON array. The first one that has a handler is then the message's type. A .NET name such as
// "Shop.Sale, Shop, Version=1.0.0.0" also matches the handler for "Shop.Sale".
func TypeHeader(name string) Rule {
	missing := fmt.Errorf("the message has no type; have its producer set the header %q", name)
	return Rule{"TypeHeader", caller(), func(s *ruleSet) *problem {
		s.listsTypes = true
		s.typeOf = func(_ context.Context, m *core.Message, _ *content, _ string) (string, error) {
			if t := m.Headers.Value(name); t != "" {
				return t, nil
			}
			return "", missing
		}
		return require(name != "", "names no header", `pass a name such as "event-type"`)
	}}
}

// TypeField makes [HandleTypes] take a message's type from a field of its JSON payload, or of its
// data under [CloudEvents]. Dots select a nested field, as in "meta.type", or an element of an
// array, as in "Records.0.eventName". A number or boolean is
// taken as it is written. The field may list several types, as for [TypeHeader]. The payload is
// parsed twice, so a header is faster.
func TypeField(path string) Rule {
	return Rule{"TypeField", caller(), func(s *ruleSet) *problem {
		s.listsTypes, s.typeField = true, path
		s.typeOf = func(_ context.Context, m *core.Message, c *content, defaultContentType string) (string, error) {
			text, err := c.jsonText(m, defaultContentType)
			if err != nil {
				return "", fmt.Errorf("find the message's type: %w", err)
			}
			if t := typeAt(text, path); t != "" {
				return t, nil
			}
			if err := json.Unmarshal(text, new(json.RawMessage)); err != nil {
				return "", fmt.Errorf("the message has no type, because it is not JSON (%w); have its producer send an object with the field %q", err, path)
			}
			return "", fmt.Errorf("the message has no type; have its producer set the JSON field %q to a string", path)
		}
		return require(path != "", "names no field", `pass a name such as "type"`)
	}}
}

// TypeFunc makes [HandleTypes] call f for a message's type. f runs on the subscription's workers,
// and must not retain the message. Under [CloudEvents], the message's payload is the event's data.
//
// An error or an empty type makes the message undecodable, unless the error selects an outcome, as
// [Retry] does. A panic is treated as a handler panic.
func TypeFunc(f func(ctx context.Context, m core.Message) (string, error)) Rule {
	return Rule{"TypeFunc", caller(), func(s *ruleSet) *problem {
		s.listsTypes = false
		s.typeOf = func(ctx context.Context, m *core.Message, c *content, _ string) (name string, err error) {
			panicked := guard.Call(func() { name, err = f(ctx, c.unwrap(m)) })
			switch {
			case panicked != nil:
				return "", (*PanicError)(panicked)
			case err != nil:
				return "", fmt.Errorf("find the message's type: %w", err)
			case name == "":
				return "", errors.New("the message has no type; correct its producer, or the function passed to TypeFunc")
			}
			return name, nil
		}
		return require(f != nil, "has no function", "pass one, or use TypeHeader or TypeField")
	}}
}

// IgnoreUnknownTypes makes [HandleTypes] ack messages whose type has no handler. They are not
// logged or forwarded, and no middleware runs. A message without a type is still undecodable.
func IgnoreUnknownTypes() Rule {
	return Rule{"IgnoreUnknownTypes", caller(), func(s *ruleSet) *problem {
		s.ignoreUnknown = true
		return nil
	}}
}

// typeAt returns the string at a dotted path in a JSON object. It returns a number, a boolean or an
// array of strings as it is written, and anything else as "".
func typeAt(object []byte, path string) string {
	fields := membersOf(object)
	value, found := fields[path] // a name may contain dots, as @odata.type does
	if first, rest, nested := strings.Cut(path, "."); nested && !found {
		return typeAt(fields[first], rest)
	}
	if !found || value[0] == '{' {
		return ""
	}
	var names []string
	if value[0] == '[' && (json.Unmarshal(value, &names) != nil || len(names) == 0 || names[0] == "") {
		return ""
	}
	var text string
	if json.Unmarshal(value, &text) != nil {
		return string(value)
	}
	return text
}

// membersOf returns the fields of a JSON object, or the elements of an array by their indexes.
func membersOf(text []byte) (members map[string]json.RawMessage) {
	if json.Unmarshal(text, &members) == nil {
		return members
	}
	var elements []json.RawMessage
	if json.Unmarshal(text, &elements) != nil {
		return nil
	}
	members = make(map[string]json.RawMessage, len(elements))
	for i, element := range elements {
		members[strconv.Itoa(i)] = element
	}
	return members
}
