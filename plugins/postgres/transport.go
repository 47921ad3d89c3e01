// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"context"
	"fmt"
	"net/url"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/client/pgclient"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/driver"
	"github.com/longshore-go/longshore/plugins/postgres/settings"
)

// Name is the transport's name.
const Name = "postgres"

const (
	// The SQL functions enforce the same two limits.
	maxNameBytes    = 255
	maxMessageBytes = 16 << 20

	maxLease = 24 * time.Hour // the maximum of the lease option
	maxDelay = 100 * 365 * 24 * time.Hour
)

// New returns the transport.
func New() pluginapi.Transport {
	capabilities := core.Capabilities{
		Ack: core.AckSingle, Requeue: core.RequeueDelayed, Reject: core.RejectDrops,
		Unsettled: core.UnsettledOnTimeout, MaxHold: maxLease, Extend: true,
		Counts: core.CountNative, Overcounts: true, Durable: true, FansOut: true, OrdersKeys: true, Refunds: true,
	}
	states := newReadStates()
	return driver.Driver[settings.Settings]{
		Name: Name, Version: "0.1.0",
		Capabilities: capabilities,
		Publishing: core.Publishing{
			Confirms: core.ConfirmStored, Retains: core.RetainTransport, Dedups: true, Chains: true,
			Headers: core.HeadersNativeBytes, Repeats: true, HeaderOrder: true,
			MaxBytes: maxMessageBytes, MaxDelay: maxDelay,
		},
		Tools:               &pluginapi.Tools{Watches: []pluginapi.Watch{{Options: `{"temporary": true}`}}, Groups: []string{"group"}},
		Env:                 connectionVariables(),
		ListsQueues:         true,
		ChangesQueues:       true,
		RetriesReads:        true,
		SubscriptionOptions: pluginapi.SchemaOf[settings.SubscribeOptions](),
		CheckSettings:       checkSettings,
		CheckSource:         checkSource,
		CheckDestination:    func(_ *settings.Settings, name string, _ *core.Publishing) error { return checkName("name", name) },
		Dial: func(ctx context.Context, e driver.Endpoint[settings.Settings]) (driver.Session, error) {
			return dial(ctx, e, states)
		},
	}.Transport()
}

// connectionVariables returns the environment variables that can supply parts missing from the URL. The host
// warns if it withholds one from the plugin, which could then use a different server or login than the service.
func connectionVariables() []string {
	return []string{"PGHOST", "PGPORT", "PGDATABASE", "PGUSER", "PGPASS*", "PGSERVICE*", "PGSSL*"}
}

// checkSettings checks only the URL's form, because parsing it reads files. pgx would take an empty
// URL to mean a local server.
func checkSettings(s *settings.Settings) error {
	// Accept a URL whose password boundary is ambiguous, because existing services use such URLs. Its connection
	// errors are redacted instead.
	if problem, fix := pgclient.CheckForm(s.URL.Reveal()); problem != "" && !pgclient.IsAmbiguous(s.URL.Reveal()) {
		return invalid("url", problem, fix)
	}
	if !isSchemaName(s.Schema) {
		return invalid("schema", "is not a valid name", schemaNameFix)
	}
	return nil
}

func checkSource(s *settings.Settings, r pluginapi.Registration, source *driver.Source) error {
	var o settings.SubscribeOptions
	if err := r.Options.Bind(&o); err != nil {
		return err
	}
	if err := checkName("name", r.Name); err != nil {
		return err
	}
	source.Capabilities.MaxHold = time.Duration(o.Lease)
	source.Capabilities.OrdersKeys = r.KeepOrder
	switch {
	case o.Temporary && o.Group != "":
		return invalid("group", "conflicts with temporary", "remove one of them")
	case o.Temporary:
		source.Group, source.Temporary, source.Capabilities.Durable = fmt.Sprint("temporary ", r.ID), true, false
		source.Risks = []pluginapi.Finding{{
			Option: "temporary", Message: "a restart loses unacked messages, and those sent while the service is down", Fix: "replace it with a group",
		}}
		return nil
	case o.Group == "":
		return invalid("group", "is required", "name the consumer group, such as group: shipping")
	}
	source.Group = o.Group
	if u, err := url.Parse(pgclient.Trim(s.URL.Reveal())); err == nil && u.Host != "" {
		source.Queues = []string{fmt.Sprintf("%q", []string{strings.ToLower(u.Host), u.Path, s.Schema, r.Name, o.Group})}
	}
	return checkName("group", o.Group)
}

func checkName(path, name string) error {
	isControl := func(r rune) bool { return r < ' ' || r == 0x7f }
	if name == "" || len(name) > maxNameBytes || !utf8.ValidString(name) || strings.ContainsFunc(name, isControl) {
		return invalid(path, "is not a valid name", "use 1 to 255 bytes of UTF-8, without control characters")
	}
	return nil
}
