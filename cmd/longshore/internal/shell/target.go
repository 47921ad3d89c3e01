// SPDX-License-Identifier: Apache-2.0

// Package shell publishes and subscribes from the command line without disturbing a
// service that runs on the same endpoint.
//
// A [Target] selects the endpoint and removes the service's identity from its settings.
// A [Client] runs a short-lived host on that endpoint, and a [Printer] formats the
// messages. [Brokers] uses clients to reach a service's queues.
package shell

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/longshore-go/longshore/cmd/longshore/internal/config"
	"github.com/longshore-go/longshore/internal/plugin/probe"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// Mode is what a client does with its endpoint.
type Mode int

// The modes.
const (
	Send    Mode = iota // publish
	Request             // send a request and read its reply
	Watch               // subscribe, taking no messages from other consumers
	Consume             // subscribe, even if that takes messages from other consumers
)

// Target is the topic, key or queue that a client uses, with its endpoint and settings.
type Target struct {
	File     *config.File   // the service file, or nil if there is none
	Endpoint string         // an endpoint in File, or a transport name if File is nil
	Name     string         // the topic, key or queue
	Settings map[string]any // overrides for the endpoint's settings
	Options  map[string]any // subscription options or publish options, depending on Mode
	Env      []string       // variables to pass to the plugin, in addition to the endpoint's
	Mode     Mode
	Timeout  time.Duration // the timeout for connecting, and for each publish or request
}

var errWouldConsume = errors.New("add --consume to read anyway")

// endpoint returns the endpoint as the service has configured it, with the variables of t.Env.
func (t Target) endpoint() (config.Endpoint, error) {
	if t.File == nil {
		return config.Endpoint{Transport: t.Endpoint, Env: t.Env}, nil
	}
	found := t.File.Endpoints[t.Endpoint]
	if found == nil {
		names := slices.Sorted(maps.Keys(t.File.Endpoints))
		return config.Endpoint{}, fmt.Errorf("%s has no endpoint %q: use %s", t.File.Name(), t.Endpoint, strings.Join(names, " or "))
	}
	e := *found
	e.Env = slices.Concat(e.Env, t.Env)
	return e, nil
}

// resolve returns the settings and options to use on e, whose plugin has the description d. It
// removes the settings that identify the service, such as its client ID. Settings and options
// from the command line always take precedence.
func (t Target) resolve(e config.Endpoint, d *transportpb.DescribeResponse) (settings, options map[string]any, err error) {
	if e.Stdio || d.GetWantsStdio() {
		return nil, nil, fmt.Errorf("endpoint %s is a service's standard input and output: use a shell pipe with longshore run", t.Endpoint)
	}
	tools := d.GetTools()
	settings, options = map[string]any{}, map[string]any{}
	maps.Copy(settings, e.Settings)
	if err := probe.Anonymize(tools, settings, t.Timeout); err != nil {
		return nil, nil, err
	}
	if t.choosesIdentity(tools) { // the defaults for an anonymous tool, such as a clean start, could harm that client
		maps.DeleteFunc(settings, func(name string, _ any) bool { return slices.Contains(tools.GetIdentity(), name) })
	}
	if tools.GetLocalFile() && t.Mode != Send {
		settings["existing_only"] = true // otherwise a mistyped path becomes an empty stream
	}
	optionsSchema := d.GetPublishSchema()
	if t.subscribes() {
		optionsSchema = d.GetSubscriptionSchema()
		if err := t.addWatchOptions(options, d); err != nil {
			return nil, nil, err
		}
	}
	override(options, t.Options, optionsSchema)
	override(settings, t.Settings, d.GetSettingsSchema())
	if tools.GetSockets() {
		return settings, options, t.adaptSockets(settings)
	}
	return settings, options, nil
}

// addWatchOptions adds the options that let a subscription read without taking messages from other
// consumers. If the transport has none for this name, only the mode Consume is allowed.
func (t Target) addWatchOptions(options map[string]any, d *transportpb.DescribeResponse) error {
	tools := d.GetTools()
	for _, w := range tools.GetWatches() {
		matches, err := regexp.MatchString(w.GetNames(), t.Name)
		if matches && w.GetOptions() != "" && !t.choosesGroup(tools) {
			err = json.Unmarshal([]byte(strings.ReplaceAll(w.GetOptions(), "{random}", rand.Text())), &options)
		}
		if err != nil {
			return fmt.Errorf("the description of %s has an invalid watch: %w; report it to the transport's author", d.GetName(), err)
		}
		if matches {
			return nil
		}
	}
	if t.Mode == Consume {
		return nil
	}
	fix := "choose a separate group with --option if the transport has groups, and"
	if tools.GetWatchFix() != "" {
		fix = tools.GetWatchFix() + ", or"
	}
	return fmt.Errorf("reading %q on %s may take messages from a running service: %s %w", t.Name, d.GetName(), fix, errWouldConsume)
}

func (t Target) subscribes() bool { return t.Mode == Watch || t.Mode == Consume }

// choosesGroup reports whether the user chose a consumer group in place of a temporary one.
func (t Target) choosesGroup(tools *transportpb.Tools) bool {
	return slices.ContainsFunc(tools.GetGroups(), func(name string) bool { return t.Options[name] != nil || t.Settings[name] != nil })
}

// choosesIdentity reports whether the command line has a setting such as a client ID.
func (t Target) choosesIdentity(tools *transportpb.Tools) bool {
	return slices.ContainsFunc(tools.GetIdentity(), func(name string) bool { return t.Settings[name] != nil })
}

// serviceReads reports whether the service subscribes on the endpoint.
func (t Target) serviceReads() bool {
	return slices.ContainsFunc(t.File.Subscriptions, func(s *config.Subscription) bool { return s.From == t.Endpoint })
}

// adaptSockets adjusts bind and connect for the client. If the service binds, the client
// connects to it. If the service connects, the client connects to the same peers.
func (t Target) adaptSockets(settings map[string]any) error {
	explicit := t.Settings["bind"] != nil || t.Settings["connect"] != nil
	for _, name := range []string{"bind", "connect"} {
		if explicit && t.Settings[name] == nil {
			delete(settings, name)
		}
	}
	if address, ok := t.Settings["connect"].(string); ok {
		settings["connect"] = []any{address}
	}
	if !explicit && t.File != nil {
		verb := "send"
		if t.serviceReads() {
			verb = "receive"
		}
		bind, binds := settings["bind"].(string)
		switch sameSide := t.serviceReads() == t.subscribes(); {
		case binds && sameSide:
			return fmt.Errorf("the service binds %s to %s, and only one process can: to replace a stopped service, add --set bind=ADDRESS", bind, verb)
		case !binds && !sameSide:
			return fmt.Errorf("the service connects to a peer to %s and has no address of its own: to act as that peer, add --set bind=ADDRESS", verb)
		case binds:
			address, err := dialAddress(bind)
			if err != nil {
				return err
			}
			delete(settings, "bind")
			settings["connect"] = []any{address}
		}
	}
	if pattern := settings["pattern"]; t.Mode == Watch && (pattern == "queue" || pattern == "rpc") {
		return fmt.Errorf("the pattern %s gives each message to one receiver, so others would miss it: %w", pattern, errWouldConsume)
	}
	return nil
}

// dialAddress returns the address at which this machine reaches a bound socket.
func dialAddress(bind string) (string, error) {
	rest, tcp := strings.CutPrefix(bind, "tcp://")
	host, port, _ := net.SplitHostPort(rest) // the plugin reports a malformed address
	switch {
	case !tcp:
	case port == "0" || port == "*":
		return "", errors.New("the service binds a random port: find it in the service's log and add --set connect=tcp://HOST:PORT")
	case host == "*" || host == "0.0.0.0":
		return "tcp://127.0.0.1:" + port, nil
	case host == "::":
		return "tcp://[::1]:" + port, nil
	}
	return bind, nil
}
