// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"github.com/longshore-go/longshore/cmd/longshore/internal/config"
)

// journalError reports that a service's journal cannot be opened.
type journalError struct {
	file *config.File
	err  error
}

func (e *journalError) Error() string {
	field := "journal.path"
	if e.file.Journal.Postgres != "" {
		field = "journal.postgres"
	}
	return config.Problem{Position: e.file.At(field), Message: e.err.Error()}.Format(e.file.Name())
}

func (e *journalError) Unwrap() error { return e.err }
