// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/spf13/cobra"

	"github.com/longshore-go/longshore/internal/app/storage"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
)

// parse parses a command line. It returns the command, with its flags set, and the positional arguments.
func parse(t testing.TB, line ...string) (*cobra.Command, []string) {
	t.Helper()
	cmd, rest, err := new(App).root().Find(line)
	if err == nil {
		err = cmd.ParseFlags(rest)
	}
	if err != nil {
		t.Fatal(err)
	}
	return cmd, cmd.Flags().Args()
}

func TestWhichCommandLinesUseADefault(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, name := range []string{"store", "7", "name:file"} {
		filetest.Write(t, name, "x")
	}
	if err := os.Mkdir("orders", 0o700); err != nil {
		t.Fatal(err)
	}
	for want, lines := range map[bool][]string{
		true: {
			"dlq list", "dlq delete --all", "erase --key k", "move begin", "journal migrate", "queue list", "status",
			"dlq show 9", "dlq show 7", "dlq cancel 9", "dlq replay 9 10", "scheduled show --name a", "scheduled cancel name:a@b.c",
			"retries cancel queue:broker:plain:mail:9", "retries move outbox-9 --to a", "retries park outbox-9 9",
			"find order-42", "find user:42", "find alice@example.com", "find orders", "find 7", "find --key store",
			"dlq import store", "dlq import -", "journal import old.db",
			"pause orders", "pause store", "resume persistent://public/default/orders",
		},
		false: {
			// The journal or address is given.
			"dlq list store", "dlq export 7", "dlq replay 7 9", "dlq show 7 9", "scheduled show 7 --name a", "scheduled cancel name:file --all",
			"find store x", "find 7 --key k", "find db:9090 --text x", "dlq import store store", "pause db:9090 orders",
			// The journal or address is mistyped, or is empty because a shell variable is unset.
			"dlq list 9", "erase 9 --key k", "dlq delete stroe --all", "retries cancel stroe 9", "retries cancel outbox-old.db 9",
			"retries park stroe", "dlq delete '' 9", "dlq delete '' --all", "find stroe --key k", "find ''", "pause ''", "dlq import ''",
			// The journal or address is given, but the argument after it is missing.
			"retries cancel 7", "dlq show store", "find store", "find srvice.yaml", "find lost.db", "find postgres://u:p@db/shop", "find host=db",
			"find 127.0.0.1:9090", "find https://shop.example", "dlq import service.yaml", "journal import postgres://db/shop",
			"dlq import u:p@db/shop", "pause localhost:9090", "pause db:9090#token=t",
			// No journal is needed.
			"journal migrate --sql",
		},
	} {
		for _, line := range lines {
			words, _ := splitWords(line)
			cmd, args := parse(t, words...)
			_, next := usageArguments(cmd)
			if got := omitsFirstArgument(cmd, next, args); got != want {
				t.Errorf("%s: got %v, want %v", line, got, want)
			}
		}
	}
}

func FuzzDatabaseAddressIsNeverAnOperand(f *testing.F) {
	for _, seed := range []string{"postgres://u:p@db/shop", "host=::1", "name:a host=b", "DATABASE_URL=postgres://db/a", "9"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, arg string) {
		c, _ := storage.Parse(arg, "")
		for _, next := range []operand{optionalIDs, requiredID, searchTerm} {
			if omitsFirstArgument(new(cobra.Command), next, []string{arg}) && c.Postgres != "" {
				t.Errorf("%q is taken for operand %d", arg, next)
			}
		}
	})
}

func TestEveryCommandThatNamesAServiceHasADefault(t *testing.T) {
	usage := regexp.MustCompile(`^\S+ \[(JOURNAL|ADDRESS)\] ?(\S*)`)
	for name, cmd := range leaves(new(App).root()) {
		if !strings.Contains(cmd.Use, "JOURNAL") && !strings.Contains(cmd.Use, "ADDRESS") {
			continue
		}
		m := usage.FindStringSubmatch(cmd.Use)
		if m == nil {
			t.Errorf("%s: start the usage line with [JOURNAL] or [ADDRESS]", name)
			continue
		}
		if _, known := operands[m[2]]; !known && m[2] != "" && !strings.Contains(m[2], "--") {
			t.Errorf("%s: add %s to operands", name, m[2])
		}
		runSteps(t, step{name, ExitUsage, "or set LONGSHORE_"})
	}
}

func TestDefaultJournalChangesOnlyStandardError(t *testing.T) {
	stoppedService(t)
	t.Setenv(journalVariable, "service.yaml\n")
	t.Setenv(serviceVariable, "other")
	for _, line := range []string{"dlq list -o json", "dlq show 1", "dlq export 1 2", "dlq delete 1 --dry-run", "move status"} {
		words := strings.Fields(line)
		wantStatus, wantOut, errs := call(t, slices.Insert(slices.Clone(words), 2, "service.yaml")...)
		if wantStatus != ExitOK || errs != "" {
			t.Fatalf("%s with a journal: got status %d and %q", line, wantStatus, errs)
		}
		status, out, errs := call(t, words...)
		if diff := cmp.Diff(wantOut, out); diff != "" || status != ExitOK {
			t.Errorf("%s: got status %d, and output (-want +got):\n%s", line, status, diff)
		}
		if want := "Using the journal service.yaml from LONGSHORE_JOURNAL.\n"; errs != want {
			t.Errorf("%s: got %q, want %q", line, errs, want)
		}
	}
}

func TestMistypedJournalLeavesTheDefaultAlone(t *testing.T) {
	stoppedService(t)
	t.Setenv(journalVariable, "store")
	runSteps(t,
		step{"dlq delete stroe 1 --yes", ExitUsage, `there is no file "stroe"`},
		step{"dlq delete stroe --all --yes", ExitUsage, `there is no file "stroe"`},
		step{"erase stroe --text alice --yes", ExitUsage, `there is no file "stroe"`},
		step{"dlq delete --yes", ExitUsage, "no dead letters are selected"},
		step{"dlq delete 1 stroe --yes", ExitUsage, `invalid ID "stroe"`},
		step{"dlq delete 1 2 --yes", ExitOK, "Deleted 2 dead letters."},
	)
}

func TestDefaultsNeverShowAPassword(t *testing.T) {
	// No server listens on a socket in this directory, so every connection attempt fails.
	sockets := t.TempDir()
	for _, tt := range []struct{ journal, service, want string }{
		{"postgres://app:hush@/shop?host=" + sockets, "", "/shop from LONGSHORE_JOURNAL"},
		{"password=hush dbname=shop host=" + sockets, "orders", `Using the service "orders" from LONGSHORE_SERVICE`},
		{"postgres://app:hush@/shop?port=x", "", "Using the journal in PostgreSQL"},
		{"app:hush@db/shop", "", "LONGSHORE_JOURNAL: the journal's address"},
		{"127.0.0.1:9090#token=hush", "", "set LONGSHORE_ADMIN"},
		{"host=" + sockets, "postgres://app:hush@db/shop", "LONGSHORE_SERVICE is not a name"},
	} {
		t.Setenv(journalVariable, tt.journal)
		t.Setenv(serviceVariable, tt.service)
		if status, _, errs := call(t, "dlq", "list"); status == ExitOK || !strings.Contains(errs, tt.want) || strings.Contains(errs, "hush") {
			t.Errorf("%s: got status %d and %q, want %q", tt.journal, status, errs, tt.want)
		}
	}
	t.Setenv(adminVariable, "shop#token=hush")
	runSteps(t, step{"status", ExitUsage, "LONGSHORE_ADMIN: invalid ADDRESS"})
}

func TestHandlersDoNotInheritTheTokenOfALink(t *testing.T) {
	got := withoutTokens([]string{"LONGSHORE_ADMIN=http://shop/#token=t", "LONGSHORE_ADMIN=shop:9090"})
	if diff := cmp.Diff([]string{"LONGSHORE_ADMIN=shop:9090"}, got); diff != "" {
		t.Errorf("environment (-want +got):\n%s", diff)
	}
}

func TestJournalIsNotTakenForAnAdminAddress(t *testing.T) {
	t.Chdir(t.TempDir())
	filetest.Write(t, "backup:1", "x")
	for _, arg := range []string{"backup:1", "store", "host=::1", "postgres://db:5432/shop", "app:pw@db:5432/shop", "db:shop"} {
		if isAdminAddress(arg) {
			t.Errorf("%q is taken for an admin address", arg)
		}
	}
}
