// SPDX-License-Identifier: Apache-2.0

// Package letterfile writes and reads exports of dead letters, which hold one JSON object on
// each line. The command line's other JSON output uses the same types for messages.
package letterfile

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/text/term"
)

// KeyHeader holds a message's key.
const KeyHeader = "partition-key"

const (
	// maxIdentifier limits the IDs, names and keys in an import, which would change their meaning if they were cut.
	// It allows MQTT's longest topic.
	maxIdentifier = 64 << 10
	// maxHistory is the number of attempts that a host keeps: the first and the latest ones.
	maxHistory = 10
)

// Summary describes a dead letter without its message.
type Summary struct {
	ID           string    `json:"id"`
	MessageID    string    `json:"message_id"`
	Group        string    `json:"group"`
	Time         time.Time `json:"time"`
	Endpoint     string    `json:"endpoint"`
	Subscription string    `json:"subscription"`
	Name         string    `json:"name"`
	Error        string    `json:"error"`
	Size         int       `json:"payload_bytes"`
	Replay       string    `json:"replay,omitempty"` // ID of the running replay that includes it, if any
	Damaged      bool      `json:"damaged,omitempty"`
	dlq.Details
}

// Letter is a line of an export.
type Letter struct {
	Summary
	Content
	Original *Message `json:"original,omitempty"` // the message before its first edit
	Carry    []byte   `json:"carry,omitempty"`    // the transport's own data, such as a reply address
}

// NewSummary converts a stored dead letter to a Summary, which omits its message.
func NewSummary(l journal.DeadLetter) Summary {
	s := Summary{
		ID: l.ID, MessageID: l.MessageID, Group: l.Group, Time: l.Time.UTC(), Endpoint: l.Endpoint, Subscription: l.Subscription,
		Name: l.Message.Name, Error: l.Error, Size: len(l.Message.Payload), Replay: l.Replay, Details: l.Details,
	}
	if l.Err != nil {
		s.Damaged, s.Error = true, l.Err.Error()
	}
	return s
}

// New converts a stored dead letter to a line of an export.
func New(l journal.DeadLetter) Letter {
	out := Letter{Summary: NewSummary(l), Content: NewContent(l.Message), Carry: l.Carry}
	if l.Original != nil {
		out.Original = new(NewMessage(*l.Original))
	}
	return out
}

// Write writes l as one line.
func Write(w io.Writer, l journal.DeadLetter) error {
	out := json.NewEncoder(term.EscapeJSON(w))
	out.SetEscapeHTML(false)
	return out.Encode(New(l))
}

// decode is the inverse of New. A journal uses the old ID only to recognize a repeated import,
// so a letter without one gets "0".
func (l Letter) decode() (out dlq.Letter, err error) {
	switch {
	case l.Endpoint == "" || l.Subscription == "":
		return out, errors.New(`"endpoint" or "subscription" is missing: ` + useExport)
	case !time.Unix(0, l.Time.UnixNano()).Equal(l.Time): // a journal stores nanoseconds in 64 bits
		return out, errors.New(`"time" is missing or out of range: ` + useTime)
	case max(len(l.ID), len(l.MessageID), len(l.Endpoint), len(l.Subscription), len(l.Name), len(l.OrderKey)) > maxIdentifier:
		return out, fmt.Errorf("an ID, a name or a key exceeds %d KiB: %s", maxIdentifier>>10, useExport)
	case l.Damaged:
		return out, errors.New(`the dead letter was exported damaged: remove it, or repair it and remove "damaged"`)
	}
	// Go can parse some time zones that it cannot marshal. A journal would then fail partway through the import.
	if _, err := json.Marshal(l.Details); err != nil {
		return out, errors.New("a time has an invalid zone: " + useTime)
	}
	out = dlq.Letter{
		ID: cmp.Or(l.ID, "0"), MessageID: l.MessageID, Endpoint: l.Endpoint, Subscription: l.Subscription,
		Time: l.Time, Error: l.Error, Carry: l.Carry, Details: l.Details,
	}
	shorten(&out)
	if l.Original != nil {
		original, err := l.Original.decode()
		if err != nil {
			return out, fmt.Errorf("original: %w", err)
		}
		out.Original = &original
	}
	out.Message, err = Message{l.Name, l.Content}.decode()
	return out, err
}

// shorten cuts the description of a failure to the lengths that a host stores, because lists load it in full.
func shorten(l *dlq.Letter) {
	cut := func(text *string, limit int) {
		if len(*text) > limit {
			*text = strings.Clone(strings.ToValidUTF8((*text)[:limit], ""))
		}
	}
	cut(&l.Error, core.MaxReasonBytes)
	cut(&l.Stack, core.MaxStackBytes)
	cut(&l.ErrorType, core.MaxNameBytes)
	cut(&l.Type, core.MaxNameBytes)
	cut(&l.Origin, core.MaxNameBytes)
	if len(l.History) > maxHistory {
		l.History = slices.Concat(l.History[:1], l.History[len(l.History)-maxHistory+1:])
	}
	for i := range l.History {
		cut(&l.History[i].Error, core.MaxReasonBytes)
		cut(&l.History[i].Replay, core.MaxNameBytes)
	}
}
