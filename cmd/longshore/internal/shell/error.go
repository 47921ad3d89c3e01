// SPDX-License-Identifier: Apache-2.0

package shell

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/plugin/lockfile"
)

// Explain rewords a client's error for the command line.
func (c *Client) Explain(err error) error {
	refused, ok := errors.AsType[*host.StartError](err)
	if !ok || len(refused.Findings) == 0 {
		if errors.Is(err, context.DeadlineExceeded) {
			return fmt.Errorf("%w; check that the other side is running, or raise --timeout", err)
		}
		return err
	}
	lines := make([]string, len(refused.Findings))
	for i, f := range refused.Findings {
		// Drop Places and capitalized option names, which refer to the Go API and mean
		// nothing to the user.
		if first, rest, _ := strings.Cut(f.Option, "."); first != strings.ToLower(first) {
			f.Option = strings.ToLower(rest)
		}
		f.Places = nil
		switch {
		case errors.Is(f.Err, context.DeadlineExceeded):
			f.Fix = "check the address, or raise --timeout"
		case c.tools.GetLocalFile() && strings.HasSuffix(f.Option, "existing_only"):
			f.Option, f.Message = "", fmt.Sprintf("there is no stream file at %v", c.endpoint.Settings["path"])
			f.Fix = "check the path and the working directory, or create the file with longshore pub or by starting its writer"
		case c.tools.GetLocalFile() && c.target.Mode == Send && inUse(f.Err):
			f.Fix += ". A service leaves a file free for pub if it reads with options: {group: NAME} and publishes elsewhere"
		}
		lines[i] = f.String()
		if file := c.target.File; file != nil {
			lines[i] = strings.ReplaceAll(lines[i], lockfile.Target, file.Name())
		}
	}
	return &startError{strings.Join(lines, "\n"), err}
}

// inUse reports whether err means that another process holds a file or an address.
func inUse(err error) bool {
	fault, ok := errors.AsType[*core.Fault](err)
	return ok && fault.Code == core.FaultConflict
}

type startError struct {
	text string
	err  error
}

func (e *startError) Error() string { return e.text }
func (e *startError) Unwrap() error { return e.err }
