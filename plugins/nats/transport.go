// SPDX-License-Identifier: Apache-2.0

package nats

import (
	"cmp"
	"context"
	"net"
	"strings"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/driver"
	"github.com/longshore-go/longshore/plugins/internal/queueid"
	"github.com/longshore-go/longshore/plugins/nats/settings"
)

// Name is the transport's name.
const Name = "nats"

const (
	defaultPort    = "4222"
	defaultAckWait = 30 * time.Second // the server's default
	maxAckWait     = 24 * time.Hour   // the maximum of the ack_wait option
)

// New returns the transport.
func New() pluginapi.Transport {
	denied := &ackDenials{byConsumer: make(map[consumerID]ackDenial)}
	opened := &openings{bySubscription: make(map[subscriptionID]opening)}
	return driver.Driver[settings.Settings]{
		Name: Name, Version: "0.1.0",
		OriginFormat: "stream sequence {uint:8}", // formats the sequence number at the start of a delivery's identity
		// Order is unset, because the server distributes messages among a group's replicas without
		// regard to keys.
		Capabilities: core.Capabilities{
			Ack: core.AckSingle, Requeue: core.RequeueDelayed, Reject: core.RejectDrops,
			Unsettled: core.UnsettledOnTimeout, MaxHold: maxAckWait, Extend: true,
			Counts: core.CountNative, Overcounts: true, Durable: true, FansOut: true,
		},
		Publishing: core.Publishing{
			Confirms: core.ConfirmStored, Retains: core.RetainTransport, Dedups: true,
			Headers: core.HeadersNativeText, Repeats: true,
		},
		Tools:               &pluginapi.Tools{Watches: []pluginapi.Watch{{Options: `{"temporary": true}`}}, Groups: []string{"group"}},
		RetriesReads:        true,
		SubscriptionOptions: pluginapi.SchemaOf[settings.SubscribeOptions](),
		CheckSettings:       checkSettings,
		CheckSource:         checkSource,
		CheckDestination:    checkDestination,
		Dial: func(ctx context.Context, e driver.Endpoint[settings.Settings]) (driver.Session, error) {
			return dial(ctx, e, denied, opened)
		},
	}.Transport()
}

func checkSettings(s *settings.Settings) error {
	servers, err := parseServers(s.URL)
	if err != nil {
		return err
	}
	return cmp.Or(checkLogin(s, servers), checkPrefixes(s))
}

func checkSource(s *settings.Settings, r pluginapi.Registration, source *driver.Source) error {
	var o settings.SubscribeOptions
	if err := r.Options.Bind(&o); err != nil {
		return err
	}
	if err := checkSubject(r.Name); err != nil {
		return err
	}
	const nameFix = `use at most 255 bytes, without spaces or any of . * > / \`
	switch {
	case o.Temporary && o.Group != "":
		return invalid("group", "conflicts with temporary", "remove one of them")
	case !o.Temporary && o.Group == "":
		return invalid("group", "is required", "name the durable consumer, such as group: shipping")
	case o.Group != "" && !isName(o.Group):
		return invalid("group", "is not a valid consumer name", nameFix)
	case o.Stream != "" && !isName(o.Stream):
		return invalid("stream", "is not a valid stream name", nameFix)
	}
	source.Group = o.Group
	if o.Temporary {
		source.Group, source.Temporary, source.Capabilities.Durable = temporaryName("", r.ID), true, false
		source.Risks = []pluginapi.Finding{{
			Option: "temporary", Message: "a restart loses unacked messages, and those sent while the service is down", Fix: "replace it with a group",
		}}
	} else {
		source.Queues = queueIDs(s, o.Stream+"."+o.Group, r.Name)
	}
	source.Capabilities.MaxHold = cmp.Or(time.Duration(o.AckWait), defaultAckWait)
	if hasWildcard(r.Name) {
		source.Matches = func(name string) bool { return covers(r.Name, name) }
	}
	_, _, err := startPosition(&o)
	return err
}

// queueIDs returns the IDs that identify a durable consumer of a subject. They include the user, because
// another user may be in another account, which has its own streams.
func queueIDs(s *settings.Settings, consumer, subject string) (ids []string) {
	servers, _ := parseServers(s.URL) // checkSettings has already validated the URLs
	for _, server := range servers {
		user := cmp.Or(s.Username, s.CredentialsFile, s.NKeyFile, s.Cert)
		if _, hasPassword := server.User.Password(); hasPassword { // without a password, the user name is a secret token
			user = server.User.Username()
		}
		address := net.JoinHostPort(server.Hostname(), cmp.Or(server.Port(), defaultPort))
		ids = append(ids, queueid.New(address, user, apiPrefix(s), consumer, subject))
	}
	return ids
}

func checkDestination(s *settings.Settings, name string, p *core.Publishing) error {
	p.MaxBytes = s.MaxPayload
	switch first := firstToken(name); {
	case hasWildcard(name):
		return invalid("name", "has a wildcard", "publish to one subject")
	case first == "$JS" || first == "$SYS" || strings.HasPrefix(name, apiPrefix(s)):
		return invalid("name", "is a subject of the server's API", "publish to a subject of a stream")
	}
	return checkSubject(name)
}

// invalid returns the fault for a wrong setting, option or name.
func invalid(path, message, fix string) error {
	return &core.Fault{Code: core.FaultInvalid, Message: Name, Diagnostics: []core.Diagnostic{{Path: path, Message: message, Fix: fix}}}
}
