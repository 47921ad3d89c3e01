// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"context"
	"log/slog"

	"github.com/longshore-go/longshore/cmd/longshore/internal/config"
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/postgres"
)

// openJournal opens the journal of a service that is about to run, and gives the admin
// server access to it.
func openJournal(ctx context.Context, c *config.Journal, server *adminServer, log *slog.Logger) (_ host.Journal, closeJournal func() error, _ error) {
	if c.Postgres == "" {
		j, err := journal.Open(c.Path)
		server.journalPath = c.Path
		return j, j.Close, err
	}
	j, err := postgres.Open(ctx, c.Storage())
	if err != nil {
		return nil, nil, err
	}
	server.options.Inspector = j.Admin()
	return j.Journal, func() error {
		// A failed Close loses no messages, so it does not fail the shutdown.
		if err := j.Close(); err != nil {
			log.Warn("cannot release this replica's claims; another replica will take them over", "code", core.LogJournal.String(), "error", err)
		}
		return nil
	}, nil
}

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
