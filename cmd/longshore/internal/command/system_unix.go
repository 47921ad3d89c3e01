// SPDX-License-Identifier: Apache-2.0

//go:build unix

package command

import (
	"bytes"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
)

const scriptAdvice = "start the script with a line such as #!/bin/sh"

// ignoresCR matches the #! lines whose interpreter tolerates a trailing carriage
// return after its options.
var ignoresCR = regexp.MustCompile(`/(perl|ruby)|/env\s+-S`)

// checkProgram checks a script's #! line. It explains problems that the kernel would
// report only as "no such file" or "exec format error".
func checkProgram(path string) error {
	line := firstLine(path)
	for _, mark := range []string{"\xef\xbb\xbf", "\xff\xfe", "\xfe\xff"} {
		if strings.HasPrefix(line, mark) {
			return errors.New("the script starts with a byte order mark; save it as UTF-8 without one")
		}
	}
	line, ok := strings.CutPrefix(line, "#!")
	words := strings.FieldsFunc(line, func(r rune) bool { return r == ' ' || r == '\t' })
	if !ok || len(words) == 0 {
		return nil
	}
	interpreter := words[0]
	if filepath.Base(interpreter) == "env" && len(words) == 2 && !strings.HasPrefix(words[1], "-") {
		interpreter = words[1]
	}
	if strings.HasSuffix(interpreter, "\r") || strings.HasSuffix(line, "\r") && !ignoresCR.MatchString(line) {
		return errCRLF
	}
	if _, err := exec.LookPath(interpreter); err != nil && !errors.Is(err, exec.ErrDot) {
		return fmt.Errorf("cannot run its interpreter %q; install it or correct the #! line", interpreter)
	}
	return nil
}

// fitsVariable reports whether an environment variable can hold value unchanged.
func fitsVariable(value []byte) bool { return bytes.IndexByte(value, 0) < 0 }
