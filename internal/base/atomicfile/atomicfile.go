// SPDX-License-Identifier: Apache-2.0

// Package atomicfile replaces a file so that readers see either its old or its new content.
package atomicfile

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/longshore-go/longshore/internal/base/osfile"
)

// Write replaces the file at path with one that holds data and has mode 0644. If it fails, the old file
// is unchanged.
func Write(path string, data []byte) error {
	temp, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".*")
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(temp.Name()) }() // fails harmlessly after the rename
	_, err = temp.Write(data)
	if err := errors.Join(err, temp.Chmod(0o644), temp.Sync(), temp.Close()); err != nil {
		return err
	}
	return osfile.Rename(temp.Name(), path)
}
