// SPDX-License-Identifier: Apache-2.0

package schemaregistry

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/longshore-go/longshore/internal/client/deadpeer"
)

const (
	defaultTimeout = 5 * time.Second
	// timeoutPause is how long requests to a host fail at once after a timeout. Otherwise a frozen
	// registry would tie up all workers, and delay even the messages whose schemas are cached.
	timeoutPause = 10 * time.Second
	// maxResponseBytes leaves room for escaping the largest schema as a JSON string.
	maxResponseBytes = 4 * maxSchemaBytes
)

// transport is an http.RoundTripper that limits the time and memory of each request. After an error, the
// client tries the registry's next URL.
type transport struct {
	next     http.RoundTripper
	timeout  time.Duration
	timedOut sync.Map // the time.Time of the last timeout, by host
}

func (t *transport) RoundTrip(req *http.Request) (*http.Response, error) {
	if at, ok := t.timedOut.Load(req.URL.Host); ok && time.Since(at.(time.Time)) < timeoutPause {
		return nil, t.timeoutError()
	}
	ctx, cancel := context.WithTimeout(req.Context(), t.timeout)
	defer cancel()
	resp, err := t.read(req.WithContext(deadpeer.WatchHTTP(ctx)))
	if err != nil && ctx.Err() != nil {
		t.timedOut.Store(req.URL.Host, time.Now())
		return nil, t.timeoutError()
	}
	return resp, err
}

// read sends a request, and reads the whole response body into memory.
func (t *transport) read(req *http.Request) (*http.Response, error) {
	resp, err := t.next.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxResponseBytes))
	_ = resp.Body.Close()
	if err != nil {
		return nil, err
	}
	if resp.StatusCode >= http.StatusInternalServerError {
		return nil, fmt.Errorf("answered %d %s; check the URL and the registry", resp.StatusCode, http.StatusText(resp.StatusCode))
	}
	isSchema := resp.StatusCode == http.StatusOK && strings.Contains(resp.Header.Get("Content-Type"), "json")
	if isSchema && len(body) == maxResponseBytes {
		return nil, errTooLarge
	}
	resp.Body = io.NopCloser(bytes.NewReader(body))
	return resp, nil
}

func (t *transport) timeoutError() error { return fmt.Errorf("no answer within %v", t.timeout) }
