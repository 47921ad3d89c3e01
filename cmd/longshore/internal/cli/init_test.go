// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"os"
	"testing"

	"github.com/longshore-go/longshore/cmd/longshore/internal/config"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/base/osfile"
)

func TestInitNamesTheJournalAfterTheFile(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.Mkdir("deploy", 0o700); err != nil {
		t.Fatal(err)
	}
	for file, want := range map[string]string{
		"a.yaml":        "a.yaml.db",
		"a.yml":         "a.yml.db",
		"a":             "a.db",
		"deploy/b.yaml": "b.yaml.db",
		"größe_2-b":     "größe_2-b.db",
		"a b":           "a%20b.db",
		"a%20b":         "a%2520b.db",
		`#"it's",{}`:    "%23%22it%27s%22%2C%7B%7D.db",
		"${env:HOME}":   "%24%7Benv%3AHOME%7D.db",
		"jdbc:a?\n":     "jdbc%3Aa%3F%0A.db",
	} {
		if osfile.CheckName(file) != nil { // Windows reserves some of these characters
			continue
		}
		t.Run(file, func(t *testing.T) {
			if status, _, errs := call(t, "init", file); status != ExitOK {
				t.Fatalf("got status %d: %s", status, errs)
			}
			f, err := config.Load(file, os.LookupEnv)
			if err != nil {
				t.Fatal(err)
			}
			if got := f.Journal.Path; got != want || len(f.Warnings()) > 0 {
				t.Fatalf("got the journal %q and warnings %q, want %q", got, f.Warnings(), want)
			}
			j, err := journal.Open(want)
			if err != nil {
				t.Fatal(err)
			}
			defer j.Close()
			if info, err := os.Stat(want); err != nil || info.Size() == 0 {
				t.Errorf("the journal is not in %s: %v", want, err)
			}
		})
	}
}
