// SPDX-License-Identifier: Apache-2.0

// Package settings holds the settings of the memory transport, which tests use
// to switch every capability.
package settings

import (
	"maps"

	"github.com/longshore-go/longshore/core"
)

// Rest is the key in Sources and Destinations that applies to all unlisted names.
const Rest = "*"

// Own is the value of Profile.Address that means the subscription's own name.
const Own = "own"

// Settings are the memory transport's settings.
type Settings struct {
	// Address is the broker's Unix socket.
	Address string `json:"address" required:"true" doc:"Unix socket of the broker."`
	// Control makes the plugin connect during Configure, so that a test can pause or
	// fail it in Configure and Inspect.
	Control bool `json:"control,omitempty" doc:"Dial the broker in Configure."`
	// Session names a persistent session. If it is empty, the broker assigns a name,
	// which the next generation gets from the resume state.
	Session string `json:"session,omitempty" doc:"Name of the persistent session."`
	// Password is never checked. Tests use it to verify that secrets are redacted.
	Password core.Secret `json:"password,omitzero" doc:"A secret that must not be shown."`
	// Sources configures subscriptions by name; see Rest. The default capabilities are
	// those of CountingQueue.
	Sources map[string]Source `json:"sources,omitempty" doc:"Subscriptions by name, * for the rest."`
	// Destinations configures publishing by name; see Rest. By default, the broker
	// confirms storage, retains messages and accepts any header.
	Destinations map[string]Destination `json:"destinations,omitempty" doc:"Destinations by name, * for the rest."`
}

// Source configures one subscription. A name that ends in * matches queues by prefix.
type Source struct {
	// Profiles are the capability sets. Message.Profile selects one by index.
	Profiles []Profile `json:"profiles,omitempty" doc:"Capability sets."`
	// Started, if set, replaces Profiles once the subscription is open.
	Started []Profile `json:"started,omitempty" doc:"Narrower capability sets reported once subscribed."`
	// OrdersOnRequest makes the OrdersKeys capability apply only to subscriptions with KeepOrder.
	OrdersOnRequest bool `json:"orders_on_request,omitempty" doc:"Orders keys only with KeepOrder."`
	// OrderedSuffix makes the OrdersKeys capability apply only to subscriptions whose name has this suffix.
	OrderedSuffix string `json:"ordered_suffix,omitempty" doc:"Orders keys only for names with this suffix."`
	// Raw skips the pluginapi.Cumulative wrapper, so cumulative acks reach the broker
	// unchanged.
	Raw bool `json:"raw,omitempty" doc:"Bypass the SDK's helpers."`
	// Held emulates delayed requeues with pluginapi.Held, which keeps up to MaxHeld
	// deliveries in the plugin.
	Held    bool `json:"held,omitempty" doc:"Delayed requeues by the SDK's Held."`
	MaxHeld int  `json:"max_held,omitempty" min:"0" doc:"Maximum number of held messages; 0 uses the default."`
	// LateAcks makes the broker accept an ack for a voided delivery until its message
	// is redelivered.
	LateAcks bool `json:"late_acks,omitempty" doc:"Accept acks by identity after a delivery is voided."`
	// SessionTimeout, if set, makes the subscription a member of a consumer group. The
	// member waits up to HandoverTimeout, and at least SessionTimeout, for its host to
	// finish with a partition.
	SessionTimeout  core.Duration `json:"session_timeout,omitzero" doc:"Join a group, and lose the partitions after this much silence."`
	HandoverTimeout core.Duration `json:"handover_timeout,omitzero" doc:"Longest wait for the host before a partition moves."`

	// NoIdentity omits the identity from deliveries.
	NoIdentity bool `json:"no_identity,omitempty" doc:"Deliveries have no identity."`
	// Refuse and Warn make Inspect report an error or a warning with this text.
	Refuse string `json:"refuse,omitempty" doc:"Error that Inspect reports."`
	Warn   string `json:"warn,omitempty" doc:"Warning that Inspect reports."`
}

// Destination configures publishing to one queue.
type Destination struct {
	Confirms   string        `json:"confirms,omitempty" enum:"nothing,queued,handed-over,stored" doc:"What a publish receipt guarantees, stored by default."`
	Retains    string        `json:"retains,omitempty" enum:"nothing,process,transport" doc:"Who keeps a message, transport by default."`
	MaxDelay   core.Duration `json:"max_delay,omitzero" doc:"Longest delivery delay the broker supports."`
	Dedups     bool          `json:"dedups,omitempty" doc:"Drop messages with a duplicate dedup ID."`
	Headers    string        `json:"headers,omitempty" enum:"none,native-text,native-bytes,enveloped" doc:"How headers travel, native-bytes by default."`
	NoRepeats  bool          `json:"no_repeats,omitempty" doc:"Reject repeated header names."`
	MaxBytes   int64         `json:"max_bytes,omitempty" doc:"Largest payload plus headers."`
	MaxHeaders int           `json:"max_headers,omitempty" doc:"Maximum number of headers."`
	Refuse     string        `json:"refuse,omitempty" doc:"Error that Inspect reports."`
	Warn       string        `json:"warn,omitempty" doc:"Warning that Inspect reports."`
}

// Source returns the configuration of a subscription, with defaults applied.
func (s Settings) Source(name string) Source {
	src, ok := s.Sources[name]
	if !ok {
		src = s.Sources[Rest]
	}
	if len(src.Profiles) == 0 {
		src.Profiles = []Profile{ProfileOf(CountingQueue())}
	}
	if len(src.Started) == 0 {
		src.Started = src.Profiles
	}
	return src
}

// Destination returns the configuration of a destination.
func (s Settings) Destination(name string) Destination {
	d, ok := s.Destinations[name]
	if !ok {
		d = s.Destinations[Rest]
	}
	return d
}

// With returns a copy of s in which the named subscription has the given profiles.
func (s Settings) With(name string, profiles ...core.Capabilities) Settings {
	src := s.Sources[name]
	src.Profiles = nil
	for _, c := range profiles {
		src.Profiles = append(src.Profiles, ProfileOf(c))
	}
	return s.WithSource(name, src)
}

// WithSource returns a copy of s with src added to Sources.
func (s Settings) WithSource(name string, src Source) Settings {
	m := maps.Clone(s.Sources)
	if m == nil {
		m = map[string]Source{}
	}
	m[name] = src
	s.Sources = m
	return s
}

// WithDestination returns a copy of s with d added to Destinations.
func (s Settings) WithDestination(name string, d Destination) Settings {
	m := maps.Clone(s.Destinations)
	if m == nil {
		m = map[string]Destination{}
	}
	m[name] = d
	s.Destinations = m
	return s
}
