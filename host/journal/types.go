// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"github.com/longshore-go/longshore/host/journaltype"
)

// Inspector lists and changes the contents of any journal, for the admin API and the CLI. [Admin]
// implements it for SQLite and documents the methods.
type Inspector = journaltype.Inspector

// Editor is the optional interface of an [Inspector] that can change and add dead letters.
type Editor = journaltype.Editor

// The arguments and results of an [Inspector]. Package [journaltype] documents their fields.
type (
	Entry            = journaltype.Entry            // a stored retry or a scheduled message
	State            = journaltype.State            // what is happening to an entry
	Filter           = journaltype.Filter           // selects entries
	Result           = journaltype.Result           // counts the entries that a change has matched
	HeldKey          = journaltype.HeldKey          // an order key whose later messages wait
	Moved            = journaltype.Moved            // counts what [Admin.Move] has moved
	DeadLetter       = journaltype.DeadLetter       // a stored dead letter
	DeadLetterFilter = journaltype.DeadLetterFilter // selects dead letters
	DeadLetterGroup  = journaltype.DeadLetterGroup  // counts the dead letters with a similar error
	Page             = journaltype.Page             // selects a part of a list
)

// The states of an entry. See [journaltype.State].
const (
	StateWaiting    = journaltype.StateWaiting
	StateParked     = journaltype.StateParked
	StatePublishing = journaltype.StatePublishing
	StateHeld       = journaltype.StateHeld
	StateRunning    = journaltype.StateRunning
	StateScheduled  = journaltype.StateScheduled
)
