// SPDX-License-Identifier: Apache-2.0

package webhook

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"strconv"
	"time"

	"github.com/longshore-go/longshore/internal/text/term"
)

const (
	// maxRetryAfter keeps a wrong header or clock from delaying a message for years.
	maxRetryAfter = 24 * time.Hour
	// maxReason is how many characters of a response body an error quotes. The error
	// must fit in a log line and a header.
	maxReason = 256
)

// Status is a status such as "404" or a class such as "4xx". It matches a
// [*StatusError] in errors.Is.
type Status string

func (s Status) Error() string { return "HTTP " + string(s) }

// Matches reports whether code is s or belongs to it.
func (s Status) Matches(code int) bool {
	return int(s[0]-'0') == code/100 && (s[1:] == "xx" || string(s) == strconv.Itoa(code))
}

// StatusError is an unsuccessful response.
type StatusError struct {
	Code       int
	RetryAfter time.Duration // the delay from the Retry-After header, or 0
	Reason     string        // the start of the body, escaped
}

func newStatusError(resp *http.Response) *StatusError {
	body, _ := io.ReadAll(io.LimitReader(resp.Body, maxDrainBytes)) // ignore a read error, because the body only adds detail to the error
	return &StatusError{
		Code:       resp.StatusCode,
		RetryAfter: retryAfter(resp.Header),
		Reason:     term.Escape(string(bytes.TrimSpace(body)), maxReason),
	}
}

func (e *StatusError) Error() string {
	text := "HTTP " + strconv.Itoa(e.Code)
	switch {
	case e.Code/100 == 3:
		return text + ": redirects are not followed; set http.url to the final address"
	case e.Reason != "":
		return text + ": " + e.Reason
	}
	return text
}

// Is reports whether target is a matching Status.
func (e *StatusError) Is(target error) bool {
	s, ok := target.(Status)
	return ok && s.Matches(e.Code)
}

// retryAfter reads Retry-After as seconds, or as a date on the server's clock.
func retryAfter(h http.Header) time.Duration {
	value := h.Get("Retry-After")
	if seconds, err := strconv.ParseFloat(value, 64); (err == nil || errors.Is(err, strconv.ErrRange)) && seconds > 0 {
		return time.Duration(min(seconds, maxRetryAfter.Seconds()) * float64(time.Second))
	}
	at, err := http.ParseTime(value)
	if err != nil {
		return 0
	}
	now, err := http.ParseTime(h.Get("Date"))
	if err != nil {
		now = time.Now()
	}
	return min(max(at.Sub(now), 0), maxRetryAfter)
}
