// SPDX-License-Identifier: Apache-2.0

package servicetest

import (
	"path/filepath"
	"testing"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/journal"
)

// OpenJournal opens a SQLite journal, and closes it at the end of the test.
func OpenJournal(t *testing.T, path string) *journal.Journal {
	t.Helper()
	j, err := journal.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := j.Close(); err != nil {
			t.Error(err)
		}
	})
	return j
}

// WithJournal gives a host a new SQLite journal, for a test that does not use a [Service].
func WithJournal(t *testing.T) host.Option {
	t.Helper()
	return host.WithJournal(OpenJournal(t, filepath.Join(t.TempDir(), "journal.db")))
}

// DeadLetters returns the dead letters at s.JournalPath, each as "name payload".
func (s *Service) DeadLetters() []string {
	s.t.Helper()
	admin, err := journal.OpenAdmin(s.JournalPath)
	if err != nil {
		s.t.Fatal(err)
	}
	defer admin.Close() //nolint:errcheck // it only reads
	letters, err := admin.DeadLetters(s.t.Context(), journal.DeadLetterFilter{}, journal.Page{Limit: 1000})
	if err != nil {
		s.t.Fatal(err)
	}
	var texts []string
	for i := range letters {
		texts = append(texts, Text(letters[i].Message.Name, letters[i].Message.Payload, nil))
	}
	return texts
}
