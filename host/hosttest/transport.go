// SPDX-License-Identifier: Apache-2.0

package hosttest

import (
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/hostlink"
	"github.com/longshore-go/longshore/internal/plugin/fallback"
	"github.com/longshore-go/longshore/internal/plugin/process"
	"github.com/longshore-go/longshore/internal/testkit/memory/transport"
	"github.com/longshore-go/longshore/pluginapi"
)

const transportName = "hosttest"

// fakeTransport wraps the memory transport so that it can replace any other. It accepts
// all settings and options.
type fakeTransport struct {
	broker *Broker
	memory *transport.Transport
	source []core.Capabilities

	eventPrefix *string            // the CloudEvents prefix of the replaced transport, if known
	replaced    fallback.Transport // the replaced transport's defaults, which say when it orders messages by key
	realName    string             // the replaced transport's name; empty if the test chose this one

	// The broker's mutex guards the following fields.
	usage     pluginapi.Usage
	strangers []*fakeTransport // the host's other endpoints on this broker that replace another transport
}

var _ process.GenerationObserver = (*fakeTransport)(nil)

func newTransport(b *Broker, source []core.Capabilities) *fakeTransport {
	t := &fakeTransport{broker: b, source: source}
	t.memory = transport.New(
		transport.Dial(b.queues.Dial), transport.Match(b.match), transport.ReportHandoffs(),
		transport.OnInspect(t.recordUsage), transport.OnPublish(t.checkPublish),
	)
	return t
}

// Describe returns the memory transport's spec, with schemas that accept anything.
func (t *fakeTransport) Describe() pluginapi.Spec {
	s := t.memory.Describe()
	s.Name = transportName
	s.CloudEventsPrefix = t.eventPrefix
	s.Settings, s.Subscription, s.Publish = pluginapi.AnySchema(), pluginapi.AnySchema(), pluginapi.AnySchema()
	return s
}

// Configure ignores the endpoint's settings and uses the broker's. The session is named after the
// endpoint, so that the next host resumes it.
func (t *fakeTransport) Configure(s pluginapi.Settings) (pluginapi.Endpoint, error) {
	set := t.broker.settings(t.source, t.replaced)
	set.Session = s.Endpoint
	return t.memory.ConfigureWith(set, s)
}

// Began implements process.GenerationObserver.
func (t *fakeTransport) Began(endpoint string, g process.Generation) {
	t.broker.recordPlugin(endpoint, g)
}

// Repeatable implements hostlink.Repeatable.
func (*fakeTransport) Repeatable(hostlink.Token) {}

// IsPlaceholder implements hostlink.Placeholder. It reports whether the test has left the subscription's
// capabilities at their default.
func (t *fakeTransport) IsPlaceholder(_ hostlink.Token, subscription string) bool {
	t.broker.mu.Lock()
	defer t.broker.mu.Unlock()
	return len(t.source) == 0 && t.broker.sources[subscription] == nil && t.broker.sources[Rest] == nil
}
