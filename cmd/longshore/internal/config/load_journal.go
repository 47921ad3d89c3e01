// SPDX-License-Identifier: Apache-2.0

package config

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
)

const sqliteMagic = "SQLite format 3\x00"

// LoadUnlessJournal is like [LoadForJournal], but returns nil if path is a SQLite database.
func LoadUnlessJournal(path string, lookup func(string) (string, bool)) (*File, error) {
	const fix = "give a service file, a SQLite journal or a postgres:// URL"
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, fmt.Errorf("there is no file %q: %s", path, fix)
	case err != nil || !info.Mode().IsRegular(): // do not peek at the content, because a pipe can be read only once
		return LoadForJournal(path, lookup)
	case info.Size() == 0:
		return nil, fmt.Errorf("the file %q is empty: %s", path, fix)
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("%w: run as the service's user", err)
	}
	defer func() { _ = f.Close() }() // a close error cannot affect data already read
	head, err := io.ReadAll(io.LimitReader(f, int64(len(sqliteMagic))))
	switch {
	case err != nil || string(head) == sqliteMagic:
		return nil, err
	case bytes.HasPrefix(head, []byte(`{"id":`)):
		return nil, fmt.Errorf("the file %q is an export, and the journal comes first: %s", path, fix)
	case bytes.Contains(head, []byte{0, 0}): // a text file never has two zero bytes in a row, even in UTF-16
		return nil, fmt.Errorf("the file %q is damaged or is not a journal: %s", path, fix)
	}
	return LoadForJournal(path, lookup)
}
