// SPDX-License-Identifier: Apache-2.0

package diagnosis

import (
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/errtext"
)

const (
	maxNameBytes = 80 // the longest name in a sentence
	maxNames     = 3  // the most names in one phrase
)

// text is the wording of a problem. The headline has no final period.
type text struct{ headline, impact, advice string }

// name quotes a name, so that it is not mistaken for an ordinary word of the sentence.
func name(s string) string { return `"` + shortName(s) + `"` }

func shortName(s string) string {
	short := errtext.OneLine(s, maxNameBytes)
	if len(s) > maxNameBytes {
		short += "..."
	}
	return short
}

// count returns n followed by the singular or the plural.
func count(n int, singular, plural string) string {
	if n == 1 {
		return "1 " + singular
	}
	return fmt.Sprintf("%d %s", n, plural)
}

// sentence capitalises a phrase and adds a period.
func sentence(phrase string) string {
	if phrase == "" {
		return ""
	}
	first, size := utf8.DecodeRuneInString(phrase)
	return string(unicode.ToUpper(first)) + phrase[size:] + "."
}

// sentences joins the non-empty sentences.
func sentences(all ...string) string {
	return strings.Join(slices.DeleteFunc(all, func(s string) bool { return s == "" }), " ")
}

// subscriptionNames returns a phrase such as "subscriptions a, b, c and 2 more", or "".
func subscriptionNames(all []core.Destination) string {
	if len(all) == 0 {
		return ""
	}
	var names []string
	for _, at := range all[:min(len(all), maxNames)] {
		names = append(names, name(at.Name))
	}
	if len(all) > maxNames {
		names = append(names, fmt.Sprintf("%d more", len(all)-maxNames))
	}
	if last := len(names) - 1; last > 0 {
		return "subscriptions " + strings.Join(names[:last], ", ") + " and " + names[last]
	}
	return "subscription " + names[0]
}

// waitingText says which subscriptions a finding holds up, if any.
func (f *Finding) waitingText() string {
	if f.Waiting == "" {
		return ""
	}
	return "It holds up " + f.Waiting + "."
}

// unreadText says what happens to messages while a subscription does not read. It returns kept, unless the
// source drops them.
func (f *Finding) unreadText(kept string) string {
	if f.DropsOverflow {
		return "Its source drops new messages once its queue is full, and those cannot be recovered."
	}
	return kept
}

// pauseAdvice returns advice to pause a subscription, unless a pause would lose messages.
func (f *Finding) pauseAdvice(advice string) string {
	if f.DropsOverflow {
		return "Do not pause the subscription, because its source would drop new messages."
	}
	return advice
}
