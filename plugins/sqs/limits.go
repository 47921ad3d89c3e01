// SPDX-License-Identifier: Apache-2.0

package sqs

import (
	"regexp"
	"strings"
	"time"
	"unicode/utf8"
)

// These limits come from the API references of SQS and SNS.
const (
	maxEntries    = 10        // messages in one request
	maxAttributes = 10        // attributes in one message
	maxBytes      = 1 << 20   // bytes in one message with its attributes, and in one SQS request
	maxTopicBytes = 256 << 10 // replaces maxBytes for an SNS topic, unless the topic's owner has raised the limit
	maxNameBytes  = 256       // bytes in an attribute's name
	maxDelay      = 15 * time.Minute
	maxInvisible  = 12 * time.Hour // the longest that a message can stay invisible after it is received
	maxPoll       = 20 * time.Second
)

var (
	validID      = regexp.MustCompile(`^[!-~]{1,128}$`) // a group ID or deduplication ID
	validName    = regexp.MustCompile(`^[\w-]+(\.[\w-]+)*$`)
	reservedName = regexp.MustCompile(`(?i)^(aws|amazon)\.`)
)

// isText reports whether AWS accepts s as a body or a String attribute.
func isText(s string) bool {
	forbidden := func(r rune) bool {
		return r < ' ' && r != '\t' && r != '\n' && r != '\r' || r == 0xfffe || r == 0xffff
	}
	return s != "" && utf8.ValidString(s) && !strings.ContainsFunc(s, forbidden)
}

func isAttributeName(name string) bool {
	return len(name) <= maxNameBytes && validName.MatchString(name) && !reservedName.MatchString(name)
}

// seconds converts d to whole seconds. It rounds up, so that no delay or lease ends early.
func seconds(d time.Duration) int32 { return int32((d + time.Second - 1) / time.Second) }
