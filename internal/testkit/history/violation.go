// SPDX-License-Identifier: Apache-2.0

package history

import (
	"fmt"
	"slices"
	"strings"
)

// Rule names a kind of violation, such as a lost message.
type Rule string

// The rules that Check applies.
const (
	// Lost is a message that has no success, effect, dead letter or drop, or a forward or
	// committed outbox message that did not arrive.
	Lost Rule = "lost"
	// Duplicated is a message that succeeded, was dead-lettered or was dropped more than once in total.
	Duplicated Rule = "duplicated"
	// RepeatedEffect is a message that has more than one effect under the inbox.
	RepeatedEffect Rule = "repeated effect"
	// Blamed is a healthy message that was dead-lettered.
	Blamed Rule = "blamed"
	// Stranded is a message that remains after the faults have ended.
	Stranded Rule = "stranded"
	// Invented is a message that was handled but not published, or that arrived but was not committed.
	Invented Rule = "invented"
	// UnstableID is an outbox message that arrived without an ID, or with different IDs.
	UnstableID Rule = "unstable ID"
	// Overtaken is a message that first finished, or first arrived, after a newer one of its key.
	Overtaken Rule = "overtaken"
	// Rewound is a message that finished again after a newer one, which then did not run again.
	Rewound Rule = "rewound"
	// StaleKey is like Rewound, but the old message also ends up as the key's final value.
	StaleKey Rule = "stale key"
	// Overlapped is a message that started while its key, or every worker, was busy in the same process.
	Overlapped Rule = "overlapped"
)

// The rules that CheckCosts applies.
const (
	// Repeated means that handlers ran again too often. The violation names the message that passed the limit.
	Repeated Rule = "repeated"
	// ProbedAgain means that a circuit breaker probed with one message twice, although another was available.
	ProbedAgain Rule = "probed again"
	// ProbedLast means that a probe used a retry's last attempt, although another message had never run.
	ProbedLast Rule = "probed last"
	// Late means that the recovery took too long. The violation names the last message to finish.
	Late Rule = "late"
)

// Waited is the rule that CheckWaits applies: a message waited beside an idle worker, and nothing explains that.
const Waited Rule = "waited"

// Unread is the rule that CheckIntake applies: a message stayed in a source that drops its overflow.
const Unread Rule = "unread"

// excerptLines is how many events an excerpt shows from each of its ends.
const excerptLines = 25

// Violation is one broken guarantee.
type Violation struct {
	Rule    Rule
	Message string

	detail   string
	events   []Event
	subjects []int // the positions of the events concerned, in any order
}

// String describes the violation, followed by an excerpt of the history. The excerpt has the
// events concerned, and the faults and notes between them. Each line starts with its position.
func (v Violation) String() string {
	lines := v.excerpt()
	if omitted := len(lines) - 2*excerptLines; omitted > 1 {
		lines = slices.Replace(lines, excerptLines, excerptLines+omitted, fmt.Sprintf("%7s %d more events", "...", omitted))
	}
	return fmt.Sprintf("%s: %s %s\n%s", v.Rule, v.Message, v.detail, strings.Join(lines, "\n"))
}

func (v Violation) excerpt() (lines []string) {
	subjects := slices.Sorted(slices.Values(v.subjects))
	if len(subjects) == 0 {
		return nil
	}
	for i := subjects[0]; i < len(v.events); i++ {
		e := v.events[i]
		if _, concerned := slices.BinarySearch(subjects, i); !concerned && e.Message != "" {
			continue
		}
		lines = append(lines, fmt.Sprintf("%7d %v", i, e))
		// For a lost message, also show the next fault, which is probably the one that lost it.
		if last := subjects[len(subjects)-1]; i > last || i == last && v.Rule != Lost {
			break
		}
	}
	return lines
}
