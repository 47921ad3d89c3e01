// SPDX-License-Identifier: Apache-2.0

package pluginapi

import (
	"encoding/json"
	"fmt"
	"regexp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// Tools tells "longshore doctor", "pub", "sub" and "request" how to use an endpoint without
// disturbing a service that runs on it. Every field is optional.
type Tools struct {
	// Identity lists the settings that only the service may use, such as a client ID. Tools omit them.
	Identity []string
	// Settings is a JSON object with settings that tools use in place of the service's, such as
	// {"clean_start": true}.
	Settings string
	// Timeout names the [core.Duration] setting that gets a tool's connect timeout.
	Timeout string

	// Watches are the ways to subscribe without taking messages from other consumers. "sub" uses
	// the first that matches the name. If none does, it requires --consume.
	Watches []Watch
	// WatchFix says what to do if no watch matches, such as "name a topic instead".
	WatchFix string
	// Groups lists the options and settings that choose a consumer group. If the user passes one
	// to "sub", it omits the watch's options.
	Groups []string

	// ImplicitTopics means that every topic exists without being created, so "doctor" has none to check.
	ImplicitTopics bool
	// LocalFile means that the endpoint is the file in the setting "path". Tools that read set
	// "existing_only", which must keep the transport from creating the file. "doctor" opens it by
	// subscribing to "*" with the option "replay".
	LocalFile bool
	// Sockets means that the endpoint has no broker. It listens on the setting "bind", or dials the
	// list "connect", with tcp:// or ipc:// addresses. Tools connect where the service listens.
	// "sub" requires --consume if the setting "pattern" is "queue" or "rpc".
	Sockets bool
}

// Watch is a way to subscribe without taking messages from other consumers. The zero value means
// that any name can be watched, with no options.
type Watch struct {
	// Names is a regular expression that must match in the subscription's name.
	Names string
	// Options is a JSON object with the subscription's options, such as {"temporary": true}.
	// "{random}" in a string is replaced with random letters and digits.
	Options string
}

func (t *Tools) check(subject string) *core.Fault {
	if t == nil {
		return nil
	}
	if t.Settings != "" && json.Unmarshal([]byte(t.Settings), new(map[string]any)) != nil {
		return contractFault(subject, "tools.settings", "is not a JSON object", `write one such as {"clean_start": true}`)
	}
	for i, w := range t.Watches {
		path := fmt.Sprintf("tools.watches[%d]", i)
		if _, err := regexp.Compile(w.Names); err != nil {
			return contractFault(subject, path+".names", "is not a regular expression", "use the syntax of package regexp")
		}
		if w.Options != "" && json.Unmarshal([]byte(w.Options), new(map[string]any)) != nil {
			return contractFault(subject, path+".options", "is not a JSON object", `write one such as {"temporary": true}`)
		}
	}
	return nil
}

func (t *Tools) toProto() *transportpb.Tools {
	if t == nil {
		return nil
	}
	m := &transportpb.Tools{
		Identity: t.Identity, Settings: t.Settings, Timeout: t.Timeout, WatchFix: t.WatchFix, Groups: t.Groups,
		ImplicitTopics: t.ImplicitTopics, LocalFile: t.LocalFile, Sockets: t.Sockets,
	}
	for _, w := range t.Watches {
		m.Watches = append(m.Watches, &transportpb.Watch{Names: w.Names, Options: w.Options})
	}
	return m
}
