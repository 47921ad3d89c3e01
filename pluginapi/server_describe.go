// SPDX-License-Identifier: Apache-2.0

package pluginapi

import (
	"fmt"
	"log/slog"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/guard"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// description is a transport's validated Spec.
type description struct {
	spec Spec
}

func describe(log *slog.Logger, t Transport) (*description, error) {
	var spec Spec
	if f := guard.Transport(log, "Describe", func() { spec = t.Describe() }); f != nil {
		return nil, f
	}
	if spec.Name == "" {
		return nil, contractFault("Describe", "name", "is empty", "set Spec.Name to the <name> in longshore-transport-<name>")
	}
	subject := "Describe of transport " + spec.Name
	if f := checkProfileCount(subject, "ceilings", len(spec.Ceilings)); f != nil {
		return nil, f
	}
	for i, c := range spec.Ceilings {
		if f := checkCapabilities(subject, fmt.Sprintf("ceilings[%d]", i), c); f != nil {
			return nil, f
		}
	}
	if path, problem := invalidPublishingField(spec.Publishing); path != "" {
		return nil, contractFault(subject, "publishing."+path, problem, "use 0 for no limit")
	}
	if err := frame.CheckOriginFormat(spec.OriginFormat); err != nil {
		return nil, contractFault(subject, "origin_format", "has an "+err.Error(), "use {varint}, {text}, or {uint:N} or {skip:N} with N from 1 to 8")
	}
	if f := spec.Tools.check(subject); f != nil {
		return nil, f
	}
	return &description{spec: spec}, nil
}

func (d *description) toProto() *transportpb.DescribeResponse {
	m := &transportpb.DescribeResponse{
		Name:               d.spec.Name,
		Version:            d.spec.Version,
		WantsStdio:         d.spec.WantsStdio,
		SettingsSchema:     d.spec.Settings.json,
		SubscriptionSchema: d.spec.Subscription.json,
		PublishSchema:      d.spec.Publish.json,
		Ceilings:           convert.FromProfiles(d.spec.Ceilings),
		Publishing:         convert.FromPublishing(d.spec.Publishing),
		Requests:           d.spec.Requests,
		Seeks:              d.spec.Seeks,
		LinkStates:         d.spec.LinkStates,
		Lingers:            d.spec.Lingers,
		OriginFormat:       d.spec.OriginFormat,
		Env:                d.spec.Env,
		CloudEventsPrefix:  d.spec.CloudEventsPrefix,
		Tools:              d.spec.Tools.toProto(),
		ListsQueues:        d.spec.ListsQueues,
		ChangesQueues:      d.spec.ListsQueues && d.spec.ChangesQueues,

		PrunesSubscriptions: d.spec.PrunesSubscriptions,
	}
	if d.spec.NeverRestart {
		m.Restart = transportpb.RestartMode_RESTART_MODE_NEVER
	}
	return m
}

// checkConn checks that conn implements the optional interfaces that the Spec declares.
func (d *description) checkConn(conn Conn) *core.Fault {
	if _, ok := conn.(Requester); d.spec.Requests && !ok {
		return contractFault("Connect", "requests", "is declared, but the Conn does not implement Requester",
			"implement Request or leave Spec.Requests false")
	}
	if _, ok := conn.(LinkReporter); d.spec.LinkStates && !ok {
		return contractFault("Connect", "link_states", "is declared, but the Conn does not implement LinkReporter",
			"implement ReportLink or leave Spec.LinkStates false")
	}
	if _, ok := conn.(SubscriptionPruner); d.spec.PrunesSubscriptions && !ok {
		return contractFault("Connect", "prunes_subscriptions", "is declared, but the Conn does not implement SubscriptionPruner",
			"implement PruneSubscriptions or leave Spec.PrunesSubscriptions false")
	}
	return nil
}

// invalidPublishingField returns the first invalid field of p and its problem, or "" if
// p is valid.
func invalidPublishingField(p core.Publishing) (path, problem string) {
	switch {
	case p.MaxDelay < 0:
		return "max_delay", "is negative"
	case p.MaxBytes < 0:
		return "max_bytes", "is negative"
	case p.MaxHeaders < 0:
		return "max_headers", "is negative"
	}
	return "", ""
}
