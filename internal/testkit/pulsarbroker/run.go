// SPDX-License-Identifier: Apache-2.0

package pulsarbroker

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/longshore-go/longshore/internal/testkit/daemon"
)

// Run runs a broker outside a test, until ctx ends. Once the broker is ready, Run
// prints its service URL and admin URL to out, one per line.
func Run(ctx context.Context, c Config, out io.Writer) (err error) {
	s := &server{config: c}
	d, err := daemon.New(s.setup)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, d.Close()) }()
	defer func() { err = errors.Join(err, d.Process.Stop()) }()
	if c.Archive != "" {
		return s.warmUp(ctx)
	}
	b := &Broker{s: s}
	if _, err := fmt.Fprintf(out, "%s\n%s\n", b.URL(), b.WebURL()); err != nil {
		return err
	}
	select {
	case <-ctx.Done():
		return nil
	case <-d.Process.Exited():
		return fmt.Errorf("the broker has ended:\n%s", d.Process.Log())
	}
}

// warmUp makes typical requests, so that the class archive includes the classes that
// tests need.
func (s *server) warmUp(ctx context.Context) error {
	for _, r := range []struct {
		method, path string
		body         any
	}{
		{http.MethodGet, "brokers/health", nil}, // the health check sends and receives a message, which loads the messaging classes
		{http.MethodPut, "namespaces/public/a", nil},
		{http.MethodPut, topicPath("public/a/b") + "/partitions", 2},
		{http.MethodPut, topicPath("public/a/c"), nil},
		{http.MethodPut, topicPath("public/a/c") + "/subscription/s", map[string]any{"ledgerId": -1, "entryId": -1, "partitionIndex": -1}},
		{http.MethodGet, topicPath("public/a/c") + "/stats?getPreciseBacklog=true", nil},
		{http.MethodPut, topicPath("public/a/c") + "/unload", nil},
		{http.MethodDelete, topicPath("public/a/c") + "?force=true", nil},
	} {
		if err := s.admin(ctx, r.method, r.path, r.body, nil); err != nil {
			return err
		}
	}
	return nil
}
