// SPDX-License-Identifier: Apache-2.0

package scaffold

import (
	"bufio"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"github.com/longshore-go/longshore/internal/wire/handshake"
)

// ArgumentError reports an invalid argument. No files have been written.
type ArgumentError struct {
	Argument string // as on the command line: NAME, --dir, --module, --replace
	Reason   string
	Fix      string
}

// Error names the argument, the reason and the fix.
func (e *ArgumentError) Error() string { return e.Argument + " " + e.Reason + "; " + e.Fix }

// maxNameLength is the longest transport name that a host accepts.
const maxNameLength = 64

var (
	validName        = regexp.MustCompile(`^[a-z0-9][a-z0-9_-]*$`)
	validPathElement = regexp.MustCompile(`^[A-Za-z0-9_~-][A-Za-z0-9._~-]*$`)
	majorVersion     = regexp.MustCompile(`^v[2-9]$|^v[1-9][0-9]+$`)
	unquotedPath     = regexp.MustCompile(`^([A-Za-z]:)?[A-Za-z0-9._~/+-]+$`) // a path that needs no quotes in go.mod
	invalidNameChars = regexp.MustCompile(`[^a-z0-9_-]+`)
)

// check validates m and returns the path for go.mod's replace directive. An invalid
// field returns an *ArgumentError.
func (m Module) check() (replace string, err error) {
	if e := checkName(m.Name); e != nil {
		return "", e
	}
	if e := m.checkPath(); e != nil {
		return "", e
	}
	if m.Replace == "" {
		return "", nil
	}
	if e := checkCheckout(m.Replace); e != nil {
		return "", e
	}
	return m.replaceTarget()
}

func checkName(name string) *ArgumentError {
	refuse := func(reason string) *ArgumentError {
		return &ArgumentError{Argument: "NAME", Reason: reason, Fix: nameFix(name)}
	}
	switch {
	case strings.HasPrefix(name, handshake.FilePrefix):
		return refuse(fmt.Sprintf("cannot be %q: the prefix %s is added automatically", name, handshake.FilePrefix))
	case len(name) > maxNameLength:
		return refuse(fmt.Sprintf("has %d characters, and the limit is %d", len(name), maxNameLength))
	case !validName.MatchString(name):
		return refuse(fmt.Sprintf("cannot be %q: it must start with a letter or digit and contain only lower-case letters, digits, - and _", name))
	}
	return nil
}

// nameFix suggests a valid name that is similar to name.
func nameFix(name string) string {
	suggestion := invalidNameChars.ReplaceAllString(strings.ToLower(name), "-")
	suggestion = strings.Trim(strings.TrimPrefix(suggestion, handshake.FilePrefix), "-_")
	if suggestion == "" || len(suggestion) > maxNameLength {
		return "choose one like redis or local-queue"
	}
	return "use " + suggestion
}

// checkPath checks that the module path is valid, and that go install would name the
// executable correctly.
func (m Module) checkPath() *ArgumentError {
	elements := strings.Split(m.Path, "/")
	for _, w := range elements {
		if !validPathElement.MatchString(w) || strings.HasSuffix(w, ".") {
			return &ArgumentError{
				Argument: "--module", Reason: fmt.Sprintf("cannot be %q: invalid module path", m.Path),
				Fix: "use one like github.com/you/" + m.Program(),
			}
		}
	}
	last := elements[len(elements)-1]
	if len(elements) > 1 && majorVersion.MatchString(last) {
		last = elements[len(elements)-2]
	}
	if last != m.Program() {
		return &ArgumentError{
			Argument: "--module", Reason: fmt.Sprintf("cannot be %q: it must end in %s, because go install names the executable after it", m.Path, m.Program()),
			Fix: "use " + m.Path + "/" + m.Program(),
		}
	}
	return nil
}

func checkCheckout(dir string) *ArgumentError {
	refuse := func(reason string) *ArgumentError {
		return &ArgumentError{
			Argument: "--replace", Reason: fmt.Sprintf("cannot be %q: %s", dir, reason),
			Fix: "use the directory that contains the go.mod of " + Longshore,
		}
	}
	file, err := os.Open(filepath.Join(dir, "go.mod"))
	if err != nil {
		return refuse("it has no readable go.mod")
	}
	defer func() { _ = file.Close() }() // a close error cannot affect data already read
	for lines := bufio.NewScanner(file); lines.Scan(); {
		if path, ok := strings.CutPrefix(lines.Text(), "module "); ok {
			path = strings.TrimSpace(path)
			if path != Longshore {
				return refuse("its go.mod declares module " + path)
			}
			return nil
		}
	}
	return refuse("its go.mod names no module")
}

// replaceTarget returns the checkout's path as written in go.mod. A relative path is
// converted from the working directory to the module's directory.
func (m Module) replaceTarget() (string, error) {
	dir := filepath.Clean(m.Replace)
	if !filepath.IsAbs(dir) {
		module, err := realPath(m.Dir)
		if err != nil {
			return "", err
		}
		checkout, err := realPath(dir)
		if err != nil {
			return "", err
		}
		if dir, err = filepath.Rel(module, checkout); err != nil {
			return "", err
		}
		if dir != ".." && !strings.HasPrefix(filepath.ToSlash(dir), "../") {
			dir = "./" + dir
		}
	}
	dir = filepath.ToSlash(dir) // other systems refuse backslashes in go.mod
	if unquotedPath.MatchString(dir) {
		return dir, nil
	}
	return strconv.Quote(dir), nil
}

// realPath returns the absolute path of name, which need not exist. It resolves
// symbolic links, because they change the meaning of "..".
func realPath(name string) (string, error) {
	abs, err := filepath.Abs(name)
	if err != nil {
		return "", err
	}
	rest := ""
	for dir := abs; ; dir = filepath.Dir(dir) {
		if resolved, err := filepath.EvalSymlinks(dir); err == nil {
			return filepath.Join(resolved, rest), nil
		}
		if dir == filepath.Dir(dir) {
			return abs, nil
		}
		rest = filepath.Join(filepath.Base(dir), rest)
	}
}
