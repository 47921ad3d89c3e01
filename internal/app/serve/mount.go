// SPDX-License-Identifier: Apache-2.0

package serve

import (
	"context"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
)

// Mount is the admin handler on a program's own server, which outlives the host. The zero value is
// ready to use.
type Mount struct {
	routes atomic.Pointer[mountedRoutes] // nil until there is a host
}

type mountedRoutes struct {
	handler http.Handler
	running context.Context // cancelled before the journal closes
}

// attach serves handler until detach is called.
func (m *Mount) attach(handler http.Handler) (detach func()) {
	running, cancel := context.WithCancel(context.Background())
	m.routes.Store(&mountedRoutes{handler, running})
	return cancel
}

func (m *Mount) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	r = r.Clone(ctx)
	r.URL.Path = rooted(r.URL.Path)
	if r.URL.RawPath != "" {
		r.URL.RawPath = rooted(r.URL.RawPath)
	}

	switch routes := m.routes.Load(); {
	case routes == nil && r.URL.Path == "/livez": // a migration of the journal can take minutes
		respond(w, http.StatusOK, `{"state":"starting"}`)
	case routes == nil:
		respond(w, http.StatusServiceUnavailable, `{"ready":false,"state":"starting","error":"the service has not started yet"}`)
	case routes.running.Err() != nil:
		respond(w, http.StatusServiceUnavailable, `{"ready":false,"state":"stopped","error":"the service has stopped"}`)
	default:
		defer context.AfterFunc(routes.running, cancel)() // a long search must not delay the shutdown
		routes.handler.ServeHTTP(w, r)
	}
}

// rooted restores the slash that http.StripPrefix removes with a prefix such as "/longshore/".
func rooted(path string) string { return "/" + strings.TrimPrefix(path, "/") }

func respond(w http.ResponseWriter, status int, json string) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(status)
	_, _ = io.WriteString(w, json+"\n") // the client has gone if this fails
}
