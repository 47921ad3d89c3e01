// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/longshore-go/longshore/cmd/longshore/internal/config"
	"github.com/longshore-go/longshore/cmd/longshore/internal/retries"
	"github.com/longshore-go/longshore/cmd/longshore/internal/shell"
	"github.com/longshore-go/longshore/internal/app/postgres"
	"github.com/longshore-go/longshore/internal/app/storage"
	"github.com/longshore-go/longshore/internal/client/pgclient"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

const journalAccessHelp = `JOURNAL is a PostgreSQL URL, the path of a SQLite journal, or a service file. The
default is $LONGSHORE_JOURNAL, which also keeps a password out of the process list.
Add --service if the database holds several services. With the default journal,
$LONGSHORE_SERVICE does the same. The URL also reaches a PostgreSQL queue in the same
database, and other queues need the service file. If that gives a relative path, run
the command in the service's working directory.`

func addServiceFlag(cmd *cobra.Command) {
	cmd.PersistentFlags().Var(new(nameValue), "service", "with a PostgreSQL URL, the service's `NAME`; the default journal also reads LONGSHORE_SERVICE")
}

// withJournalStore wraps a command's body. It opens the journal that the first argument
// names, and closes it afterwards.
func (a *App) withJournalStore(run func(*cobra.Command, *retries.Store) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		brokers := &shell.Brokers{Lookup: a.Lookup}
		defer brokers.Close()
		s, err := a.openStore(cmd, args[0], brokers)
		if err != nil {
			return err
		}
		// An unknown name is not an error, because it may be a real one with nothing stored.
		note, err := s.UnknownNames(cmd.Context(), flagValue(cmd, "endpoint"), flagValue(cmd, "subscription"))
		if err == nil {
			a.note(note)
			err = run(cmd, s)
		}
		return errors.Join(err, s.Close())
	}
}

func (a *App) openStore(cmd *cobra.Command, location string, brokers *shell.Brokers) (*retries.Store, error) {
	c, f, err := a.locateJournal(cmd, location)
	if err == nil && f == nil && c.Postgres != "" {
		c.Service, err = a.chooseService(cmd, c)
	}
	if err != nil {
		return nil, err
	}
	if stored.IsAddress(c.Path) {
		a.note("Warning: " + stored.AddressWarning + "; " + stored.AddressFix + ".\n")
	}
	s, err := retries.Open(cmd.Context(), c, f)
	if err != nil {
		return nil, openError(f, err)
	}
	brokers.File, brokers.Database = f, c.Postgres
	s.Connect = brokers.Connect
	s.Placeholder = a.journalPlaceholder()
	return s, nil
}

// locateJournal returns the journal that an argument names, and its service file if it has one.
func (a *App) locateJournal(cmd *cobra.Command, location string) (c storage.Config, f *config.File, err error) {
	service := flagValue(cmd, "service")
	c, err = storage.Parse(location, service)
	switch {
	case err != nil:
	case pgclient.MayHoldPassword(service):
		err = errors.New("--service is not a name: give the service's name, and the URL as the first argument")
	case c.Postgres != "":
	case service != "":
		err = errors.New("--service applies only to a PostgreSQL URL: remove it")
	default:
		f, err = config.LoadUnlessJournal(location, a.Lookup)
		if f != nil {
			c = f.Journal.Storage()
		}
	}
	if err != nil {
		err = &statusError{ExitUsage, err}
	}
	return c, f, err
}

// openError reports that a journal cannot be opened. f is its service file, or nil.
func openError(f *config.File, err error) error {
	if f != nil {
		return &journalError{f, err}
	}
	return &statusError{ExitStart, err}
}

// chooseService checks --service against the database, or finds the only service in it.
func (a *App) chooseService(cmd *cobra.Command, c storage.Config) (string, error) {
	known, others, err := postgres.Services(cmd.Context(), c)
	if err != nil {
		return "", openError(nil, err)
	}
	if len(known) == 0 && c.Service == "" {
		known = others
	}
	list := strings.Join(known, ", ")
	switch {
	case c.Service == "" && len(known) == 1:
		return known[0], nil
	case c.Service == "" && len(known) == 0:
		err = errors.New("no service is running on this database or has stored anything in it: check the URL, or add --service NAME")
	case c.Service == "":
		err = errors.New("the database holds several services: add --service with one of " + list)
	case len(known) == 0 || slices.Contains(known, c.Service) || slices.Contains(others, c.Service):
	case cmd.Name() == "import": // allow a new name, because a stopped service with no data is not listed
		a.note(fmt.Sprintf("The service %q is new to this database. Known services: %s.\n", c.Service, list))
	default:
		err = fmt.Errorf("the service %q is not running and has stored nothing: use --service with one of %s", c.Service, list)
	}
	if err != nil {
		return "", &statusError{ExitUsage, err}
	}
	return c.Service, nil
}
