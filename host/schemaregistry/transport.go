// SPDX-License-Identifier: Apache-2.0

package schemaregistry

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/internal/deadpeer"
)

const (
	defaultTimeout = 5 * time.Second
	// timeoutPause is how long all requests fail at once after a timeout. Otherwise a frozen
	// registry would keep the workers from the messages whose schemas are cached.
	timeoutPause = 10 * time.Second
	// maxResponseBytes leaves room for escaping the largest schema as a JSON string.
	maxResponseBytes = 4 * maxSchemaBytes
)

// transport limits the time and the memory that requests take.
type transport struct {
	next     http.RoundTripper
	timeout  time.Duration
	timedOut atomic.Pointer[time.Time]
}

func (t *transport) RoundTrip(req *http.Request) (*http.Response, error) {
	if at := t.timedOut.Load(); at != nil && time.Since(*at) < timeoutPause {
		return nil, t.timeoutError()
	}
	ctx, cancel := context.WithTimeout(req.Context(), t.timeout)
	defer cancel()
	resp, err := t.read(req.WithContext(deadpeer.WatchHTTP(ctx)))
	if err != nil && ctx.Err() != nil {
		t.timedOut.Store(new(time.Now()))
		return nil, t.timeoutError()
	}
	return resp, err
}

// read returns a response whose body is in memory.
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
	isSchema := resp.StatusCode == http.StatusOK && strings.Contains(resp.Header.Get("Content-Type"), "json")
	if isSchema && len(body) == maxResponseBytes {
		return nil, errTooLarge
	}
	resp.Body = io.NopCloser(bytes.NewReader(body))
	return resp, nil
}

func (t *transport) timeoutError() error { return fmt.Errorf("no answer within %v", t.timeout) }
