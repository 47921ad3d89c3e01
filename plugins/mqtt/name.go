// SPDX-License-Identifier: Apache-2.0

package mqtt

import (
	"fmt"
	"unicode/utf8"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/internal/fault"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/packet"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/topic"
)

// badTopic explains why name is not a valid topic. The message is empty if it is valid.
func badTopic(name string) (message, fix string) {
	return messageAndFix(topic.CheckTopic(name))
}

func badName(name string, filter bool) (message, fix string) {
	switch {
	case filter:
		return messageAndFix(topic.CheckFilter(name))
	case topic.HasWildcard(name):
		return shown(name) + " has a wildcard, but the filter option is not set", "set the option filter: true, or name a topic without + and #"
	}
	return badTopic(name)
}

func badGroup(name string) (message, fix string) { return messageAndFix(topic.CheckGroup(name)) }

func messageAndFix(d *core.Diagnostic) (message, fix string) {
	if d == nil {
		return "", ""
	}
	return d.Message, d.Fix
}

// badText returns "" if text is safe to send. Brokers may disconnect over control
// characters (section 1.5.4).
func badText(text string) string {
	switch {
	case len(text) > packet.MaxString:
		return fmt.Sprintf("has %d bytes", len(text))
	case !utf8.ValidString(text):
		return "is not UTF-8"
	}
	if unfit := topic.Unfit(text); unfit != "" {
		return "has " + unfit
	}
	return ""
}

// shown formats the subscription's name for error messages.
func (r *reader) shown() string {
	if r.options.Group != "" {
		return shown(r.name) + " of the group " + shown(r.options.Group)
	}
	return shown(r.name)
}

func shown(name string) string { return fault.DisplayName(name) }
