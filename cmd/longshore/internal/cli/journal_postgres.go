// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/longshore-go/longshore/cmd/longshore/internal/config"
	"github.com/longshore-go/longshore/cmd/longshore/internal/retries"
	"github.com/longshore-go/longshore/host/pgjournal"
	"github.com/longshore-go/longshore/internal/postgres"
)

func (a *App) journalCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "journal",
		Short: "Migrate a PostgreSQL journal, or import a SQLite journal",
		Long: `Set up the journal of a service file with journal: {postgres: URL, service: NAME}.
To see what a journal holds, use longshore retries and longshore dlq.`,
		Example: `  longshore journal migrate service.yaml
  longshore journal import service.yaml retries.db`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(a.journalMigrateCommand(), a.journalImportCommand())
	return cmd
}

func (a *App) journalMigrateCommand() *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use:   "migrate SERVICE_FILE",
		Short: "Create or update the PostgreSQL schema",
		Long: `Create or update the PostgreSQL schema named longshore, which all services in the
database share. It is safe to repeat, and safe while services are running.

longshore run does this at startup, unless the journal has migrate: false.`,
		Args: exactlyOne("SERVICE_FILE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			f, err := config.LoadForPostgres(args[0], a.Lookup, "a SQLite journal needs no migration, because longshore run updates it")
			if err != nil {
				return err
			}
			from, to, err := postgres.Migrate(cmd.Context(), f.Journal.Storage())
			if err != nil {
				return &journalError{f, err}
			}
			text := fmt.Sprintf("Migrated the schema from version %d to %d.\n", from, to)
			switch from {
			case to:
				text = fmt.Sprintf("The schema is up to date, at version %d.\n", to)
			case 0:
				text = fmt.Sprintf("Created the schema, at version %d.\n", to)
			}
			return a.print(output, map[string]int{"from": from, "to": to}, text)
		},
	}
	outputFlag(cmd, &output, "text", "json")
	return cmd
}

func (a *App) journalImportCommand() *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use:   "import SERVICE_FILE SQLITE_FILE",
		Short: "Copy a SQLite journal into PostgreSQL",
		Long: `Copy the retries, dead letters and running replays of a SQLite journal into the
PostgreSQL journal of a service file. They get new IDs.

Stop the service that uses SQLITE_FILE first. The import does not change the
file, so a service that used it again would repeat the imported retries.

The import is all or nothing, and a second run adds nothing. Like longshore run,
it first updates the schema, unless the journal has migrate: false.`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 2 {
				return errors.New("expected SERVICE_FILE and SQLITE_FILE")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			f, err := config.LoadForPostgres(args[0], a.Lookup, "replace path with postgres: URL and service: NAME, which say where to import to")
			if err != nil {
				return err
			}
			j, err := postgres.Open(cmd.Context(), f.Journal.Storage())
			if err != nil {
				return &journalError{f, err}
			}
			imported, err := interruptible(cmd.Context(), func(ctx context.Context) (pgjournal.Imported, error) { return j.Import(ctx, args[1]) })
			if err == nil {
				err = a.print(output, imported, importedText(imported))
			} else if !errors.As(err, new(*interruptedError)) {
				err = &statusError{ExitStart, err}
			}
			return errors.Join(err, j.Close())
		},
	}
	outputFlag(cmd, &output, "text", "json")
	return cmd
}

func importedText(n pgjournal.Imported) string {
	text := fmt.Sprintf("Imported %s and %s.\n", retries.Count(n.Copies+n.Local), retries.CountLetters(n.DeadLetters))
	if n.Replays > 0 {
		text += fmt.Sprintf("Running replays that will continue: %d.\n", n.Replays)
	}
	if n.Skipped > 0 {
		text += fmt.Sprintf("Skipped %d already imported.\n", n.Skipped)
	}
	return text
}
