// SPDX-License-Identifier: Apache-2.0

package install

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/longshore-go/longshore/internal/plugin/process"
)

// staging collects the builds for a Sync in a temporary directory. It identifies them only by checksum.
type staging struct {
	dir            string
	progress       io.Writer
	missing, found []Build
}

func (s *staging) lacks(b Build) bool { return slices.Contains(s.missing, b) }

// take runs fetch, and keeps each fetched file whose checksum matches a missing build. It returns the build
// information of the last file that matched none.
func (s *staging) take(ctx context.Context, fetch fetcher) (rejected goBuild, _ error) {
	incoming := filepath.Join(s.dir, ".incoming")
	if err := makeEmptyDir(incoming); err != nil {
		return rejected, err
	}
	if _, err := fetch(ctx, incoming, s.progress); err != nil {
		return rejected, err
	}
	entries, err := os.ReadDir(incoming)
	if err != nil {
		return rejected, err
	}
	for _, e := range entries {
		path := filepath.Join(incoming, e.Name())
		sum, err := process.Checksum(path)
		if err != nil {
			return rejected, err
		}
		i := slices.IndexFunc(s.missing, func(b Build) bool { return strings.EqualFold(b.Checksum, sum) })
		if i < 0 {
			rejected = readGoBuild(path)
			continue
		}
		// Flush the file now, so that commit only has to rename, and finishes quickly.
		if err := flushAndReplace(filepath.Join(s.dir, s.missing[i].Name), path); err != nil {
			return rejected, err
		}
		s.found = append(s.found, s.missing[i])
		s.missing = slices.Delete(s.missing, i, i+1)
	}
	return rejected, nil
}

// commit moves the builds into place.
func (s *staging) commit() error {
	for _, b := range s.found {
		if err := os.MkdirAll(filepath.Dir(b.Path), 0o755); err != nil {
			return err
		}
		if err := replace(b.Path, filepath.Join(s.dir, b.Name)); err != nil {
			return err
		}
	}
	return nil
}
