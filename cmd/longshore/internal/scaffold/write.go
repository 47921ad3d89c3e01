// SPDX-License-Identifier: Apache-2.0

package scaffold

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// Write writes the module to Dir, which must be new or empty, and returns the files. It
// stages them in a temporary directory, so a failure leaves none behind. An invalid
// field of m returns an *ArgumentError.
func (m Module) Write() ([]File, error) {
	m = m.WithDefaults()
	files, err := m.Files()
	if err != nil {
		return nil, err
	}
	exists, err := m.checkDir()
	if err != nil {
		return nil, err
	}
	// Stage next to Dir, so that one rename creates it. If Dir exists, stage inside it,
	// because it may be the working directory or a mount point.
	tempParent := filepath.Dir(m.Dir)
	if exists {
		tempParent = m.Dir
	}
	if err := os.MkdirAll(tempParent, 0o777); err != nil {
		return nil, fmt.Errorf("create directory: %w", err)
	}
	tempDir, err := os.MkdirTemp(tempParent, ".longshore-new-")
	if err != nil {
		return nil, fmt.Errorf("create directory: %w", err)
	}
	staged := filepath.Join(tempDir, "module")
	err = writeFiles(staged, files)
	if err == nil && exists {
		err = moveAll(staged, m.Dir)
	} else if err == nil {
		err = os.Rename(staged, m.Dir)
	}
	if err != nil {
		err = fmt.Errorf("write the module: %w", err)
	}
	if err := errors.Join(err, os.RemoveAll(tempDir)); err != nil {
		return nil, err
	}
	return files, nil
}

// checkDir reports whether Dir exists. It fails unless Dir is missing or an empty
// directory.
func (m Module) checkDir() (exists bool, err error) {
	refuse := func(reason string) error {
		return &ArgumentError{Argument: "--dir", Reason: fmt.Sprintf("cannot be %q: %s", m.Dir, reason), Fix: "use a new or empty directory"}
	}
	info, err := os.Stat(m.Dir)
	if errors.Is(err, fs.ErrNotExist) {
		if _, err := os.Lstat(m.Dir); err == nil {
			return false, refuse("it is a broken symbolic link")
		}
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("read directory: %w", err)
	}
	if !info.IsDir() {
		return false, refuse("it is a file")
	}
	entries, err := os.ReadDir(m.Dir)
	if err != nil {
		return false, fmt.Errorf("read directory: %w", err)
	}
	if len(entries) > 0 {
		return false, refuse(fmt.Sprintf("it already contains %s", entries[0].Name()))
	}
	return true, nil
}

func writeFiles(dir string, files []File) error {
	for _, f := range files {
		name := filepath.Join(dir, filepath.FromSlash(f.Name))
		if err := os.MkdirAll(filepath.Dir(name), 0o777); err != nil {
			return err
		}
		if err := os.WriteFile(name, f.Text, 0o666); err != nil {
			return err
		}
	}
	return nil
}

// moveAll moves the entries of one directory into another. On failure, it removes the
// entries already moved.
func moveAll(from, to string) error {
	entries, err := os.ReadDir(from)
	if err != nil {
		return err
	}
	var moved []string
	for _, e := range entries {
		target := filepath.Join(to, e.Name())
		if _, err = os.Lstat(target); err == nil {
			err = fmt.Errorf("%s was created by another process", e.Name())
		} else {
			err = os.Rename(filepath.Join(from, e.Name()), target)
		}
		if err != nil {
			break
		}
		moved = append(moved, target)
	}
	if err != nil {
		for _, name := range moved {
			err = errors.Join(err, os.RemoveAll(name))
		}
	}
	return err
}
