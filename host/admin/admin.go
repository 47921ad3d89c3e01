// SPDX-License-Identifier: Apache-2.0

package admin

import (
	"cmp"
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/http"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/hostlink"
	"github.com/longshore-go/longshore/internal/journal/operator"
)

//go:embed console/*.html console/*.css console/*.js console/*.svg
var assets embed.FS

// Options configures the handler. The zero value serves only the health checks.
type Options struct {
	// Name is the service's name, which the console shows.
	Name string
	// Token grants full access to the API, and so to the console. It needs at least 16
	// characters; [crypto/rand.Text] makes a good one. Without it or ReadToken, both are disabled.
	// Even without a journal, the API reaches the queues of the service's topics, if their transport can
	// list them.
	Token string
	// ReadToken is like Token, but can neither change nor export anything. It must differ
	// from Token, and may be the only one.
	ReadToken string
	// Logger records every change and export as L-ADMIN. The default is [slog.Default].
	Logger *slog.Logger
	// Hosts lists the DNS names, without ports, under which clients reach the handler.
	// IP addresses and localhost are always allowed.
	Hosts []string
	// Redact lists the parts to hide from every client: "payloads", "headers" and "errors". The API
	// then refuses edits, exports, imports, moves, and searches of a hidden part.
	Redact []string
	// Proxies lists the IP addresses or CIDR prefixes of login proxies. If a request's RemoteAddr
	// matches one, ignoring any IPv6 zone, L-ADMIN names the user in its UserHeader. Such a request
	// still needs a token. Middleware must not rewrite RemoteAddr from a header.
	Proxies []string
	// UserHeader is the header in which Proxies name the user. The default is X-Forwarded-User.
	UserHeader string
	// Metrics serves /metrics, without a token.
	Metrics http.Handler
	// Journal gives access to retries, scheduled messages and dead letters. Open it on the
	// host's journal file, and close it after the server has stopped.
	Journal *journal.Admin
	// Inspector is like Journal, for any kind of journal. For PostgreSQL, pass the result of
	// the journal's Admin method. Set at most one of the two.
	Inspector journal.Inspector
	// Reword, if set, edits explain tables before they are shown. Programs with their own
	// configuration format use it to replace the names of Go options.
	Reword func([]core.Table) []core.Table
}

// New returns the admin handler for h. It can serve before, during and after [host.Host.Run].
// With a token, it samples the counters for the console's charts until h has stopped.
func New(h *host.Host, o Options) (http.Handler, error) {
	if h == nil {
		return nil, errors.New("admin handler has no host: pass the result of host.New")
	}
	if o.Journal != nil {
		if o.Inspector != nil {
			return nil, errors.New("admin handler has two journals: set either Journal or Inspector")
		}
		o.Inspector = o.Journal
	}
	g, err := newGuard(o)
	if err != nil {
		return nil, err
	}
	proxy, err := newLoginProxy(o)
	if err != nil {
		return nil, err
	}
	hidden, err := parseRedaction(o.Redact)
	if err != nil {
		return nil, err
	}
	console, err := fs.Sub(assets, "console")
	if err != nil {
		return nil, fmt.Errorf("load the console: %w", err)
	}

	api := http.NewServeMux()
	register(api, h, o, hidden)

	mux := http.NewServeMux()
	mux.Handle("GET /livez", g.protectProbe(livez(h)))
	mux.Handle("GET /readyz", g.protectProbe(hidden.filter(readyz(h, hidden))))
	if o.Metrics != nil {
		mux.Handle("GET /metrics", g.protectProbe(o.Metrics))
	}
	mux.Handle("/api/v1/", g.checkHost(g.authorize(proxy.identify(hidden.filter(http.StripPrefix("/api/v1", api))))))
	// A request for the console's static files needs no token. They hold no data, and the browser needs them to send the token.
	mux.Handle("/", g.checkHost(g.ifEnabled(http.FileServerFS(console))))
	return secureHeaders(mux), nil
}

// router is the subset of [http.ServeMux] that is needed to register routes.
type router interface {
	Handle(pattern string, handler http.Handler)
}

func register(api router, h *host.Host, o Options, hidden redaction) {
	audit := auditLog{cmp.Or(o.Logger, slog.Default())}
	hostAPI{h, o.Name, o.Inspector != nil, hidden, o.Reword, audit}.register(api)
	if o.Token != "" || o.ReadToken != "" {
		s := &sampler{health: h.Health}
		s.tick()
		api.Handle("GET /counters", jsonHandler(s.list))
	}
	j := operator.Of(o.Inspector)
	j.Connect, j.Confined = operator.Through(hostlink.Of(h).Brokers), true // this service's token must not give access to other services' topics
	j.LiveProblems = func() []host.Problem { return h.Health().Problems }
	findAPI{j, hidden, audit}.register(api)
	if o.Inspector != nil {
		retryAPI{j, audit}.register(api)
		scheduledAPI{j, audit}.register(api)
		deadLetterAPI{j, h, audit}.register(api)
	}
	api.Handle("/", unknownRoute(o.Inspector != nil))
}

func unknownRoute(hasJournal bool) jsonHandler {
	return func(r *http.Request) (any, error) {
		hint := "see docs/reference/console.md"
		if !hasJournal {
			hint += "; retries, scheduled messages and dead letters need a journal"
		}
		return nil, errorf(http.StatusNotFound, "no API route %s %q: %s", r.Method, r.URL.Path, hint)
	}
}
