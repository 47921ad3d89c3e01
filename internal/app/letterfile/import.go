// SPDX-License-Identifier: Apache-2.0

package letterfile

import (
	"bytes"
	"context"
	"encoding/json"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/base/osfile"
)

const (
	// Each page is added in one transaction. Pages are small, because they block the service's writes.
	pageLetters = 250
	pageBytes   = 4 << 20

	useExport = "use the output of longshore dlq export"
	useTime   = "use a time such as 2026-01-31T09:00:00Z"
)

// Import adds the dead letters of an export, and skips those that are already stored. It
// validates all of r first, and keeps it in a temporary file meanwhile. An error in the input
// names its line and matches [fs.ErrInvalid]. After any other error, the counts say how far the
// import got, and it is safe to repeat.
func Import(ctx context.Context, r io.Reader, into journal.Editor) (added, skipped int, err error) {
	spool, err := osfile.CreateUnnamed(os.TempDir(), "longshore-import-") // a crash must leave no messages behind
	if err != nil {
		return 0, 0, fmt.Errorf("create a temporary file: %v: set %s to a writable directory", err, osfile.TempDirVariable) //nolint:errorlint // the input is not at fault
	}
	defer func() { _ = spool.Close() }() // a close error does not matter, because the content is no longer needed
	if err := readPages(ctx, io.TeeReader(r, spool), func([]dlq.Letter) error { return nil }); err != nil {
		return 0, 0, fmt.Errorf("%w; nothing was imported", err)
	}
	if _, err := spool.Seek(0, io.SeekStart); err != nil {
		return 0, 0, err
	}
	err = readPages(ctx, spool, func(page []dlq.Letter) error {
		n, err := into.AddDeadLetters(ctx, page)
		if err == nil {
			added, skipped = added+n, skipped+len(page)-n
		}
		return err
	})
	return added, skipped, err
}

// lineError is an error in the input.
type lineError struct {
	line int
	err  error
}

func (e *lineError) Error() string { return fmt.Sprintf("line %d: %v", e.line, e.err) }
func (e *lineError) Unwrap() error { return fs.ErrInvalid }

// readPages parses an export and passes its letters to use, a page at a time.
func readPages(ctx context.Context, r io.Reader, use func([]dlq.Letter) error) error {
	in := newRecordReader(r)
	var page []dlq.Letter
	for size := 0; ctx.Err() == nil; {
		record, line, err := in.next()
		if err != nil {
			return err
		}
		if len(page) > 0 && (record == nil || len(page) == pageLetters || size >= pageBytes) {
			if err := use(page); err != nil {
				return err
			}
			page, size = nil, 0
		}
		if record == nil {
			return nil
		}
		l, err := parse(record)
		if err != nil {
			return &lineError{line, err}
		}
		page, size = append(page, l), size+len(record)
	}
	return ctx.Err()
}

func parse(record []byte) (dlq.Letter, error) {
	var l Letter
	if !utf8.Valid(record) || bytes.IndexByte(record, 0) >= 0 {
		return dlq.Letter{}, errNotUTF8
	}
	err := jsonv2.Unmarshal(bytes.TrimSpace(record), &l, json.DefaultOptionsV1(), jsonv2.WithUnmarshalers(timeUnmarshaler))
	if e, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return dlq.Letter{}, fmt.Errorf("%q cannot be this JSON %.40s: %s", jsonPath.Replace(e.Field), e.Value, useExport)
	}
	if e, ok := errors.AsType[*time.ParseError](err); ok {
		return dlq.Letter{}, fmt.Errorf("invalid time %.40q: %s", e.Value, useTime)
	}
	if err != nil {
		return dlq.Letter{}, fmt.Errorf("invalid JSON: %w: correct or remove this dead letter", err)
	}
	return l.decode()
}

// timeUnmarshaler also accepts a space for the T, which RFC 3339 allows and Python writes.
var timeUnmarshaler = jsonv2.UnmarshalFunc(func(text []byte, t *time.Time) error {
	return t.UnmarshalJSON(bytes.Replace(text, []byte(" "), []byte("T"), 1))
})

// jsonPath removes the names of embedded Go types from a field's path.
var jsonPath = strings.NewReplacer("Summary.", "", "Details.", "", "Content.", "")
