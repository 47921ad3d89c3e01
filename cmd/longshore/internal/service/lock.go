// SPDX-License-Identifier: Apache-2.0

package service

import (
	"errors"
	"io/fs"
	"os"

	"github.com/longshore-go/longshore/cmd/longshore/internal/config"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/plugin/lockfile"
)

// LockOption enforces the lock file beside a service file, if there is one.
func LockOption(f *config.File) host.Option {
	path := lockfile.Beside(f.Name())
	if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) {
		return host.Option{}
	}
	return host.WithLockFile(path)
}
