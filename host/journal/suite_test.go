// SPDX-License-Identifier: Apache-2.0

package journal_test

import (
	"errors"
	"path/filepath"
	"testing"

	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/host/journaltest"
)

func TestSuite(t *testing.T) {
	journaltest.Run(t, func(t *testing.T) func() (journaltest.Store, error) {
		t.Parallel()
		path := filepath.Join(t.TempDir(), "retries.db")
		return func() (journaltest.Store, error) {
			j, err := journal.Open(path)
			if err != nil {
				return journaltest.Store{}, err
			}
			a, err := journal.OpenAdmin(path)
			if err != nil {
				return journaltest.Store{}, errors.Join(err, j.Close())
			}
			return journaltest.Store{Journal: j, Inspector: a, Close: func() error { return errors.Join(a.Close(), j.Close()) }}, nil
		}
	})
}
