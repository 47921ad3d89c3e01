// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/longshore-go/longshore/internal/app/storage"
	"github.com/longshore-go/longshore/internal/client/pgclient"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// This file decides when an environment variable supplies a command's first argument, JOURNAL or ADDRESS.

// These variables select the service that an operator command acts on. The service itself ignores them.
const (
	journalVariable = "LONGSHORE_JOURNAL"
	serviceVariable = "LONGSHORE_SERVICE"
	adminVariable   = "LONGSHORE_ADMIN"
)

const variablesHelp = `Environment:
  LONGSHORE_JOURNAL      default JOURNAL: a PostgreSQL URL, SQLite file or service file
  LONGSHORE_SERVICE      default --service, for the URL in LONGSHORE_JOURNAL only
  LONGSHORE_ADMIN        default ADDRESS: a service's --admin address or console link
  LONGSHORE_ADMIN_TOKEN  the token for ADDRESS, unless its link has one`

// operand is the kind of argument that follows a command's JOURNAL or ADDRESS.
type operand int

const (
	noOperand   operand = iota
	optionalIDs         // any number of IDs
	requiredID          // at least one ID
	searchTerm
	inputFile
	subscriptionName
)

// operands maps each placeholder that can follow [JOURNAL] or [ADDRESS] in a usage line to its kind.
var operands = map[string]operand{
	"[ID...]": optionalIDs, "ID": requiredID, "ID...": requiredID, "{ID": requiredID, "REPLAY_ID": requiredID,
	"{TERM": searchTerm, "FILE": inputFile, "SQLITE_FILE": inputFile, "SUBSCRIPTION": subscriptionName,
}

// replacingFlags lists the flags that take the place of an operand.
var replacingFlags = map[operand][]string{
	requiredID: {"name"},
	searchTerm: {"key", "message-id", "text"},
}

// allowDefaults makes the first argument optional in each command whose usage line starts with
// [JOURNAL] or [ADDRESS]. It fills in an omitted argument before the command's Args and RunE see it.
func (a *App) allowDefaults(cmd *cobra.Command) {
	for _, child := range cmd.Commands() {
		a.allowDefaults(child)
	}
	first, next := usageArguments(cmd)
	if first != "[JOURNAL]" && first != "[ADDRESS]" {
		return
	}
	var variable string // the environment variable that supplies the first argument, if any
	check, run := cmd.Args, cmd.RunE
	cmd.Args = func(cmd *cobra.Command, args []string) (err error) {
		if omitsFirstArgument(cmd, next, args) {
			if variable, err = a.chooseVariable(cmd, first, next); err != nil {
				return err
			}
			args = slices.Concat([]string{a.getenv(variable)}, args)
		}
		return check(cmd, args)
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if variable == "" {
			return run(cmd, args)
		}
		if err := a.useDefault(cmd, variable); err != nil {
			return &usageError{cmd.CommandPath(), err}
		}
		return run(cmd, slices.Concat([]string{a.getenv(variable)}, args))
	}
}

// usageArguments returns the first argument in cmd's usage line, and the kind of the second.
func usageArguments(cmd *cobra.Command) (first string, next operand) {
	_, rest, _ := strings.Cut(cmd.Use, " ")
	first, rest, _ = strings.Cut(rest, " ")
	second, _, _ := strings.Cut(rest, " ")
	return first, operands[second]
}

// omitsFirstArgument reports whether args lack the journal or address. It returns false if the command line
// is complete without the environment variables, or if its journal is merely mistyped.
func omitsFirstArgument(cmd *cobra.Command, next operand, args []string) bool {
	if len(args) == 0 {
		return flagValue(cmd, "sql") != "true" // journal migrate --sql needs no journal
	}
	first := args[0]
	oneShort := len(args) == 1 && !slices.ContainsFunc(replacingFlags[next], cmd.Flags().Changed)
	switch next {
	case optionalIDs:
		return hasIDForm(first) && !isFile(first)
	case requiredID:
		return hasIDForm(first) && (oneShort || !isFile(first))
	case searchTerm:
		return oneShort && (hasIDForm(first) || !resemblesJournal(first) && !resemblesAdminAddress(first))
	case inputFile:
		return oneShort && first != "" && !hasServiceFileName(first) && !resemblesDatabase(first)
	case subscriptionName:
		return oneShort && first != "" && !resemblesAdminAddress(first)
	default:
		return false
	}
}

// hasIDForm reports whether arg is a number, or starts like the ID of an outbox, named or queued message.
func hasIDForm(arg string) bool {
	table := stored.TableOf(arg)
	return stored.ParseID(arg) != 0 || isOutboxID(arg) || table == stored.Named || table == stored.Queued
}

// isFile reports whether path may be a journal or a service file. A directory cannot be either.
func isFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && !info.IsDir()
}

func hasServiceFileName(path string) bool {
	return slices.Contains([]string{".yaml", ".yml"}, filepath.Ext(path))
}

// resemblesDatabase reports whether arg is a connection string, however malformed.
func resemblesDatabase(arg string) bool {
	c, err := storage.Parse(arg, "")
	return err != nil || c.Postgres != ""
}

// resemblesJournal reports whether arg was probably meant as a journal, even if there is no such
// journal. An empty argument comes from an unset shell variable.
func resemblesJournal(arg string) bool {
	if arg == "" || isFile(arg) || resemblesDatabase(arg) {
		return true
	}
	return hasServiceFileName(arg) || slices.Contains([]string{".db", ".sqlite", ".sqlite3"}, filepath.Ext(arg))
}

// chooseVariable returns the variable that supplies the first argument.
func (a *App) chooseVariable(cmd *cobra.Command, first string, next operand) (string, error) {
	hasAdmin := a.getenv(adminVariable) != ""
	switch {
	case first == "[ADDRESS]" && hasAdmin:
		return adminVariable, nil
	case first == "[ADDRESS]":
		return "", errors.New("ADDRESS is missing: give the service's --admin address or console link first, or set " + adminVariable)
	case a.getenv(journalVariable) != "":
		return journalVariable, nil
	case next == searchTerm && hasAdmin && flagValue(cmd, "service") == "": // find can also search through the admin API
		return adminVariable, nil
	}
	return "", errors.New("JOURNAL is missing: give it first, or set " + journalVariable)
}

// useDefault reports on standard error that a variable names the service. With the default journal,
// it also applies the default service name.
func (a *App) useDefault(cmd *cobra.Command, variable string) error {
	a.shortHints = a.getenv(journalVariable) != "" && flagValue(cmd, "service") == ""
	if variable == adminVariable {
		return a.useDefaultAddress()
	}
	return a.useDefaultJournal(cmd)
}

func (a *App) useDefaultAddress() error {
	base, _, err := parseAdminAddress(a.getenv(adminVariable))
	if err != nil {
		return fmt.Errorf("%s: %w", adminVariable, err)
	}
	a.note(fmt.Sprintf("Using the address %s from %s.\n", escapeStatusText(base.Host), adminVariable))
	return nil
}

func (a *App) useDefaultJournal(cmd *cobra.Command) error {
	location := a.getenv(journalVariable)
	if resemblesAdminAddress(location) && isAdminAddress(location) {
		return fmt.Errorf("%s is an admin address: set %s to it instead", journalVariable, adminVariable)
	}
	c, err := storage.Parse(location, "")
	if err != nil {
		return fmt.Errorf("%s: %w", journalVariable, err)
	}
	a.note(fmt.Sprintf("Using the journal %s from %s.\n", escapeStatusText(journalName(c)), journalVariable))
	if c.Postgres == "" {
		return nil // no service name is needed: SQLite holds one service, and a service file has the name
	}
	return a.useDefaultService(cmd)
}

func (a *App) useDefaultService(cmd *cobra.Command) error {
	flag, name := cmd.Flag("service"), a.getenv(serviceVariable)
	if flag == nil || flag.Changed || name == "" {
		return nil
	}
	if pgclient.MayHoldPassword(name) {
		return fmt.Errorf("%s is not a name: set it to the service's name, and %s to the URL", serviceVariable, journalVariable)
	}
	a.note(fmt.Sprintf("Using the service %q from %s.\n", name, serviceVariable))
	return flag.Value.Set(name)
}

// journalName returns a journal's path, or its server and database without the login.
func journalName(c storage.Config) string {
	if c.Postgres == "" {
		return stored.PrintablePath(c.Path)
	}
	pool, err := pgclient.Parse(c.Postgres)
	if err != nil {
		return "in PostgreSQL" // the parse error is reported later, when the journal is opened
	}
	conn := pool.ConnConfig
	return net.JoinHostPort(conn.Host, strconv.Itoa(int(conn.Port))) + "/" + conn.Database
}

// journalPlaceholder returns the JOURNAL placeholder for suggested commands, with a leading space, or "".
func (a *App) journalPlaceholder() string {
	if a.shortHints {
		return ""
	}
	return " JOURNAL"
}

// getenv returns an environment variable without surrounding white space, because a value that was read
// from a file often ends with a newline.
func (a *App) getenv(name string) string {
	value, _ := a.Lookup(name)
	return strings.TrimSpace(value)
}
