// SPDX-License-Identifier: Apache-2.0

package admin

import (
	"log/slog"
	"net/http"

	"github.com/longshore-go/longshore/host/internal/base/lograte"
	"github.com/longshore-go/longshore/internal/fate"
)

// auditLog records the changes and exports that clients request.
type auditLog struct{ log *slog.Logger }

// changeHandler is an API route that changes something. Besides its result, it returns log attributes that
// identify what the request selected. The attributes must not include payloads or header values.
type changeHandler func(*http.Request) (result any, attrs []any, err error)

func (a auditLog) wrap(action string, change changeHandler) jsonHandler {
	return func(r *http.Request) (any, error) {
		result, attrs, err := change(r)
		a.record(r, action, attrs, err)
		return result, err
	}
}

// record logs a change. It skips a rejected request, which changed nothing, but logs a request that failed
// in the journal, which may be partly done.
func (a auditLog) record(r *http.Request, action string, attrs []any, err error) {
	if err != nil {
		if statusCode(err) < http.StatusInternalServerError {
			return
		}
		attrs = append(attrs, "error", err)
	}
	request := []any{"action", action, "remote", r.RemoteAddr}
	if user := userOf(r); user != "" {
		request = append(request, "user", user)
	}
	lograte.Log(a.log, slog.LevelInfo, fate.LogAdmin, "admin request", append(request, attrs...)...)
}
