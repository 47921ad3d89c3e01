// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/longshore-go/longshore/internal/app/storage"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
)

// operation is a test case for one operator command. It runs against a running service and a stopped one.
type operation struct {
	command string
	args    string // the arguments after the service file; see shop.longshore
	want    string // a substring of the output
	effect  places // the new location of each message that the command moves; the rest must stay where they are

	before, after         func(*shop) // hooks that run before and after the command, while the service is running
	onSQLite, whenStopped *refusal
}

// refusal is the exit status and output of a command that is rejected and changes nothing.
type refusal struct {
	status int
	want   string
}

var (
	noOutbox = &refusal{ExitUsage, "this journal has no outbox"}
	noMoves  = &refusal{ExitUsage, "a move needs the PostgreSQL journal"}
)

var operations = []operation{
	{command: "doctor", want: "messages that wait for their time: 1"},
	{command: "find", args: "order", want: "Found 7 messages"},
	{command: "erase", args: "--text orphan --yes", want: "Deleted 2 messages.", effect: places{"orphan-retry": gone, "orphan-letter": gone}},
	{command: "erase", args: "--text parcel --queued --group= --yes", want: "Deleted 1 message.", effect: places{"parcel": gone}},

	{command: "retries list", want: "order retry"},
	{command: "retries show", args: "#retry", want: "Payload order retry"},
	{command: "retries run-now", args: "#retry", want: "Made 1 retry due now.", effect: places{"retry": handled}},
	{command: "retries cancel", args: "--subscription orders --yes", want: "Cancelled 2 retries.", effect: places{"retry": gone, "forward": gone}},
	{command: "retries park", args: "#forward", want: "Parked", effect: places{"forward": "retry parked shipped@in"}},
	{
		command: "retries move", args: "--subscription old --to orders", want: "Moved 1 retry and 1 dead letter.",
		effect: places{"orphan-retry": "retry waiting orders@in", "orphan-letter": "dead_letter orders@in"},
	},

	{command: "retries list", args: "--outbox", want: "order mistyped", before: (*shop).commitMistyped, onSQLite: noOutbox},
	{
		command: "retries cancel", args: "--outbox --endpoint ni --yes", want: "Cancelled 1 outbox message.",
		before: (*shop).commitMistyped, effect: places{"mistyped": gone}, onSQLite: noOutbox,
	},
	{
		command: "retries move", args: "--endpoint ni --destination orders --to-endpoint in", want: "Moved 1 outbox message.",
		before: (*shop).commitMistyped, effect: places{"mistyped": handled}, onSQLite: noOutbox,
	},

	{command: "scheduled list", want: "order timer"},
	{command: "scheduled show", args: "--name reminder", want: "Payload order timer"},
	{command: "scheduled send-now", args: "--name reminder", want: "Made 1 scheduled message due now.", effect: places{"timer": handled}},
	{command: "scheduled cancel", args: "--all --yes", want: "Cancelled 1 scheduled message.", effect: places{"timer": gone}},

	{command: "dlq list", want: "orders@in card declined"},
	{command: "dlq show", args: "#letter", want: "Payload order letter"},
	{command: "dlq export", want: `"text":"order letter"`},
	{command: "dlq delete", args: "--all --yes", want: "Deleted 2 dead letters.", effect: places{"letter": gone, "orphan-letter": gone}},
	{command: "dlq replay", args: "#letter", want: "to orders@in", effect: places{"letter": handled}},
	{
		command: "dlq replays", want: "to old@in: 0 succeeded, 0 failed, 1 pending",
		before: func(s *shop) { s.longshore("dlq replay", "#orphan-letter --no-wait", ExitOK, "Replay") },
	},
	{
		command: "dlq cancel", args: "#replay", want: "1 pending (cancelled)", before: (*shop).replayWhilePaused,
		after: func(s *shop) { s.longshore("dlq replays", "", ExitOK, "(cancelled)") },
	},
	{
		command: "dlq edit", args: "#letter --payload corrected --replay", want: "Edited dead letter",
		effect: places{"letter": gone, "corrected": handled},
	},
	{
		command: "dlq import", args: "./export", want: "Imported 1 dead letter.", effect: places{"letter": "dead_letter orders@in"},
		before: func(s *shop) {
			filetest.Write(s.T, s.path("export"), s.longshore("dlq export", "#letter", ExitOK, "order letter"))
			s.longshore("dlq delete", "#letter --yes", ExitOK, "Deleted 1")
		},
	},

	{command: "queue list", want: "order parcel"},
	{command: "queue purge", args: "--topic shipped --group= --yes", want: "Deleted 1 queued message.", effect: places{"parcel": gone}},
	{
		command: "queue forget", args: "--endpoint former", want: "Removed what is no longer in use",
		before: func(s *shop) {
			s.deployAndRollBack(deployment{endpoint: "former"})
			s.longshore("erase", "--text nobody --yes", ExitIncomplete, "former")
		},
		after: func(s *shop) { s.longshore("erase", "--text nobody --yes", ExitOK, "Deleted 0") },
	},

	{command: "move status", args: "-o json", want: `"subscription": "orders"`, before: (*shop).changeWithoutMove},
	{
		command: "move dismiss", want: "orders", before: (*shop).changeWithoutMove,
		after: func(s *shop) {
			s.longshore("move status", "-o json", ExitOK, `"changes": []`)
			s.longshore("doctor", "--strict --accept-risk journal:file_system", ExitOK, "") // TMPDIR may be a tmpfs
			s.awaitProblem("source_changed", false)
		},
	},
	{
		command: "move begin", want: "is moving", effect: places{"late": "retry waiting orders@in"},
		after: func(s *shop) {
			s.awaitDrain()
			s.enqueue("orders", "late")
		},
		onSQLite: noMoves, whenStopped: &refusal{ExitUsage, "no replica is running"},
	},
	{command: "move abort", want: "was aborted", before: (*shop).holdRetryInMove, effect: places{"retry": handled}, onSQLite: noMoves},
	{
		command: "move finish", args: "--yes", want: "has finished", effect: places{"retry": handled},
		before: func(s *shop) {
			s.holdRetryInMove()
			s.deploy(deployment{endpoint: "in", otherTransport: true})
			s.longshore("move finish", "--wait 2m", ExitUsage, "--yes") // only the confirmation is missing
		},
		onSQLite: noMoves, whenStopped: &refusal{ExitInternal, "cannot finish yet"},
	},
	{command: "move status", args: "--wait 2m -o json", want: `"drained": true`, before: (*shop).holdRetryInMove, onSQLite: noMoves},

	{command: "journal migrate", want: "The schema is up to date"},
	{
		command: "journal import", args: "./earlier.db", want: "and 1 dead letter.", effect: places{"imported": "dead_letter orders@in"},
		before:   func(s *shop) { writeJournal(s.T, s.path("earlier.db"), deadLetter("orders", "imported")) },
		onSQLite: &refusal{ExitUsage, "replace path with postgres"},
	},
}

// otherCommands lists the commands that have no test case in the operations table, keyed by the reason.
var otherCommands = map[string][]string{
	"it is the service itself":         {"run", "demo"},
	"it asks the service over HTTP":    {"status", "pause", "resume"},
	"it plans without opening a store": {"explain"},
	"it talks only to a broker":        {"pub", "sub", "request", "conform", "conform-host"},
	"it has no service":                {"init", "new transport", "version"},
	"it manages plugins": {
		"plugin describe", "plugin install", "plugin list", "plugin lock", "plugin remove", "plugin sync", "plugin upgrade", "plugin verify",
	},
}

func TestEveryCommandIsAnOperationOrHasAReason(t *testing.T) {
	others := slices.Concat(slices.Collect(maps.Values(otherCommands))...)
	all := leaves(new(App).root())
	for name, cmd := range all {
		switch {
		case slices.ContainsFunc(operations, func(o operation) bool { return o.command == name }):
		case strings.Contains(cmd.Use, "JOURNAL"):
			t.Errorf("%q takes a journal: add it to operations", name)
		case !slices.Contains(others, name):
			t.Errorf("%q is not listed: add it to operations, or to otherCommands", name)
		}
	}
	for _, name := range others {
		if all[name] == nil {
			t.Errorf("%q does not exist: remove it from otherCommands", name)
		}
	}
}

// leaves returns the commands without subcommands, by names such as "dlq list".
func leaves(cmd *cobra.Command) map[string]*cobra.Command {
	all := make(map[string]*cobra.Command)
	if !cmd.HasSubCommands() {
		all[strings.TrimPrefix(cmd.CommandPath(), "longshore ")] = cmd
	}
	for _, child := range cmd.Commands() {
		maps.Copy(all, leaves(child))
	}
	return all
}

func TestOperationsOnSQLite(t *testing.T) {
	testOperations(t, func(t *testing.T) storage.Config {
		return storage.Config{Path: filepath.Join(t.TempDir(), "journal.db")}
	})
}

func testOperations(t *testing.T, newJournal func(*testing.T) storage.Config) {
	for _, o := range operations {
		for _, state := range []string{"running", "stopped"} {
			t.Run(o.command+"/"+state, func(t *testing.T) {
				t.Parallel()
				o.try(startShop(t, newJournal(t)), state == "stopped")
			})
		}
	}
}

func (o operation) try(s *shop, stopped bool) {
	status := ExitOK
	switch {
	case s.store.Postgres == "" && o.onSQLite != nil:
		status, o.want = o.onSQLite.status, o.onSQLite.want
		o.before, o.after, o.effect = nil, nil, nil
	case stopped && o.whenStopped != nil:
		status, o.want = o.whenStopped.status, o.whenStopped.want
		o.after, o.effect = nil, nil
	}
	if o.before != nil {
		o.before(s)
	}
	want := s.places()
	maps.Copy(want, o.effect)
	maps.DeleteFunc(want, func(_, place string) bool { return place == gone })

	if stopped {
		s.stop()
	}
	s.longshore(o.command, o.args, status, o.want)
	if stopped {
		s.start()
	}
	if o.after != nil {
		o.after(s)
	}
	s.awaitPlaces(want)
}
