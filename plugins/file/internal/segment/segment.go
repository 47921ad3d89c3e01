// SPDX-License-Identifier: Apache-2.0

// Package segment lists, opens and locks the files of one stream. Each file is a
// [Segment]. [List] finds them, [Open] checks a file's header, and [AcquireLock]
// ensures that a stream has only one writer.
//
// The writer appends to the active segment, which is the configured path, such as
// dir/orders.ss. Rotated segments have increasing numbers, such as
// dir/orders.000001.ss. Rotation renames files, so stored positions identify a segment
// by the creation time in its header. That time increases strictly from one segment to
// the next.
package segment

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// minDigits is the zero-padded width of segment numbers, so that file names sort in order.
const minDigits = 6

// MaxNumber is the highest number that a rotated file can have.
const MaxNumber = 1<<63 - 1

// Segment identifies one file of a stream.
type Segment struct {
	Number uint64 // the file's position in the stream, from 1; the active file follows the last rotated one
	Path   string
	Active bool
}

// Resolve returns the absolute form of path with symbolic links resolved, so that each
// file has one name. The directory must exist, but the file need not.
func Resolve(path string) (string, error) {
	full, err := filepath.Abs(path)
	if err != nil {
		return "", fmt.Errorf("resolve %s: %w", path, err)
	}
	real, err := filepath.EvalSymlinks(full)
	if err == nil {
		return real, nil
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return "", fmt.Errorf("resolve %s: %w", path, err)
	}
	if fi, lerr := os.Lstat(full); lerr == nil && fi.Mode()&fs.ModeSymlink != 0 {
		return "", fmt.Errorf("resolve %s: dangling symbolic link: %w", path, err)
	}
	dir, err := filepath.EvalSymlinks(filepath.Dir(full))
	if err != nil {
		return "", fmt.Errorf("resolve %s: %w", path, err)
	}
	return filepath.Join(dir, filepath.Base(full)), nil
}

// RotatedPath returns the path of the rotated file with the given number.
func RotatedPath(path string, number uint64) string {
	ext := filepath.Ext(path)
	return fmt.Sprintf("%s.%0*d%s", strings.TrimSuffix(path, ext), minDigits, number, ext)
}

// List returns the existing files of the stream at path, oldest first. The file at path
// itself is last, if it exists. A missing directory is an error.
func List(path string) ([]Segment, error) {
	path, err := Resolve(path)
	if err != nil {
		return nil, err
	}
	entries, err := os.ReadDir(filepath.Dir(path))
	if err != nil {
		return nil, fmt.Errorf("list the files of %s: %w", path, err)
	}
	var list []Segment
	active := false
	for _, e := range entries {
		if e.IsDir() {
			continue
		}
		if e.Name() == filepath.Base(path) {
			active = true
			continue
		}
		if n, ok := parseNumber(filepath.Base(path), e.Name()); ok {
			list = append(list, Segment{Number: n, Path: filepath.Join(filepath.Dir(path), e.Name())})
		}
	}
	slices.SortFunc(list, func(a, b Segment) int { return cmp.Compare(a.Number, b.Number) })
	if active {
		next := uint64(1)
		if len(list) > 0 {
			next = list[len(list)-1].Number + 1
		}
		list = append(list, Segment{Number: next, Path: path, Active: true})
	}
	return list, nil
}

// parseNumber returns the segment number in name, if name is a rotated file of base. It
// accepts only the padding that RotatedPath produces.
func parseNumber(base, name string) (uint64, bool) {
	ext := filepath.Ext(base)
	rest, ok := strings.CutPrefix(name, strings.TrimSuffix(base, ext)+".")
	if !ok {
		return 0, false
	}
	if rest, ok = strings.CutSuffix(rest, ext); !ok {
		return 0, false
	}
	if len(rest) < minDigits || len(rest) > minDigits && rest[0] == '0' || strings.TrimLeft(rest, "0123456789") != "" {
		return 0, false
	}
	n, err := strconv.ParseUint(rest, 10, 63)
	return n, err == nil && n > 0
}
