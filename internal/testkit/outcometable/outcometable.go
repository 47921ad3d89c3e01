// SPDX-License-Identifier: Apache-2.0

// Package outcometable parses core/testdata/rows.tsv, which specifies what each handler
// outcome does on each kind of source.
//
// [Read] returns the rows, and [Row.Trials] expands a row into test cases. Tests run
// them against both the planner in core and the host's executor.
package outcometable

import (
	"fmt"
	"os"
	"strings"
)

// Row is one line of rows.tsv.
type Row struct {
	ID          string
	Table       string // "2.1" is transport-neutral; "2.2" to "2.6" each cover one transport
	Source      string
	Declaration string
	Outcome     string
	Attempt     string
	Expected    string
}

// columns is the number of cells per line. The last one is a note, and is ignored.
const columns = 8

// Read returns the rows of the file at path.
func Read(path string) ([]Row, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("read rows: %w", err)
	}
	var out []Row
	for i, line := range strings.Split(strings.TrimSuffix(string(data), "\n"), "\n") {
		f := strings.Split(line, "\t")
		if len(f) != columns {
			return nil, fmt.Errorf("read rows: line %d of %s has %d columns, want %d", i+1, path, len(f), columns)
		}
		if i > 0 {
			out = append(out, Row{f[0], f[1], f[2], f[3], f[4], f[5], f[6]})
		}
	}
	return out, nil
}
