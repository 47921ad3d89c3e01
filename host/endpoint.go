// SPDX-License-Identifier: Apache-2.0

package host

import (
	"os"
	"slices"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
)

// Plugin selects an endpoint's transport and configures its process.
type Plugin struct {
	// Name is the transport's name. Its executable is longshore-transport-<name>.
	Name string
	// Path is the path of the executable. By default the host searches
	// $LONGSHORE_PLUGIN_DIR, the directory of its own executable,
	// $XDG_DATA_HOME/longshore/plugins and PATH, in that order. Under go run and
	// go test it then tries the tools in go.mod. It does not search for a transport
	// that was passed to [LinkTransports].
	Path string
	// Checksum is the expected digest of the executable, as "sha256:<hex>". If
	// empty, the executable is not verified.
	Checksum string
	// Env names environment variables to pass to the plugin, in addition to the few
	// that every plugin inherits. A final * matches a prefix, as in "AWS_*". The host warns
	// if a variable is not set, or if the plugin asks for one that is set but not listed.
	// The Kafka plugin also inherits the AWS_ variables if its settings choose the IAM login.
	Env []string
	// Stdio passes standard input and output to the plugin. Two endpoints of a host
	// cannot share the same files.
	Stdio *Stdio
	// Optional lets the host start while the broker is unreachable, and keeps it running
	// if the plugin keeps crashing. The host then reports that it is not ready. It tries
	// to connect every few seconds, and restarts a crashing plugin once a minute.
	//
	// Startup waits up to four seconds for the broker, and fails if the broker refuses the
	// settings in that time. [Host.Health] reports a later refusal. A broker certificate
	// that has expired or is not valid yet counts as an outage.
	Optional bool
	// InProcess runs the given transport inside the host process instead of
	// starting an executable. Of the other fields, only Optional and Stdio apply.
	//
	// That is faster, but a panic in the transport can end the service, and a hung transport cannot be
	// killed. It also sees the whole environment. [LinkTransports] gives one file without those risks.
	InProcess pluginapi.Transport
}

// Stdio holds the standard input and output for a plugin. Nil fields default to
// os.Stdin and os.Stdout.
type Stdio struct{ In, Out *os.File }

func (s *Stdio) files() (in, out *os.File) {
	in, out = s.In, s.Out
	if in == nil {
		in = os.Stdin
	}
	if out == nil {
		out = os.Stdout
	}
	return in, out
}

// Endpoint is a named, configured instance of a transport. Create one with
// [Host.Endpoint]; methods panic on a nil or zero Endpoint.
type Endpoint struct {
	host     *Host
	name     string
	plugin   Plugin
	replaced string // the name of the plugin that WithPlugins has replaced, if any
	// declaresStdio is set even if a test has replaced the plugin, so that a shell filter keeps its rules there.
	declaresStdio bool
	linked        bool // the host's own executable is the plugin; see LinkTransports
	settings      any
	location      location
	subs          []*Subscription
	defaults      []Rule

	eventPrefix *string // set by CloudEventsPrefix; nil selects the transport's default
}

// Endpoint attaches a transport to the host. name must be unique; it identifies the
// endpoint in logs, errors and destinations. settings is a struct from the
// transport's settings package, a map, or nil.
func (h *Host) Endpoint(name string, p Plugin, settings any) *Endpoint {
	h.beginRegistration("Endpoint")
	e := &Endpoint{host: h, name: name, plugin: p, settings: settings, location: caller(), declaresStdio: p.Stdio != nil}
	if name == "" {
		h.addFinding(Finding{
			Option: "Endpoint", Message: "an endpoint has no name", Fix: "give it one", Places: locationStrings(e.location),
		})
		return e
	}
	if p.Name == "" && p.InProcess == nil {
		h.addFinding(Finding{
			Endpoint: name, Option: "Plugin.Name", Message: "names no transport", Fix: "set Plugin.Name", Places: locationStrings(e.location),
		})
		return e
	}
	if former, ok := h.byName[name]; ok {
		h.addFinding(Finding{
			Endpoint: name, Option: "Endpoint", Message: "attached twice", Fix: "use a different name for each endpoint",
			Places: locationStrings(former.location, e.location),
		})
		return e
	}
	if replace := h.options.plugins; replace != nil {
		e.plugin, e.settings = replace(name, p, settings)
		e.replaced = p.Name
	}
	e.selectLinked()
	h.byName[name] = e
	h.endpoints = append(h.endpoints, e)
	return e
}

// beginRegistration panics if the endpoint is uninitialized or Run has been called.
func (e *Endpoint) beginRegistration(method string) {
	e.mustExist(method)
	e.host.beginRegistration(method)
}

func (e *Endpoint) mustExist(method string) {
	if e == nil || e.host == nil {
		panic("longshore: " + method + " called on an uninitialized Endpoint; create it with Host.Endpoint")
	}
}

// Name returns the endpoint's name.
func (e *Endpoint) Name() string {
	e.mustExist("Endpoint.Name")
	return e.name
}

// Addresses returns the addresses the endpoint listens on, including automatically
// chosen ports. It returns nil if the endpoint is not up or does not listen. The
// addresses may change when the plugin restarts. It is safe for concurrent use.
func (e *Endpoint) Addresses() []string {
	e.mustExist("Endpoint.Addresses")
	r := e.host.run.Load()
	if r == nil {
		return nil
	}
	a := r.byName[e.name]
	if a == nil || a.config != e {
		return nil
	}
	g := a.supervisor.Current()
	if g == nil {
		return nil
	}
	return slices.Clone(g.Addresses)
}

// To returns the destination for a topic, key or queue on this endpoint.
func (e *Endpoint) To(name string) core.Destination {
	e.mustExist("Endpoint.To")
	return core.Destination{Endpoint: e.name, Name: name}
}

// Subscription is a source of messages on an endpoint. Create one with
// [Endpoint.Subscription]; methods panic on a nil or zero Subscription.
type Subscription struct {
	endpoint   *Endpoint
	name       string
	options    any
	window     window
	location   location
	handler    *registration
	pauseState pauseState
}

// window limits a subscription's unsettled deliveries. Zero fields select the defaults.
type window struct {
	messages int
	bytes    int64
}

// SubscriptionOption configures a subscription.
type SubscriptionOption func(*Subscription)

// Options sets transport-specific subscription options. v is a struct from the
// transport's settings package, or a map.
func Options(v any) SubscriptionOption {
	return func(s *Subscription) { s.options = v }
}

// Subscription declares a topic, key, queue or filter to read. The transport
// interprets name. Every subscription needs a handler; see [Handle].
//
// An endpoint can subscribe to each name once. To read a topic in two consumer groups, attach
// the broker as two endpoints with different names, and subscribe on each with its own group.
func (e *Endpoint) Subscription(name string, opts ...SubscriptionOption) *Subscription {
	e.beginRegistration("Endpoint.Subscription")
	s := &Subscription{endpoint: e, name: name, location: caller()}
	for _, o := range opts {
		if o != nil {
			o(s)
		}
	}
	if s.window.messages < 0 || s.window.bytes < 0 {
		e.host.addFinding(Finding{
			Endpoint: e.name, Subscription: name, Option: "Window",
			Message: "is negative", Fix: "use a positive value, or 0 for the default", Places: locationStrings(s.location),
		})
	}
	if name == "" {
		e.host.addFinding(Finding{
			Endpoint: e.name, Option: "Subscription", Message: "a subscription has no name", Fix: "pass the topic, key or queue to read",
			Places: locationStrings(s.location),
		})
		return s
	}
	for _, former := range e.subs {
		if former.name == name {
			e.host.addFinding(Finding{
				Endpoint: e.name, Subscription: name, Option: "Subscription", Message: "declared twice on its endpoint",
				Fix: secondHandlerHint, Places: locationStrings(former.location, s.location),
			})
			return s
		}
	}
	e.subs = append(e.subs, s)
	return s
}

// Name returns the topic, key, queue or filter that the subscription reads.
func (s *Subscription) Name() string {
	s.mustExist("Subscription.Name")
	return s.name
}

func (s *Subscription) mustExist(method string) {
	if s == nil || s.endpoint == nil {
		panic("longshore: " + method + " called on an uninitialized Subscription; create it with Endpoint.Subscription")
	}
}
