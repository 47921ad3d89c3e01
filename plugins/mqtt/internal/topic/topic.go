// SPDX-License-Identifier: Apache-2.0

// Package topic validates and matches MQTT topics, filters and groups (sections 4.7 and 4.8.2).
package topic

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"strings"
	"unicode/utf8"

	"github.com/longshore-go/longshore/core"
)

// Max is the longest topic or filter, in bytes.
const Max = 1<<16 - 1

const share = "$share/"

// CheckTopic returns nil if name is a valid topic. The caller sets the diagnostic's Path.
func CheckTopic(name string) *core.Diagnostic {
	if d := CheckDelivered(name); d != nil {
		return d
	}
	return checkText("topic", name)
}

// CheckDelivered is like CheckTopic, but allows control characters and non-characters.
func CheckDelivered(name string) *core.Diagnostic {
	if d := check("topic", name); d != nil {
		return d
	}
	if i := strings.IndexAny(name, "+#"); i >= 0 {
		return &core.Diagnostic{
			Message: fmt.Sprintf("the topic %s has the wildcard %q", quote(name), name[i]),
			Fix:     "name one topic; only subscription filters can have wildcards",
		}
	}
	return nil
}

// CheckFilter is like CheckTopic, but allows wildcards.
func CheckFilter(name string) *core.Diagnostic {
	if d := cmp.Or(check("filter", name), checkText("filter", name)); d != nil {
		return d
	}
	for level, rest, more := strings.Cut(name, "/"); ; level, rest, more = strings.Cut(rest, "/") {
		switch {
		case level == "#" && more:
			return &core.Diagnostic{Message: fmt.Sprintf("the filter %s has # before its end", quote(name)), Fix: "make # the last level"}
		case level != "#" && strings.Contains(level, "#"), level != "+" && strings.Contains(level, "+"):
			return &core.Diagnostic{Message: fmt.Sprintf("the filter %s has a wildcard that is only a part of a level", quote(name)), Fix: "use + and # only as whole levels"}
		}
		if !more {
			return nil
		}
	}
}

// CheckGroup returns nil if name is a valid shared subscription group.
func CheckGroup(name string) *core.Diagnostic {
	if d := cmp.Or(check("share group", name), checkText("share group", name)); d != nil {
		return d
	}
	if i := strings.IndexAny(name, "/+#"); i >= 0 {
		return &core.Diagnostic{
			Message: fmt.Sprintf("the share group %s has the character %q", quote(name), name[i]),
			Fix:     "name it without /, + and #",
		}
	}
	return nil
}

func check(what, name string) *core.Diagnostic {
	var reason string
	fix := "use a non-empty UTF-8 name"
	switch {
	case name == "":
		reason = "is empty"
	case len(name) > Max:
		reason, fix = fmt.Sprintf("has %d bytes, the limit is %d", len(name), Max), "shorten it"
	case !utf8.ValidString(name):
		reason = "is not UTF-8"
	case strings.IndexByte(name, 0) >= 0:
		reason = "has a null character"
	case strings.HasPrefix(name, share):
		reason, fix = "begins with $share/, which is reserved", "remove the prefix and set the option group"
	default:
		return nil
	}
	return &core.Diagnostic{Message: fmt.Sprintf("the %s %s %s", what, quote(name), reason), Fix: fix}
}

func checkText(what, name string) *core.Diagnostic {
	unfit := Unfit(name)
	if unfit == "" {
		return nil
	}
	return &core.Diagnostic{Message: fmt.Sprintf("the %s %s has %s", what, quote(name), unfit), Fix: "remove it"}
}

const maxQuoted = 80

func quote(name string) string {
	if len(name) > maxQuoted {
		return fmt.Sprintf("%q...", name[:maxQuoted])
	}
	return fmt.Sprintf("%q", name)
}

// Unfit describes the first control character or non-character in text, or returns "".
// Brokers may disconnect over these (section 1.5.4).
func Unfit[T ~string | ~[]byte](text T) string {
	for _, r := range string(text) {
		switch {
		case r < 0x20 || r >= 0x7F && r < 0xA0:
			return fmt.Sprintf("the control character %U", r)
		case r >= 0xFDD0 && r <= 0xFDEF || r&0xFFFE == 0xFFFE:
			return fmt.Sprintf("the non-character %U", r)
		}
	}
	return ""
}

// Wire returns the filter as sent in SUBSCRIBE.
func Wire(filter, group string) string {
	if group == "" {
		return filter
	}
	return share + group + "/" + filter
}

// HasWildcard reports whether filter contains + or #.
func HasWildcard(filter string) bool { return strings.ContainsAny(filter, "+#") }

const identifiers = 268_435_455

// Identifier derives a subscription identifier from a wire filter. It must stay
// stable, because persistent sessions store it.
func Identifier(wire string) uint32 {
	h := fnv.New64a()
	_, _ = h.Write([]byte(wire))
	return uint32(h.Sum64()%identifiers) + 1
}
