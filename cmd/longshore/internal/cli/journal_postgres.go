// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/longshore-go/longshore/cmd/longshore/internal/config"
	"github.com/longshore-go/longshore/cmd/longshore/internal/retries"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/host/pgjournal"
	"github.com/longshore-go/longshore/internal/app/postgres"
	"github.com/longshore-go/longshore/internal/app/storage"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

func (a *App) journalCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "journal",
		Short: "Migrate a journal, or import one from SQLite into PostgreSQL",
		Long: `Set up or upgrade a journal. JOURNAL is a service file, a SQLite file, or a
PostgreSQL URL with the password in PGPASSWORD. The default is $LONGSHORE_JOURNAL.

To see what a journal holds, use longshore retries, scheduled and dlq.`,
		Example: `  longshore journal migrate service.yaml
  longshore journal import postgres://app@db/shop retries.db --service orders`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(a.journalMigrateCommand(), a.journalImportCommand())
	return cmd
}

func (a *App) journalMigrateCommand() *cobra.Command {
	var (
		output   string
		printSQL bool
		from, to int
	)
	cmd := &cobra.Command{
		Use:   "migrate [JOURNAL] [--sql]",
		Short: "Update a journal's schema",
		Long: `Update a journal's schema. It is safe to repeat. longshore run does this at startup,
unless the journal has migrate: false.

In PostgreSQL, create or update the schema named longshore, which all services in the
database share. They can keep running. If a lock is held for a minute, the command fails.

For a SQLite file, stop the service first, and run the command as the service's user.
A release with an older format cannot open the file afterwards.

With --sql, print the PostgreSQL migration for psql, goose or Flyway, without
connecting. The script is all or nothing, and fails unless the schema has the version
--from. To find that version, run SELECT max(version) FROM longshore.migrations.

JSON output has the schema versions from and to, and with --sql the script as sql.`,
		Example: `  longshore journal migrate postgres://owner@db/shop
  longshore journal migrate retries.db
  longshore journal migrate --sql --from 2 > 00042_longshore.sql`,
		Args: func(cmd *cobra.Command, args []string) error {
			switch {
			case printSQL && len(args) > 0:
				return errors.New("--sql does not connect: remove JOURNAL, and give the schema's version with --from")
			case printSQL:
				return nil
			case cmd.Flags().Changed("from") || cmd.Flags().Changed("to"):
				return errors.New("--from and --to only select the SQL to print: add --sql, or remove them")
			}
			return exactlyOne("JOURNAL")(cmd, args)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if printSQL {
				return a.printMigration(cmd, from, to, output)
			}
			return a.migrate(cmd, args[0], output)
		},
	}
	cmd.Flags().BoolVar(&printSQL, "sql", false, "print the SQL instead of running it")
	cmd.Flags().IntVar(&from, "from", 0, "with --sql, the schema's current `version` (default 0, for a new database)")
	cmd.Flags().IntVar(&to, "to", postgres.KnownSchema().SchemaVersion(), "with --sql, the `version` to migrate to")
	outputFlag(cmd, &output, "text", "json")
	return cmd
}

func (a *App) printMigration(cmd *cobra.Command, from, to int, output string) error {
	script, err := postgres.KnownSchema().MigrationSQL(from, to)
	if err != nil {
		return &usageError{cmd.CommandPath(), err}
	}
	return a.print(output, map[string]any{"from": from, "to": to, "sql": script}, script)
}

func (a *App) migrate(cmd *cobra.Command, location, output string) error {
	c, f, err := a.locateJournal(cmd, location)
	if err != nil {
		return err
	}
	var from, to int
	if c.Postgres != "" {
		from, to, err = postgres.Migrate(cmd.Context(), c)
	} else {
		from, to, err = journal.Migrate(c.Path)
	}
	if err != nil {
		return openError(f, err)
	}
	text := fmt.Sprintf("Migrated the schema from version %d to %d.\n", from, to)
	switch from {
	case to:
		text = fmt.Sprintf("The schema is up to date, at version %d.\n", to)
	case 0:
		text = fmt.Sprintf("Created the schema, at version %d.\n", to)
	}
	return a.print(output, map[string]int{"from": from, "to": to}, text)
}

func (a *App) journalImportCommand() *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use:   "import [JOURNAL] SQLITE_FILE",
		Short: "Copy a SQLite journal into PostgreSQL",
		Long: `Copy the retries, scheduled messages, dead letters and running replays of a SQLite
journal into the PostgreSQL journal. They get new IDs, but schedule names stay.
With a URL, --service is required, unless LONGSHORE_SERVICE applies.

Stop the service that uses SQLITE_FILE first. The import does not change the
file, so a service that used it again would repeat the imported messages.

The import is all or nothing, and a second run adds nothing. Like longshore run,
it first updates the schema, unless the journal has migrate: false.

JSON output has the counts copies, local, named, dead_letters, replays, skipped
(already imported) and superseded (the service already has that schedule name).
Copies include the scheduled messages without a name.`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 2 || stored.IsMistakenPath(args[1]) {
				return errors.New("expected JOURNAL and SQLITE_FILE")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			c, f, err := a.locatePostgres(cmd, args[0])
			if err != nil {
				return err
			}
			if c.Service == "" {
				return &usageError{cmd.CommandPath(), errors.New("--service is missing: name the service that will use the journal")}
			}
			j, err := postgres.Open(cmd.Context(), c)
			if err != nil {
				return openError(f, err)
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
	addServiceFlag(cmd)
	outputFlag(cmd, &output, "text", "json")
	return cmd
}

// locatePostgres returns the PostgreSQL journal that an argument names, and its service file if it
// has one.
func (a *App) locatePostgres(cmd *cobra.Command, location string) (storage.Config, *config.File, error) {
	c, f, err := a.locateJournal(cmd, location)
	switch {
	case err != nil || c.Postgres != "":
	case f != nil:
		const fix = "replace path with postgres: URL and service: NAME, which say where to import to"
		err = &config.Error{File: location, Problems: []config.Problem{{Position: f.At("journal.path"), Message: "this command needs a PostgreSQL journal", Fix: fix}}}
	default:
		err = &usageError{cmd.CommandPath(), errors.New("the first argument is a SQLite file: give a PostgreSQL URL or a service file first")}
	}
	return c, f, err
}

func importedText(n pgjournal.Imported) string {
	noun := retries.Retries
	if n.Copies+n.Named > 0 { // copies include the scheduled messages without a name
		noun = "waiting messages"
	}
	text := fmt.Sprintf("Imported %s and %s.\n", noun.Count(n.Copies+n.Local+n.Named), retries.DeadLetters.Count(n.DeadLetters))
	if n.Superseded > 0 {
		text += fmt.Sprintf("Left out %s, because the service already has one with the same name.\n", retries.Scheduled.Count(n.Superseded))
	}
	if n.Replays > 0 {
		text += fmt.Sprintf("Running replays that will continue: %d.\n", n.Replays)
	}
	if n.Skipped > 0 {
		text += fmt.Sprintf("Skipped %d already imported.\n", n.Skipped)
	}
	return text
}
