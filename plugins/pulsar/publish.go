// SPDX-License-Identifier: Apache-2.0

package pulsar

import (
	"context"
	"fmt"
	"slices"
	"time"

	lib "github.com/apache/pulsar-client-go/pulsar"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/internal/fault"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/client"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/message"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/outbox"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/topic"
	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

const (
	// maxCached bounds the caches of topic names and schemas.
	maxCached = 1024
	// brokerTick is how early a broker may deliver a delayed message: the default
	// delayedDeliveryTickTimeMillis.
	brokerTick = time.Second
)

// publisher validates and converts outgoing messages. Calls to Publish never overlap.
type publisher struct {
	client  *client.Client
	outbox  *outbox.Outbox
	topics  map[string]topic.Name
	schemas schemaCache
	labels  *labelChecker
	options []parsedOptions // a cache of the most recently used publish options

	warnedAt time.Time // when a dropped schema header was last logged
}

type parsedOptions struct {
	raw    pluginapi.Options
	parsed *settings.PublishOptions
}

func newPublisher(c *client.Client, schemas schemaCache) *publisher {
	p := &publisher{client: c, outbox: outbox.New(c), topics: map[string]topic.Name{}, schemas: schemas}
	context.AfterFunc(c.Context(), func() { p.outbox.Fail(context.Cause(c.Context())) })
	return p
}

// Publish queues messages in order, without blocking.
func (p *publisher) Publish(_ context.Context, msgs []pluginapi.Outgoing, done func(int, pluginapi.Receipt)) {
	for i := range msgs {
		name := msgs[i].Message.Name
		err := p.publish(&msgs[i], func(r pluginapi.Receipt) {
			if r.Fault != nil {
				r.Fault = fault.Wrap(fault.PublishTo(name), r.Fault)
			}
			done(i, r)
		})
		if err != nil {
			done(i, pluginapi.Refused(fault.Wrap(fault.PublishTo(name), err)))
		}
	}
}

// AbortPublishes implements [pluginapi.PublishAborter].
func (p *publisher) AbortPublishes(ctx context.Context) error { return p.outbox.Abort(ctx) }

func (p *publisher) publish(m *pluginapi.Outgoing, done func(pluginapi.Receipt)) error {
	s := p.client.Settings
	to, err := p.parseTopic(m.Message.Name)
	if err != nil {
		return err
	}
	o, err := p.parseOptions(m.Options)
	if err != nil {
		return err
	}
	if wrong := checkPublish(to, o, s); len(wrong) > 0 {
		return &core.Fault{Code: core.FaultInvalid, Message: "invalid options", Diagnostics: wrong}
	}
	schema, err := p.schemas.load(o.Schema)
	if err != nil {
		return err
	}
	out, err := message.Encode(m, o, s)
	if err != nil {
		return err
	}
	if o.DeliverAfter > 0 {
		out.DeliverAt = time.Now().Add(time.Duration(o.DeliverAfter))
	} else if m.DeliverAfter > 0 { // add one broker tick, because a delay that the host requests must never end early
		out.DeliverAt = time.Now().Add(m.DeliverAfter + brokerTick)
	}
	limit := int(s.MaxMessageSize)
	if !s.Chunking || to.NonPersistent {
		limit = min(limit, p.client.MaxMessageSize())
	}
	check := p.labels.checkFor(out, schema) // call this before p.fit, which may drop the schema header
	if err := p.fit(out, to, limit); err != nil {
		return err
	}
	return p.outbox.Add(outbox.Destination{Topic: to, Schema: schema}, out, check, done)
}

// fit returns an error if m exceeds limit bytes. If dropping the schema header is enough, it does that instead.
func (p *publisher) fit(m *lib.ProducerMessage, to topic.Name, limit int) error {
	err := message.CheckSize(m, limit)
	if err == nil || !message.DropSchema(m) {
		return err
	}
	if err := message.CheckSize(m, limit); err != nil {
		return err
	}
	if time.Since(p.warnedAt) >= time.Minute {
		p.warnedAt = time.Now()
		p.client.Log.Warn("message is sent without its schema header, because it is at the size limit", "topic", to.String(), "fix", "raise max_message_size")
	}
	return nil
}

func (p *publisher) parseTopic(name string) (topic.Name, error) {
	if n, ok := p.topics[name]; ok {
		return n, nil
	}
	if len(p.topics) >= maxCached {
		clear(p.topics)
	}
	n, err := topic.Parse(name)
	if err == nil {
		p.topics[name] = n
	}
	return n, err
}

func (p *publisher) parseOptions(raw pluginapi.Options) (*settings.PublishOptions, error) {
	const keep = 4
	for _, o := range p.options {
		if o.raw.Equal(raw) {
			return o.parsed, nil
		}
	}
	o := new(settings.PublishOptions)
	if err := raw.Bind(o); err != nil {
		return nil, err
	}
	p.options = slices.Insert(p.options[:min(len(p.options), keep-1)], 0, parsedOptions{raw.Clone(), o})
	return o, nil
}

// checkPublish finds the errors in publish options that their JSON Schema cannot express.
func checkPublish(to topic.Name, o *settings.PublishOptions, s *settings.Settings) []core.Diagnostic {
	var wrong diagnostics
	if o.SequenceID != nil && s.ProducerName == "" {
		wrong.add("sequence_id", "needs a stable producer name", "set producer_name, or remove it")
	}
	if o.SequenceID != nil && s.Batching {
		wrong.add("sequence_id", "cannot be combined with batching", "set batching: false, or remove it")
	}
	if d := time.Duration(o.DeliverAfter); d >= MaxDelay {
		wrong.add("deliver_after", fmt.Sprintf("is %v", d), fmt.Sprintf("use less than %v", MaxDelay))
	} else if d > 0 && to.NonPersistent {
		wrong.add("deliver_after", needsPersistence, fixPersistence)
	}
	if !o.EventTime.IsZero() && o.EventTime.UnixMilli() <= 0 {
		wrong.add("event_time", "is "+o.EventTime.Format(time.RFC3339), "use a time after 1970")
	}
	if o.Schema != nil && (o.Schema.Definition == "") == (o.Schema.File == "") {
		wrong.add("schema", "needs either definition or file", "set exactly one of them")
	}
	return wrong
}
