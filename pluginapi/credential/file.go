// SPDX-License-Identifier: Apache-2.0

// Package credential loads TLS files and secrets for transports and HTTP handlers.
//
// Nothing is cached. Load at startup to report mistakes, and again for each
// connection, so that users can rotate the files without a restart. After the first
// connection, treat an error as temporary: a rotation may be half done.
package credential

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/longshore-go/longshore/core"
)

// maxFileSize is far above the largest CA bundles.
const maxFileSize = 16 << 20

// ReadFile returns the content of a token or password file, without a byte order mark
// and final line breaks. An empty file is an error. Errors are of type [*core.Fault],
// and name setting.
func ReadFile(setting, path string) ([]byte, error) {
	data, err := readRegular(path)
	if data = bytes.TrimRight(bytes.TrimPrefix(data, []byte("\uFEFF")), "\r\n"); err == nil && len(data) == 0 {
		err = fmt.Errorf("%s is empty", path)
	}
	if err != nil {
		return nil, invalid(setting, err.Error(), "use a non-empty file that this process may read")
	}
	return data, nil
}

// readRegular refuses pipes and devices, which could block or never end.
func readRegular(path string) ([]byte, error) {
	if strings.Contains(path, "-----BEGIN") { // an error about the path would print a key
		return nil, errors.New("is the content of a PEM file instead of its path")
	}
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() || info.Size() > maxFileSize {
		return nil, fmt.Errorf("%s is not a regular file of at most %d MiB", path, maxFileSize>>20)
	}
	return os.ReadFile(path)
}

func invalid(setting, message, fix string) *core.Fault {
	return &core.Fault{
		Code: core.FaultInvalid, Message: "load credentials",
		Diagnostics: []core.Diagnostic{{Path: setting, Message: message, Fix: fix}},
	}
}
