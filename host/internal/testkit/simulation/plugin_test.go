// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"sync"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	plugins "github.com/longshore-go/longshore/internal/plugin/process"
	"github.com/longshore-go/longshore/internal/testkit/memory/transport"
	"github.com/longshore-go/longshore/pluginapi"
)

// plugin is the memory transport of a process. It supplies its own settings, because checking
// them against their schema would take a third of a seed's CPU time.
type plugin struct {
	*transport.Transport
	p *process
}

var pluginSpec = sync.OnceValue(func() pluginapi.Spec {
	spec := transport.New().Describe()
	spec.Settings = pluginapi.Spec{}.Settings
	for i := range spec.Ceilings {
		c := &spec.Ceilings[i]
		c.Refunds = c.Extend && c.Requeue != core.RequeueNone
	}
	return spec
})

func (p *process) newPlugin() host.Plugin {
	options := []transport.Option{transport.Dial(p.dial)}
	if s := p.w.source(); s.pulled || s.leased {
		options = append(options, transport.SubscribeWith(p.subscribeThroughDriver))
	}
	if p.w.Moves > 0 {
		options = append(options, transport.ReportStats(p.countBacklog))
	}
	return host.Plugin{Name: p.site.transport, InProcess: plugin{transport.New(options...), p}}
}

func (t plugin) Describe() pluginapi.Spec {
	spec := pluginSpec()
	spec.Name = t.p.site.transport
	spec.ListsQueues = t.p.w.Moves > 0 && t.p.w.source().Refunds
	spec.ChangesQueues = spec.ListsQueues
	spec.Publishing.Drops = t.p.w.source().drops
	spec.Publishing.Chains = t.p.w.Chains
	return spec
}

func (t plugin) Configure(s pluginapi.Settings) (pluginapi.Endpoint, error) {
	session := t.p.name
	if t.p.w.source().single {
		session = "persistent"
	}
	e, err := t.ConfigureWith(t.p.w.settings(session), s)
	if err != nil || t.p.w.Moves == 0 {
		return e, err
	}
	return movableEndpoint{e, t.p}, nil
}

// Began lets the simulation kill the plugin.
func (t plugin) Began(_ string, g plugins.Generation) {
	t.p.w.mu.Lock()
	defer t.p.w.mu.Unlock()
	t.p.plugin = g
}
