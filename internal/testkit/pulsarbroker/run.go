// SPDX-License-Identifier: Apache-2.0

package pulsarbroker

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
)

// Run runs a broker until ctx ends, for commands, and prints its URL to out when
// it serves, and in a second line the one of its own API.
func Run(ctx context.Context, c Config, out io.Writer) (err error) {
	folder, err := newFolder()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(folder)) }()
	s, err := newServer(c, folder)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.end()) }()
	if err := s.start(); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.stop()) }()
	if c.Archive != "" {
		return s.exercise(ctx)
	}
	b := &Broker{s: s}
	if _, err := fmt.Fprintf(out, "%s\n%s\n", b.URL(), b.WebURL()); err != nil {
		return err
	}
	select {
	case <-ctx.Done():
		return nil
	case <-s.ended:
		return fmt.Errorf("the broker has ended:\n%s", s.log())
	}
}

// exercise has it load the classes of what tests do.
func (s *server) exercise(ctx context.Context) error {
	for _, r := range []struct {
		method, path string
		body         any
	}{
		{http.MethodGet, "brokers/health", nil}, // produces and consumes
		{http.MethodPut, "namespaces/public/a", nil},
		{http.MethodPut, path("public/a/b") + "/partitions", 2},
		{http.MethodPut, path("public/a/c"), nil},
		{http.MethodPut, path("public/a/c") + "/subscription/s", map[string]any{"ledgerId": -1, "entryId": -1, "partitionIndex": -1}},
		{http.MethodGet, path("public/a/c") + "/stats?getPreciseBacklog=true", nil},
		{http.MethodPut, path("public/a/c") + "/unload", nil},
		{http.MethodDelete, path("public/a/c") + "?force=true", nil},
	} {
		if err := s.admin(ctx, r.method, r.path, r.body, nil); err != nil {
			return err
		}
	}
	return nil
}
