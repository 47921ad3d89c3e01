// SPDX-License-Identifier: Apache-2.0

package command

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"github.com/longshore-go/longshore/internal/base/syserr"
	"github.com/longshore-go/longshore/internal/wire/handshake"
)

var (
	// ErrStart marks a command that cannot run, whatever the message is.
	ErrStart = errors.New("command cannot start")
	// ErrBusy marks a command that cannot run now, but may be able to later.
	ErrBusy = errors.New("command cannot start yet")

	errCRLF = errors.New("the script has CRLF line endings; convert it with dos2unix")
)

// Find returns the file of a program, searching as a shell does. It fails for a
// script that cannot run.
func Find(name string) (string, error) {
	path, err := exec.LookPath(name)
	switch {
	case errors.Is(err, exec.ErrDot):
		return "", fmt.Errorf("find command %s: the current directory is not searched; use ./%s", name, name)
	case errors.Is(err, fs.ErrPermission):
		return "", fmt.Errorf("find command %s: not an executable file; run chmod +x or use another command: %w", name, err)
	case err != nil:
		return "", fmt.Errorf("find command %s: %w; install it or use its full path", name, errors.Unwrap(err))
	}
	if err := checkProgram(path); err != nil {
		return "", fmt.Errorf("check command %s: %w", name, err)
	}
	return path, nil
}

// firstLine returns the first line of a file, or "" if it cannot be read.
func firstLine(path string) string {
	f, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer func() { _ = f.Close() }()
	head, _ := io.ReadAll(io.LimitReader(f, 1024))
	line, _, _ := strings.Cut(string(head), "\n")
	return line
}

var (
	shellPattern       = regexp.MustCompile(`/(ba|da|k|z)?sh$`)
	interpreterPattern = regexp.MustCompile(`/((ba|da|k|z)?sh|python[0-9.]*|node|ruby|perl|php)$`)
	scriptPattern      = regexp.MustCompile(`^[^-].*\.(sh|py|[cm]?js|rb|pl|php)$`)
)

// program returns the program's path as the patterns expect it, with slashes and without .exe.
func (c *Command) program() string {
	return strings.TrimSuffix(filepath.ToSlash(c.Path), handshake.ExeSuffix())
}

// CheckLineEndings returns an error if the command passes a CRLF script to a shell.
// Some such scripts work, so the command may still be run.
func (c *Command) CheckLineEndings() error {
	i := slices.IndexFunc(c.Args, func(arg string) bool { return !strings.HasPrefix(arg, "-") })
	if i < 0 || !shellPattern.MatchString(c.program()) {
		return nil
	}
	script := c.Args[i]
	if info, err := os.Stat(script); err == nil && info.Mode().IsRegular() && strings.HasSuffix(firstLine(script), "\r") {
		return fmt.Errorf("%s: %w", script, errCRLF)
	}
	return nil
}

// script returns the file that a command such as "sh handler.sh" runs, or "".
func (c *Command) script() string {
	if len(c.Args) == 0 || !interpreterPattern.MatchString(c.program()) || !scriptPattern.MatchString(c.Args[0]) {
		return ""
	}
	return c.Args[0]
}

// searchesPath reports whether the command is a shell that looks for scripts in PATH.
func (c *Command) searchesPath() bool {
	shell, _ := filepath.EvalSymlinks(c.Path) // sh is often a link to dash
	return shellPattern.MatchString(c.program()) && !slices.Contains([]string{"dash", "zsh", "busybox"}, filepath.Base(shell))
}

// FindScript returns an error if the command passes a missing script to an interpreter.
func (c *Command) FindScript() error {
	script := c.script()
	if script == "" {
		return nil
	}
	dirs := []string{""}
	if !strings.Contains(script, "/") && c.searchesPath() {
		dirs = append(dirs, filepath.SplitList(os.Getenv("PATH"))...)
	}
	for _, dir := range dirs {
		if _, err := os.Stat(filepath.Join(dir, script)); !errors.Is(err, fs.ErrNotExist) {
			return nil
		}
	}
	return fmt.Errorf("%w: %s does not exist; use a path relative to the working directory", ErrStart, script)
}

// checkScript returns an error wrapping ErrStart if the exit status was caused by a
// missing script or by CRLF line endings.
func (c *Command) checkScript(status int) error {
	shellError := status == 2 || status == 126 || status == 127
	if c.script() == "" || shellPattern.MatchString(c.program()) && !shellError {
		return nil
	}
	if err := c.CheckLineEndings(); err != nil {
		return fmt.Errorf("%w: %w", ErrStart, err)
	}
	return c.FindScript()
}

// startError classifies an error of exec.Cmd.Start.
func (c *Command) startError(err error) error {
	switch errno, _ := errors.AsType[syscall.Errno](err); {
	case errors.Is(err, ErrBusy):
		return err
	case errno == 0, errno == syscall.E2BIG: // the context ended, or this message's headers are too large
		return fmt.Errorf("start command %s: %w", c.Path, err)
	case syserr.Is(err, syscall.EAGAIN, syscall.ENOMEM, syscall.EMFILE, syscall.ENFILE, syscall.ETXTBSY):
		return fmt.Errorf("%w: %w", ErrBusy, err)
	}
	if _, cause := Find(c.Path); cause != nil {
		return fmt.Errorf("%w: %w", ErrStart, cause)
	}
	return fmt.Errorf("%w: %w; use a program built for this system, or %s", ErrStart, err, scriptAdvice)
}
