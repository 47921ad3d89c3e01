// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"github.com/longshore-go/longshore/cmd/longshore/internal/config"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/localretry"
)

// unopenedJournal stands in for the journal in Host.Explain, which only checks its type.
type unopenedJournal struct {
	host.BatchJournal
	unopenedStore
	unopenedLocalStore
}

// The aliases avoid fields named Store, which would hide the journal's method.
type (
	unopenedStore      = dlq.Store
	unopenedLocalStore = localretry.Store
)

// journalError reports that a service's journal cannot be opened.
type journalError struct {
	file *config.File
	err  error
}

func (e *journalError) Error() string {
	return config.Problem{Position: e.file.At("journal.path"), Message: e.err.Error()}.In(e.file.Name())
}

func (e *journalError) Unwrap() error { return e.err }
