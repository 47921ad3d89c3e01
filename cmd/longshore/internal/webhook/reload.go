// SPDX-License-Identifier: Apache-2.0

package webhook

import (
	"log/slog"
	"os"
	"slices"
	"sync"
)

// reloader holds a value and loads it again whenever one of its files changes.
type reloader[T any] struct {
	paths []string
	load  func() (T, error)
	log   *slog.Logger

	mu          sync.Mutex
	value       T
	loadedFiles []os.FileInfo // the state of the files when value was loaded
	lastErr     string        // the last load error, kept so that it is logged only once
}

// newReloader loads the value for the first time. It ignores empty paths.
func newReloader[T any](log *slog.Logger, load func() (T, error), paths ...string) (*reloader[T], error) {
	r := &reloader[T]{paths: slices.DeleteFunc(paths, func(p string) bool { return p == "" }), load: load, log: log}
	r.loadedFiles = r.stat()
	var err error
	r.value, err = load()
	return r, err
}

// get returns the current value. If the files cannot be loaded, as in the middle of a
// rotation, it returns the last good value.
func (r *reloader[T]) get() T {
	r.mu.Lock()
	defer r.mu.Unlock()
	// Stat before loading, so that the next call notices a change made during the load.
	now := r.stat()
	if slices.EqualFunc(now, r.loadedFiles, unchanged) {
		return r.value
	}
	switch value, err := r.load(); {
	case err == nil:
		r.value, r.loadedFiles, r.lastErr = value, now, ""
		r.log.Info("reloaded credentials", "files", r.paths)
	case err.Error() != r.lastErr:
		r.lastErr = err.Error()
		r.log.Warn("cannot reload credentials; using the previous ones", "error", err)
	}
	return r.value
}

// stat returns the FileInfo of each path, with nil for a missing file.
func (r *reloader[T]) stat() []os.FileInfo {
	infos := make([]os.FileInfo, len(r.paths))
	for i, path := range r.paths {
		infos[i], _ = os.Stat(path)
	}
	return infos
}

func unchanged(a, b os.FileInfo) bool {
	return a != nil && b != nil && os.SameFile(a, b) && a.Size() == b.Size() && a.ModTime().Equal(b.ModTime())
}
