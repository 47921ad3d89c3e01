// SPDX-License-Identifier: Apache-2.0

package command

import (
	"bytes"
	"errors"
	"path/filepath"
	"strings"
	"unicode/utf8"
)

const (
	scriptAdvice = "name the script's interpreter first, as in [python, handler.py]"
	// maxVariable is the longest value that Windows lets a program read or set.
	maxVariable = 32767
)

// checkProgram refuses scripts. Windows would pass a batch file's arguments to cmd.exe, which expands variables
// in them and so could run a message's header as a command.
func checkProgram(path string) error {
	switch strings.ToLower(filepath.Ext(path)) {
	case ".exe", ".com":
		return nil
	case ".bat", ".cmd":
		return errors.New("it is a batch file, and cmd.exe can run the text in a variable as a command; run the program that it starts instead")
	}
	return errors.New("it is not an .exe file; " + scriptAdvice)
}

// fitsVariable reports whether an environment variable can hold value unchanged. Windows stores it as UTF-16.
func fitsVariable(value []byte) bool {
	return len(value) < maxVariable && utf8.Valid(value) && bytes.IndexByte(value, 0) < 0
}
