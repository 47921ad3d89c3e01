// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"context"
	"os"
	"strings"
	"time"

	"github.com/longshore-go/longshore/core"
)

// Placeholders in names, options and settings.
const (
	// CasePlaceholder expands to a string that is unique to the case and the run.
	CasePlaceholder = "{case}"
	// DirPlaceholder expands to a temporary directory that is removed after the case.
	DirPlaceholder = "{dir}"
)

// Place tells a Subject's callbacks which subscription or destination to use.
type Place struct {
	Name string // subscription or destination name, with placeholders expanded
	Dir  string // the case's temporary directory
	// Settings are the plugin's settings as JSON, with placeholders expanded. Secrets
	// are not redacted.
	Settings []byte
	// Stdin writes to the plugin's input and Stdout reads its output. Both are nil
	// unless the plugin uses the host's standard streams.
	Stdin, Stdout *os.File
}

// Subject is the plugin under test, with its settings and optional ways to reach its
// broker directly. Zero fields have defaults.
type Subject struct {
	Path     string   // the plugin's binary
	Settings any      // a settings struct, a map, or JSON; nil is {}
	Env      []string // environment variables to pass to the plugin, by name or as PREFIX*

	// Subscription is the name to subscribe to. The default is "conform-{case}". If
	// Subscription, Destination, Settings and Options contain no placeholder, cases run
	// one at a time and each first acks any leftover messages.
	Subscription string
	Options      any // subscription options
	// SendOnly tests the plugin without a subscription, the way a service that only
	// publishes or makes requests would use it.
	SendOnly    bool
	Destination string // name to publish to; defaults to Subscription
	SendOptions any    // options for each published message

	// Broker is the broker's host and port, as written in Settings. Cases that break the
	// network replace it with the address of a proxy. If it is empty, they are not run.
	Broker string
	// Refuse makes the broker refuse some or all messages for at.Name. If it is nil, the
	// case that needs it is not run.
	Refuse func(ctx context.Context, at Place) error

	// Deny revokes the plugin's permissions for at.Name, and Fill makes the broker refuse its
	// messages for lack of room. If one is nil, the cases that need it are not run.
	Deny, Fill Switch

	// Create creates the topic or queue at.Name unless it exists. It is called before
	// each case, once for each name that the case uses, and may be called concurrently.
	// Its duration does not count toward the case's timeout. It may be nil.
	Create func(ctx context.Context, at Place) error
	// Inject sends messages to the subscription in order, and returns once the
	// transport has them. If it is nil, the suite publishes through the plugin, and
	// Destination must route to Subscription.
	Inject func(ctx context.Context, at Place, messages []core.Message) error
	// Collect reads the destination and calls got for each message until ctx ends. It
	// calls ready once, when it is sure to see all later publishes. If Collect is nil,
	// the suite reads through the plugin.
	Collect func(ctx context.Context, at Place, ready func(), got func(core.Message)) error
	// Disconnect drops the plugin's broker connection. The broker must accept a new one
	// immediately. If Disconnect is nil, the suite uses its proxy for Broker.
	Disconnect func(ctx context.Context, at Place) error
	// Restart restarts the broker and returns when it accepts connections again. If
	// Restart is nil, the case that needs it is not run.
	Restart func(ctx context.Context, at Place) error
	// Stalled names a destination that never accepts or confirms a message. If it is
	// empty, the case that needs it is not run.
	Stalled string
	// Echo names a destination that replies to each request with its payload. If it is
	// empty, the case that needs it is not run.
	Echo string

	Wait    time.Duration // timeout of each step; default 1 min
	Quiet   time.Duration // how long to watch for unwanted messages; default 500 ms
	Late    time.Duration // how late a delayed message or a rebalance may be; default 10 s
	MaxHold time.Duration // skip cases that would wait for a longer lease to expire; default 1 min
}

// The defaults of Subject.
const (
	DefaultSubscription = "conform-" + CasePlaceholder
	DefaultWait         = time.Minute
	DefaultQuiet        = 500 * time.Millisecond
	DefaultLate         = 10 * time.Second
	DefaultMaxHold      = time.Minute
)

// isolatesCases reports whether a placeholder in the names, settings or options gives
// each case its own messages.
func (s Subject) isolatesCases() bool {
	texts := []string{s.Subscription, s.Destination}
	for _, v := range []any{s.Settings, s.Options} {
		if raw, err := encodeObject("settings", v); err == nil {
			texts = append(texts, string(raw))
		}
	}
	all := strings.Join(texts, "\n")
	return strings.Contains(all, CasePlaceholder) || strings.Contains(all, DirPlaceholder)
}

func (s Subject) withDefaults() Subject {
	if s.Subscription == "" {
		s.Subscription = DefaultSubscription
	}
	if s.Destination == "" {
		s.Destination = s.Subscription
	}
	for _, d := range []struct {
		field *time.Duration
		value time.Duration
	}{{&s.Wait, DefaultWait}, {&s.Quiet, DefaultQuiet}, {&s.Late, DefaultLate}, {&s.MaxHold, DefaultMaxHold}} {
		if *d.field <= 0 {
			*d.field = d.value
		}
	}
	return s
}
