// SPDX-License-Identifier: Apache-2.0

package config

import (
	"cmp"
	"path/filepath"
	"slices"

	"github.com/longshore-go/longshore/core"
)

// File is a parsed service file.
type File struct {
	ServiceName     string               `json:"name" env:"true" doc:"The service's name in the console and in OpenTelemetry."`
	Endpoints       map[string]*Endpoint `json:"endpoints" required:"true" doc:"Transport connections by name. Each runs in its own plugin process." like:"^[A-Za-z0-9][A-Za-z0-9_-]{0,63}$" as:"letters, digits, - and _, at most 64"`
	ServiceDefaults bool                 `json:"service_defaults" doc:"Not needed, because a journal turns on the service defaults. With a journal it cannot be false: set lossy instead."`
	Defaults        *Defaults            `json:"defaults" doc:"Default policy for all subscriptions. Endpoint defaults and subscription fields override it."`
	Journal         *Journal             `json:"journal" doc:"Keep local retries, dead letters and failed publishes in a file or in PostgreSQL. It turns on the service defaults: ten attempts with backoff, stored dead letters and a 20s shutdown timeout. Some transports keep retries themselves; see retry."`
	MemoryBudget    *int64               `json:"memory_budget" format:"size" env:"true" doc:"Memory for the service and its plugins together, such as 256MiB, or 0 for no budget. Default: the container's limit, or else GOMEMLIMIT for each process." min:"0" without:"the default"`
	PublishWindow   *PublishWindow       `json:"publish_window" doc:"Limit on each endpoint's unconfirmed publishes. Lower it for a slow link. A quarter is reserved for retry copies and dead letters. Up to 16 slow destinations each get a further window of this size."`
	Secrets         map[string]string    `json:"secrets" env:"true" doc:"Paths of files that hold secrets, by name. UTF-16 needs a byte order mark. ${secret:NAME} inserts the content." like:"^[A-Za-z0-9_-]+$" as:"letters, digits, - and _"`
	Subscriptions   []*Subscription      `json:"subscriptions" required:"true" doc:"The subscriptions and their handlers."`

	name      string
	positions map[string]Position
	warnings  []Problem
}

// Title returns the name under which the console shows the service.
func (f *File) Title() string {
	return cmp.Or(f.ServiceName, f.Journal.Storage().Service, filepath.Base(f.name))
}

// PublishWindow limits each endpoint's unconfirmed publishes. Unset limits are zero.
type PublishWindow struct {
	Messages int32 `json:"messages" doc:"Maximum number of unconfirmed publishes. Default: 1024." min:"4" without:"1024"`
	Bytes    int64 `json:"bytes" format:"size" doc:"Maximum unconfirmed bytes, such as 128KiB. A larger message is still sent. Default: 8MiB." min:"4" without:"8 MiB"`
}

// Endpoint is one configured transport.
type Endpoint struct {
	Transport string         `json:"transport" required:"true" doc:"Transport name, as in longshore-transport-<name>." like:"^[a-z0-9][a-z0-9_-]*$" as:"lower-case letters, digits, - and _"`
	Path      string         `json:"path" env:"true" doc:"Plugin executable to use instead of searching by name."`
	Checksum  string         `json:"checksum" doc:"Expected checksum of the plugin executable. Startup fails on a mismatch." like:"^sha256:[0-9a-f]{64}$" as:"sha256: and 64 hexadecimal digits, as sha256sum prints them"`
	Env       []string       `json:"env" doc:"Environment variables to pass to the plugin, in addition to a small default set. A final * matches a prefix, as in AWS_*." like:"^[A-Za-z_][A-Za-z0-9_]*[*]?$" as:"the name of a variable, or a prefix such as AWS_*"`
	Stdio     bool           `json:"stdio" doc:"Give the plugin this process's standard input and output. At most one endpoint can have them."`
	Optional  bool           `json:"optional" doc:"Keep the service running if the broker is unreachable at startup, or the plugin keeps crashing."`
	Settings  map[string]any `json:"settings" env:"true" doc:"Transport settings. Run longshore plugin describe NAME to list them."`
	Defaults  *Defaults      `json:"defaults" doc:"Default policy for this endpoint's subscriptions. Overrides the top-level defaults."`

	CloudEventsPrefix string `json:"cloudevents_prefix" doc:"Start of the header names in binary CloudEvents that are forwarded to this endpoint. The default depends on the transport." enum:"ce-,ce_,cloudEvents:,cloudEvents_"`
}

// Subscription is a source of messages with its handler and policy.
type Subscription struct {
	From    string         `json:"from" required:"true" doc:"The endpoint to read from."`
	Name    string         `json:"name" required:"true" env:"true" doc:"The topic, key, queue or filter to subscribe to."`
	Options map[string]any `json:"options" env:"true" doc:"Transport-specific subscription options."`

	Forward *Forward `json:"forward" doc:"Publish each message here. With exec or http, publish the handler's output instead."`
	Reply   bool     `json:"reply" doc:"Publish the handler's output to the address in each request's reply-to header. Requires exec or http, and cannot be combined with types, forward or split_lines."`
	Handler
	Routing
	Collect *Collect `json:"collect_dead_letters" doc:"Move every message into the dead-letter store. Use it on an existing dead-letter topic."`

	RetryTo *RetryTo `json:"retry_to" doc:"Destination for retry copies. It overrides a default retry: local. If the transport can neither requeue nor publish to the subscription, set this, retry: local or a journal."`

	Policy
	NoDefaults bool `json:"no_defaults" doc:"Ignore top-level and endpoint defaults. The defaults that come with a journal still apply."`
	Paused     bool `json:"paused" doc:"Validate and open the subscription, but read no messages. A source such as MQTT drops them once its queue is full."`
}

// PublishesOutput reports whether the output of the subscription's handlers is published.
func (s *Subscription) PublishesOutput() bool { return s.Forward != nil || s.Reply }

// Duration is written as a string such as 250ms, 1.5s or 2m.
type Duration = core.Duration

// Position is a location in a file. Lines and columns start at 1.
type Position struct{ Line, Column int }

// Name returns the name of the file as it was given to Load.
func (f *File) Name() string { return f.name }

// At returns the position of a field path such as "subscriptions[0].retry_to.to". If
// the file omits the field, At returns the position of its nearest parent.
func (f *File) At(path string) Position {
	for ; path != ""; path = parent(path) {
		if p, ok := f.positions[path]; ok {
			return p
		}
	}
	return Position{Line: 1, Column: 1}
}

// Has reports whether the file sets the field at path.
func (f *File) Has(path string) bool { _, ok := f.positions[path]; return ok }

// MayHave reports whether the file declares a subscription. A name with a reference that
// [LoadForJournal] did not expand matches every name.
func (f *File) MayHave(endpoint, subscription string) bool {
	return slices.ContainsFunc(f.Subscriptions, func(s *Subscription) bool {
		return s.From == endpoint && (s.Name == subscription || reference.MatchString(s.Name))
	})
}

// parent removes the last element of a field path.
func parent(path string) string {
	for i := len(path) - 1; i > 0; i-- {
		if path[i] == '.' || path[i] == '[' {
			return path[:i]
		}
	}
	return ""
}
