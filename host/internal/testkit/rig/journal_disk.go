// SPDX-License-Identifier: Apache-2.0

package rig

import (
	"fmt"
	"slices"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
)

// JournalDisk is the storage of an in-memory journal, which survives restarts of the host.
type JournalDisk struct{ *memjournal.Database }

// NewJournal returns an empty disk.
func NewJournal() *JournalDisk { return &JournalDisk{memjournal.New()} }

// Open returns a journal for a new run of the host. Like a third party's, it has only the required methods.
func (d *JournalDisk) Open() host.Journal {
	return struct{ host.Journal }{d.Database.Open("host", nil).Alone()}
}

// Rows lists the stored copies that are not parked, as "payload to destination".
func (d *JournalDisk) Rows() []string { return d.list(false) }

// ParkedRows is like Rows, for the parked copies.
func (d *JournalDisk) ParkedRows() []string { return d.list(true) }

func (d *JournalDisk) list(parked bool) []string {
	var rows []string
	for _, e := range d.Contents().Copies {
		if (e.Failures > 0) == parked {
			rows = append(rows, fmt.Sprintf("%s to %v", e.Copy.Message.Payload, e.Copy.To))
		}
	}
	slices.Sort(rows)
	return rows
}
