// SPDX-License-Identifier: Apache-2.0

// Package credential loads TLS files and secrets for transports and HTTP handlers.
//
// Nothing is cached. Load the files at startup to report mistakes. Load them again for
// each connection, so that users can rotate them without a restart. After the first
// connection, treat an error as temporary: a rotation may be half done.
package credential

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/text/settingvalue"
)

// maxFileSize limits the size of a credential file. The largest CA bundles are far
// smaller.
const maxFileSize = 16 << 20

// ReadFile returns the content of a token or password file, without a byte order mark
// or trailing blank lines. UTF-16 with a byte order mark is converted to UTF-8, and other
// bytes are kept. An empty file is an error.
// The setting argument names the setting that holds the path. Errors are of type
// [*core.Fault], and report that setting as invalid. They quote the path of a missing file
// only if it starts with an existing directory, because it may be the secret itself.
func ReadFile(setting, path string) ([]byte, error) {
	data, err := readRegular(path)
	if err != nil {
		return nil, invalid(setting, err.Error(), "use a non-empty file that this process may read")
	}
	secret, err := settingvalue.DecodeSecret(data)
	if err != nil {
		return nil, invalid(setting, fmt.Sprintf("%s %v", path, err), "use a non-empty file in UTF-8")
	}
	return secret, nil
}

// readRegular reads a regular file. It refuses pipes and devices, which could block or
// never end.
func readRegular(path string) ([]byte, error) {
	if strings.Contains(path, "-----BEGIN") {
		return nil, errors.New("is the content of a PEM file instead of its path")
	}
	info, err := os.Stat(path)
	if e, ok := errors.AsType[*fs.PathError](err); ok && !startsWithDirectory(path) {
		return nil, fmt.Errorf("%w (the value is not shown, in case it is the credential instead of its path)", e.Err)
	}
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() || info.Size() > maxFileSize {
		return nil, fmt.Errorf("%s is not a regular file of at most %d MiB", path, maxFileSize>>20)
	}
	return os.ReadFile(path)
}

// startsWithDirectory reports whether the first element of path, such as "run" in /run/secrets/token,
// is an existing directory. If so, path is almost certainly not a token or password given by mistake.
func startsWithDirectory(path string) bool {
	volume := filepath.VolumeName(path)
	path = filepath.ToSlash(path[len(volume):])
	first, _, _ := strings.Cut(strings.TrimLeft(path, "./"), "/")
	if first == "" {
		return false
	}
	info, err := os.Stat(volume + path[:strings.Index(path, first)] + first)
	return err == nil && info.IsDir()
}

func invalid(setting, message, fix string) *core.Fault {
	return &core.Fault{
		Code: core.FaultInvalid, Message: "load credentials",
		Diagnostics: []core.Diagnostic{{Path: setting, Message: message, Fix: fix}},
	}
}
