// SPDX-License-Identifier: Apache-2.0

package schema

import (
	"fmt"
	"math/big"
	"reflect"
	"slices"
	"strings"
	"time"
)

// bound is a minimum or maximum, as written in the tag and as a number. The number is
// in nanoseconds for durations, and is a length for strings, lists and maps.
type bound struct {
	text  string
	value *big.Rat
}

func parseLimits(t *Type, tag reflect.StructTag) (Limits, error) {
	var l Limits
	var err error
	if l.Min, err = readBound(t, tag, "min"); err != nil {
		return l, err
	}
	if l.Max, err = readBound(t, tag, "max"); err != nil {
		return l, err
	}
	if l.Min != nil && l.Max != nil && l.Min.value.Cmp(l.Max.value) > 0 {
		return l, fmt.Errorf("tag min %s is above max %s", l.Min.text, l.Max.text)
	}
	if enum, ok := tag.Lookup("enum"); ok {
		if t.Kind != String && t.Kind != Custom {
			return l, fmt.Errorf("tag enum applies only to strings")
		}
		for e := range strings.SplitSeq(enum, ",") {
			l.Enum = append(l.Enum, strings.TrimSpace(e))
		}
	}
	return l, nil
}

// readBound parses the min or max tag. It returns nil if the tag is absent.
func readBound(t *Type, tag reflect.StructTag, name string) (*bound, error) {
	text, ok := tag.Lookup(name)
	if !ok {
		return nil, nil
	}
	b := &bound{text: text}
	switch t.Kind {
	case Duration:
		d, err := time.ParseDuration(text)
		if err != nil {
			return nil, fmt.Errorf("tag %s: %w", name, err)
		}
		b.value = new(big.Rat).SetInt64(int64(d))
	case Integer, Number, String, Secret, List, Map:
		b.value, ok = new(big.Rat).SetString(text)
		if !ok {
			return nil, fmt.Errorf("tag %s is %q: want a number", name, text)
		}
		if t.Kind != Number && !b.value.IsInt() {
			return nil, fmt.Errorf("tag %s is %q: want an integer", name, text)
		}
	default:
		return nil, fmt.Errorf("tag %s does not apply to a %s", name, t.Kind)
	}
	return b, nil
}

// checkRange checks a number or length against Min and Max. It returns empty strings if
// the value is in range.
func (l *Limits) checkRange(k Kind, value *big.Rat) (message, fix string) {
	unit := ""
	switch k {
	case String, Secret:
		unit = "character"
	case List, Map:
		unit = "entry"
	}
	if l.Min != nil && value.Cmp(l.Min.value) < 0 {
		if unit != "" && value.Sign() == 0 {
			return "is empty", "use at least " + formatBound(l.Min, unit)
		}
		return "is below " + formatBound(l.Min, unit), "use at least " + formatBound(l.Min, unit)
	}
	if l.Max != nil && value.Cmp(l.Max.value) > 0 {
		return "is above " + formatBound(l.Max, unit), "use at most " + formatBound(l.Max, unit)
	}
	return "", ""
}

func formatBound(limit *bound, unit string) string {
	switch {
	case unit == "":
		return limit.text
	case limit.text == "1":
		return "1 " + unit
	case unit == "entry":
		return limit.text + " entries"
	}
	return limit.text + " " + unit + "s"
}

// checkEnum checks s against Enum. It returns empty strings if s is allowed.
func (l *Limits) checkEnum(s string) (message, fix string) {
	if len(l.Enum) == 0 || slices.Contains(l.Enum, s) {
		return "", ""
	}
	return "is " + quote(s), "use one of " + strings.Join(l.Enum, ", ")
}

// String returns the name of the kind as used in diagnostics.
func (k Kind) String() string {
	return [...]string{
		Object: "object", Map: "map", List: "list", String: "string", Secret: "string", Duration: "duration",
		Custom: "string", Boolean: "true or false", Integer: "whole number", Number: "number",
	}[k]
}

// quote quotes a user-supplied value, truncated to fit on one line.
func quote(s string) string {
	const maxRunes = 40
	if r := []rune(s); len(r) > maxRunes {
		s = string(r[:maxRunes]) + "..."
	}
	return fmt.Sprintf("%q", s)
}
