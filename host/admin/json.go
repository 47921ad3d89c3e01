// SPDX-License-Identifier: Apache-2.0

package admin

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"time"
	"unicode/utf8"

	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/journal/operator"
	"github.com/longshore-go/longshore/internal/journal/queue"
)

const (
	maxRequestBytes = 64 << 10
	// requestTimeout leaves time to delete a large group of dead letters.
	requestTimeout = 2 * time.Minute
)

// jsonHandler is an API route. Its result or error is sent as JSON.
type jsonHandler func(*http.Request) (any, error)

func (h jsonHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
	defer cancel()
	result, err := h(r.WithContext(ctx))
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() != nil {
		err = errorf(http.StatusServiceUnavailable, "request timed out after %v: narrow it, or use the longshore command", requestTimeout)
	}
	writeResult(w, result, err)
}

func writeResult(w http.ResponseWriter, result any, err error) {
	if err != nil {
		writeError(w, err)
		return
	}
	writeJSON(w, http.StatusOK, result)
}

// statusError is an error with an HTTP status code.
type statusError struct {
	error
	code int
}

func errorf(code int, format string, args ...any) error {
	return statusError{fmt.Errorf(format, args...), code}
}

func readJSON(r *http.Request, into any) error { return readJSONUpTo(r, maxRequestBytes, into) }

// readJSONUpTo decodes the request body. It rejects unknown fields, because a misspelled filter would
// select too many messages. It also rejects invalid UTF-8, which decoding would alter.
func readJSONUpTo(r *http.Request, limit int64, into any) error {
	if r.URL.RawQuery != "" {
		return errorf(http.StatusBadRequest, "unexpected query string: put all parameters in the body")
	}
	body, err := io.ReadAll(io.LimitReader(r.Body, limit+1))
	if int64(len(body)) > limit {
		return errorf(http.StatusRequestEntityTooLarge, "request body is too large: send at most %d bytes", limit)
	}
	if err != nil || !json.Valid(body) || !utf8.Valid(body) {
		return errorf(http.StatusBadRequest, "invalid request body: send one JSON object in UTF-8")
	}
	d := json.NewDecoder(bytes.NewReader(body))
	d.DisallowUnknownFields()
	if err := d.Decode(into); err != nil {
		return errorf(http.StatusBadRequest, "invalid request body: %w; see docs/reference/console.md for its fields", err)
	}
	return nil
}

func statusCode(err error) int {
	if e, ok := errors.AsType[statusError](err); ok {
		return e.code
	}
	switch {
	case errors.Is(err, journal.ErrNotFound):
		return http.StatusNotFound
	case errors.Is(err, operator.ErrInUse):
		return http.StatusConflict
	case errors.Is(err, queue.ErrUnreachable):
		return http.StatusServiceUnavailable
	default:
		return http.StatusInternalServerError
	}
}

// asBadRequest gives the status 400 to an error that matches fs.ErrInvalid.
func asBadRequest(err error) error {
	if errors.Is(err, fs.ErrInvalid) {
		return statusError{err, http.StatusBadRequest}
	}
	return err
}

func writeError(w http.ResponseWriter, err error) {
	writeJSON(w, statusCode(err), map[string]string{"error": err.Error()})
}

func writeJSON(w http.ResponseWriter, code int, v any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	_ = json.NewEncoder(w).Encode(v) // fails only if the client has disconnected
}

// mapSlice applies f to each element. The result is never nil, so it is encoded as a JSON array.
func mapSlice[From, To any](from []From, f func(From) To) []To {
	to := make([]To, len(from))
	for i, v := range from {
		to[i] = f(v)
	}
	return to
}
