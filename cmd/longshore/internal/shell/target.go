// SPDX-License-Identifier: Apache-2.0

// Package shell publishes and subscribes from the command line without disturbing a
// service that runs on the same endpoint.
//
// A [Target] selects the endpoint and removes the service's identity from its settings.
// A [Client] runs a short-lived host on that endpoint, and a [Printer] formats the
// messages.
package shell

import (
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/longshore-go/longshore/cmd/longshore/internal/config"
	"github.com/longshore-go/longshore/internal/identity"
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
	File     *config.File   // nil without a service file
	Endpoint string         // an endpoint in File, or a transport name if File is nil
	Name     string         // the topic, key or queue
	Settings map[string]any // overrides for the endpoint's settings
	Options  map[string]any // subscription options or publish options, depending on Mode
	Mode     Mode
	Timeout  time.Duration // for connecting, and for each publish or request
}

var errWouldConsume = errors.New("add --consume to read anyway")

// resolve returns the endpoint and the options to use. It removes the settings that
// identify the service, such as its MQTT client ID. Settings and options from the
// command line always take precedence.
func (t Target) resolve() (e config.Endpoint, options map[string]any, err error) {
	e.Transport = t.Endpoint
	if t.File != nil {
		found := t.File.Endpoints[t.Endpoint]
		if found == nil {
			names := slices.Sorted(maps.Keys(t.File.Endpoints))
			return e, nil, fmt.Errorf("%s has no endpoint %q: use %s", t.File.Name(), t.Endpoint, strings.Join(names, " or "))
		}
		e = *found
	}
	if e.Stdio || e.Transport == "pipe" {
		return e, nil, fmt.Errorf("endpoint %s is a service's standard input and output: use a shell pipe with longshore run", t.Endpoint)
	}
	settings, options := map[string]any{}, map[string]any{}
	maps.Copy(settings, e.Settings)
	identity.Remove(e.Transport, settings, t.Timeout)
	switch e.Transport {
	case "file":
		if t.subscribes() || t.Mode == Request {
			settings["existing_only"] = true // otherwise a mistyped path becomes an empty stream
		}
	case "mqtt":
		if t.subscribes() && strings.ContainsAny(t.Name, "+#") {
			options["filter"] = true
		}
	case "pulsar":
		if t.subscribes() && !t.hasExplicitGroup() {
			options["subscription"], options["temporary"] = "longshore-sub-"+rand.Text(), true
			// Keep the receiver queue small, because the plugin never shrinks it for a
			// temporary subscription.
			options["type"], options["receiver_queue"] = "exclusive", 100
		}
	case "kafka", "nats", "rabbitmq":
		// A RabbitMQ name without an exchange is a queue, whose messages cannot be observed.
		queue := e.Transport == "rabbitmq" && strings.Index(t.Name, "/") <= 0
		if queue && t.Mode == Watch {
			return e, nil, fmt.Errorf("reading the RabbitMQ queue %q takes its messages from other consumers: "+
				"name EXCHANGE/KEY to watch through a temporary queue, or %w", t.Name, errWouldConsume)
		}
		if t.subscribes() && !queue && !t.hasExplicitGroup() {
			options["temporary"] = true
		}
	case "zmq":
		e.Settings = settings
		return e, t.Options, t.adaptZMQ(settings)
	default:
		if t.Mode == Watch {
			return e, nil, fmt.Errorf("a subscription on %s may take messages from a running service: "+
				"choose a separate group with --option if the transport has groups, and %w", e.Transport, errWouldConsume)
		}
	}
	maps.Copy(settings, t.Settings)
	maps.Copy(options, t.Options)
	e.Settings = settings
	return e, options, nil
}

func (t Target) subscribes() bool { return t.Mode == Watch || t.Mode == Consume }

// hasExplicitGroup reports whether the user chose a consumer group or a Pulsar subscription.
func (t Target) hasExplicitGroup() bool {
	return t.Options["group"] != nil || t.Options["subscription"] != nil || t.Settings["default_subscription"] != nil
}

// serviceReads reports whether the service subscribes on the endpoint.
func (t Target) serviceReads() bool {
	return slices.ContainsFunc(t.File.Subscriptions, func(s *config.Subscription) bool { return s.From == t.Endpoint })
}

// adaptZMQ adjusts bind and connect for the client. If the service binds, the client
// connects to it. If the service connects, the client connects to the same peers.
func (t Target) adaptZMQ(settings map[string]any) error {
	explicit := t.Settings["bind"] != nil || t.Settings["connect"] != nil
	if explicit {
		delete(settings, "bind")
		delete(settings, "connect")
	}
	maps.Copy(settings, t.Settings)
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
			return fmt.Errorf("the service connects to a ZeroMQ peer to %s and has no address of its own: to act as that peer, add --set bind=ADDRESS", verb)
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
		return fmt.Errorf("the ZeroMQ pattern %s gives each message to one receiver, so others would miss it: %w", pattern, errWouldConsume)
	}
	return nil
}

// dialAddress returns the address at which this machine reaches a bound ZeroMQ socket.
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
