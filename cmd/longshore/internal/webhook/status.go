// SPDX-License-Identifier: Apache-2.0

package webhook

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/longshore-go/longshore/internal/hostlink"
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
	Reason     string        // the start of the body or the advice for a redirect, escaped
}

func newStatusError(resp *http.Response) *StatusError {
	body, _ := io.ReadAll(io.LimitReader(resp.Body, maxDrainBytes)) // ignore a read error, because the body only adds detail to the error
	reason := string(bytes.TrimSpace(body))
	if resp.StatusCode/100 == 3 {
		reason = "redirects are not followed; " + redirectAdvice(resp)
	}
	return &StatusError{Code: resp.StatusCode, RetryAfter: retryAfter(resp.Header), Reason: term.Escape(reason, maxReason)}
}

// redirectAdvice says where a redirect leads. It omits the target's credentials and query, and the path
// segments that it shares with the request, because they may be secret.
func redirectAdvice(resp *http.Response) string {
	from := resp.Request.URL
	to, err := resp.Location()
	if err != nil {
		return "set http.url to the final address"
	}
	if to.Scheme == from.Scheme && to.Host == from.Host {
		switch {
		case to.Path == from.Path+"/":
			return "add a slash to the end of the path in http.url"
		case to.Path+"/" == from.Path:
			return "remove the slash from the end of the path in http.url"
		}
	}
	secrets, segments := strings.Split(from.EscapedPath(), "/"), strings.Split(to.EscapedPath(), "/")
	for i, segment := range segments {
		if segment != "" && slices.Contains(secrets, segment) {
			segments[i] = "..."
		}
	}
	return "set http.url to the final address; the server points to " + to.Scheme + "://" + to.Host + strings.Join(segments, "/")
}

func (e *StatusError) Error() string {
	text := e.Summary(hostlink.Token{})
	if e.Reason != "" {
		return text + ": " + e.Reason
	}
	return text
}

// Summary implements [hostlink.OutputError]. An error page can repeat the request's credentials.
func (e *StatusError) Summary(hostlink.Token) string { return "HTTP " + strconv.Itoa(e.Code) }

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
