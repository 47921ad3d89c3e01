// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"time"
)

const (
	maxRequestBytes = 1 << 10
	requestTimeout  = 5 * time.Second
)

// requestError is a client's mistake.
type requestError struct {
	status  int
	message string
}

func (e requestError) Error() string { return e.message }

// jsonHandler decodes the request's body, if it has one, and responds with the result of f.
func jsonHandler[T any](f func(context.Context, T) (any, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var input T
		err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxRequestBytes)).Decode(&input)
		if err != nil && !errors.Is(err, io.EOF) {
			http.Error(w, "invalid JSON: "+err.Error(), http.StatusBadRequest)
			return
		}
		ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
		defer cancel()
		output, err := f(ctx, input)
		if mistake, ok := errors.AsType[requestError](err); ok {
			http.Error(w, mistake.message, mistake.status)
			return
		}
		if err != nil {
			slog.Error("request failed", "route", r.Pattern, "error", err)
			http.Error(w, "the request failed; see the shop's log", http.StatusInternalServerError)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(output) // fails only if the client has left
	}
}
