// SPDX-License-Identifier: Apache-2.0

package reportfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/longshore-go/longshore/internal/base/atomicfile"
	"github.com/longshore-go/longshore/internal/base/osfile"
)

// Check returns an error if a report cannot be written to path, so that callers can
// fail before a long run. It creates no files.
func Check(path string) error {
	if ext := filepath.Ext(path); ext != ".json" && ext != ".md" {
		return fmt.Errorf("write report %s: unknown format; end it with .json or .md", path)
	}
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return fmt.Errorf("write report %s: not a regular file; choose another path", path)
	}
	dir := filepath.Dir(path)
	info, err := os.Stat(dir)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("write report %s: directory %s does not exist; create it or choose another", path, dir)
	case err != nil:
		return fmt.Errorf("write report %s: %w; choose another directory", path, err)
	case !info.IsDir():
		return fmt.Errorf("write report %s: %s is not a directory; choose another", path, dir)
	}
	if err := osfile.WritableDir(dir); err != nil {
		return fmt.Errorf("write report %s: directory %s is not writable: %w; choose another", path, dir, err)
	}
	return nil
}

// Write atomically writes the report to path. The extension selects JSON or Markdown.
func (r *Report) Write(path string) error {
	if err := Check(path); err != nil {
		return err
	}
	text, err := r.encode(filepath.Ext(path))
	if err != nil {
		return err
	}
	if err := atomicfile.Write(path, text); err != nil {
		return fmt.Errorf("write report %s: %w", path, err)
	}
	return nil
}

func (r *Report) encode(extension string) ([]byte, error) {
	if extension == ".md" {
		return r.Markdown(), nil
	}
	return r.JSON()
}
