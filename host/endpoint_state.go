// SPDX-License-Identifier: Apache-2.0

package host

import (
	"cmp"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/assembly/durable"
	"github.com/longshore-go/longshore/host/internal/assembly/endpoint"
	"github.com/longshore-go/longshore/host/internal/codec/cloudevent"
	"github.com/longshore-go/longshore/host/internal/consume/engine"
	"github.com/longshore-go/longshore/host/internal/pluginio/publish"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/hostlink"
	"github.com/longshore-go/longshore/internal/plugin/fallback"
	"github.com/longshore-go/longshore/internal/plugin/process"
	"github.com/longshore-go/longshore/internal/plugin/schemacheck"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// attachedEndpoint holds an endpoint's startup results and its runtime components.
type attachedEndpoint struct {
	run    *run
	config *Endpoint
	log    *slog.Logger
	subs   []*servedSubscription

	// These fields are set during startup, before other goroutines read them.
	created               time.Time
	settings              []byte
	sharesJournalServer   bool // the endpoint's broker is the database server that holds the journal
	spec                  *transportpb.DescribeResponse
	eventPrefix           string             // the prefix of the header names in a binary CloudEvent
	initialPlugin         process.Generation // the first plugin, configured but not connected; nil once the supervisor owns it
	configured, inspected bool
	usage                 usage
	targetReports         []*transportpb.TargetReport // the plugin's report on each destination in usage, at the same index
	publishSchema         *schemacheck.Schema         // validates message options
	validOptions          frame.OptionCache           // message options that passed publishSchema

	supervisor    *endpoint.Supervisor // supervisor and window are nil until the method build has run
	window        *publish.Window
	requests      requestLimiter
	trends        endpointTrends
	dynamicRoutes routeCache // routes to destinations that are first named at run time
}

// servedSubscription holds a subscription's startup results and its runtime components.
type servedSubscription struct {
	config   *Subscription
	endpoint *attachedEndpoint
	id       uint32 // the subscription's index in the endpoint's Inspect request

	options         []byte
	hasStartupError bool // if set, profiles may be empty
	profiles        []core.Capabilities
	profileNames    []string // the transport's labels for the profiles, if any
	queues          []string // the transport's IDs of the queues that the subscription reads
	group           *string  // the consumer group; nil if the plugin does not report groups
	temporary       bool     // the subscription does not outlive the host; see pluginapi.RegistrationReport
	sharedQueue     bool     // the source has no fan-out, so all readers share one queue
	policy          fate.Policy
	declared        fate.Declared
	retryRoute      fate.Route
	deadLetterRoute fate.Route
	causeHeaders    bool

	forwardOptions  []byte
	forwardsCarry   bool // the Forward destination asks for the delivery's carry, and uses the same transport
	inbox           inboxState
	registry        registryWatch
	handlerDown     handlerDownWatch
	hasManyHandlers bool // it routes by type, so one handler's outage must not hold up the others
	trends          subscriptionTrends
	schemaSource    schemaSource
	versions        *versionWatch

	consumer            *engine.Consumer
	stream              *endpoint.Subscription // connects the consumer to the plugin, also after a restart
	hooks               *hooks                 // nil without AfterSettle and OnFinalFailure
	endedBeforeShutdown atomic.Bool            // the subscription had reached its end when shutdown began
}

func (s *servedSubscription) rules() *ruleSet { return &s.config.handler.rules }

func (s *servedSubscription) journal() *durable.Journal { return &s.endpoint.run.opts.journal }

func (s *servedSubscription) newFinding() Finding {
	return Finding{Endpoint: s.endpoint.config.name, Subscription: s.config.name}
}

func (a *attachedEndpoint) newFinding() Finding { return Finding{Endpoint: a.config.name} }

// restarts reports whether the plugin is started again after a crash.
func (a *attachedEndpoint) restarts() bool {
	return a.spec.GetRestart() != transportpb.RestartMode_RESTART_MODE_NEVER
}

func (a *attachedEndpoint) plugin() string {
	if name := a.spec.GetName(); name != "" {
		return name
	}
	return a.config.plugin.Name
}

// chooseEventPrefix returns the user's CloudEvents prefix, or else the transport's. In tests, the
// in-memory broker uses the prefix of the transport that it replaces.
func (a *attachedEndpoint) chooseEventPrefix() string {
	prefix := cmp.Or(a.config.eventPrefix, a.spec.CloudEventsPrefix)
	if _, fake := a.config.plugin.InProcess.(hostlink.Repeatable); fake && prefix == nil {
		prefix = fallback.For(a.config.replaced).CloudEventsPrefix
	}
	if prefix == nil {
		return cloudevent.DefaultPrefix
	}
	return *prefix
}

func (a *attachedEndpoint) onStateChanged(st endpoint.Status) {
	if st.State == endpoint.Up {
		a.run.durable.EndpointUp()
	}
	if m := a.run.opts.meter; m != nil {
		m.EndpointChanged(EndpointEvent{
			Endpoint: a.config.name, State: EndpointState(st.State), Since: st.Since, Reason: st.Reason, Generation: st.Generation,
		})
	}
}

// onFailure shuts down the host. If the endpoint is optional, the host keeps running but is
// not ready.
func (a *attachedEndpoint) onFailure(f endpoint.Failure) {
	err := new(EndpointError(f))
	switch {
	case !a.config.plugin.Optional:
		a.run.fail(err)
	case f.Subscription == "":
		a.log.Error("optional endpoint is lost", "error", err)
	default:
		a.log.Error("subscription of an optional endpoint is lost", "subscription", f.Subscription, "error", err)
	}
}
