// SPDX-License-Identifier: Apache-2.0

package schemaregistry

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/avro"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/internal/hostlink"
	"github.com/longshore-go/longshore/internal/testkit/logtest"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/pluginapi"
)

// schemaBroker is a broker that stores schemas.
type schemaBroker struct {
	*hosttest.Broker
	pluginapi.Transport
	endpoint *host.Endpoint
	schemas  sync.Map // maps a schema reference to [2]string{format, definition}
	down     atomic.Bool
}

type schemaEndpoint struct {
	pluginapi.Endpoint
	broker *schemaBroker
}

type schemaConn struct {
	pluginapi.Conn
	pluginapi.Requester
	pluginapi.LinkReporter
	broker *schemaBroker
}

func attachSchemaBroker(h *host.Host, name string) *schemaBroker {
	b := &schemaBroker{Broker: hosttest.NewBroker()}
	plugin := b.Plugin()
	b.Transport, plugin.InProcess = plugin.InProcess, b
	b.endpoint = h.Endpoint(name, plugin, nil)
	return b
}

func (b *schemaBroker) Configure(s pluginapi.Settings) (pluginapi.Endpoint, error) {
	e, err := b.Transport.Configure(s)
	return schemaEndpoint{e, b}, err
}

func (e schemaEndpoint) Connect(ctx context.Context, resume []byte) (pluginapi.Conn, error) {
	c, err := e.Endpoint.Connect(ctx, resume)
	if err != nil {
		return nil, err
	}
	return schemaConn{c, c.(pluginapi.Requester), c.(pluginapi.LinkReporter), e.broker}, nil
}

func (c schemaConn) FindSchema(_ context.Context, reference string) (format, definition string, err error) {
	if c.broker.down.Load() {
		return "", "", errors.New("no answer")
	}
	s, ok := c.broker.schemas.Load(reference)
	if !ok {
		return "", "", &core.Fault{Code: core.FaultNotFound, Message: "the schema was deleted"}
	}
	return s.([2]string)[0], s.([2]string)[1], nil
}

// message stores a schema, and returns a message that refers to it.
func (b *schemaBroker) message(reference, format, definition, payload string) hosttest.Message {
	b.schemas.Store(reference, [2]string{format, definition})
	return referring(reference, payload)
}

func (b *schemaBroker) avro(t *testing.T, reference, definition string, v any) hosttest.Message {
	payload, err := avro.MustParse(definition).Encode(v)
	check(t, err)
	return b.message(reference, "avro", definition, string(payload))
}

func referring(reference, payload string) hosttest.Message {
	return hosttest.Message{Payload: []byte(payload), Headers: servicetest.Headers(core.SchemaHeader, reference)}
}

// newTransportShop returns a test host that has both the FromTransport codec and a registry's codec.
func newTransportShop(t *testing.T, opts ...Option) (*shop, *schemaBroker) {
	r, err := FromTransport(opts...)
	check(t, err)
	s := &shop{server: newServer(t), registry: r}
	s.host = host.New(servicetest.WithJournal(t), host.WithCodec(r.Codec()), host.WithCodec(s.server.client().Codec()), hosttest.Logger(t))
	b := attachSchemaBroker(s.host, "broker")
	s.broker, s.endpoint = b.Broker, b.endpoint
	s.rules = []host.Rule{host.MaxAttempts(1), host.DeadLetterTo(s.endpoint.To("dead"))}
	return s, b
}

func TestEndpointThatSuppliesSchemasCannotMove(t *testing.T) {
	s, _ := newTransportShop(t)
	s.route()
	hosttest.Start(t, s.host, s.broker)
	if got := hostlink.Of(s.host).Brokers()[0].Unmovable; !strings.Contains(got, "schemas from the old broker") {
		t.Errorf("got the reason %q, want the schemas", got)
	}
}

var swappedAvro = avroText("shop.Placed", centsField, idField)

func TestTransportSchemasDecodeAndRoute(t *testing.T) {
	s, b := newTransportShop(t, WithSchema[placed](Avro, placedAvro))
	s.route()
	service := hosttest.Start(t, s.host, s.broker)
	s.broker.Deliver("orders",
		b.avro(t, "orders@0", placedAvro, placed{"a", 1}),
		b.avro(t, "orders@1", swappedAvro, placed{"starts like a frame", 0}),
		b.avro(t, "orders@2", avroText("shop.Placed", idField), placed{ID: "default"}),
		b.message("orders@3", "json", `{"type":"record","namespace":"shop","name":"Cancelled"}`, `{"id":"b","new":1}`))
	service.Wait()
	equal(t, s.handled, []any{placed{"a", 1}, placed{"starts like a frame", 0}, placed{"default", 100}, &cancelled{"b"}})
}

func TestOtherMessagesAreDecodedAsWithoutTransportSchemas(t *testing.T) {
	s, b := newTransportShop(t)
	s.handle()
	host.Handle(s.endpoint.Subscription("numbers"), keep[*wrapperspb.Int64Value](s), s.rules...)
	service := hosttest.Start(t, s.host, s.broker)
	s.broker.Deliver("orders",
		hosttest.Message{Payload: []byte(`{"id":"plain"}`)},
		hosttest.Message{Payload: s.server.avro(placedAvro, placed{ID: "framed"})},
		b.message("orders@0", "string", "", `{"id":"string"}`))
	service.Wait()
	s.broker.Deliver("numbers", b.message("numbers@0", "protobuf_native", "{}", "\x08\x07"))
	service.Wait()
	equal(t, s.handled, []any{placed{ID: "plain"}, placed{ID: "framed"}, placed{ID: "string"}, wrapperspb.Int64(7)})
}

func TestBatchesAndEventsUseTransportSchemas(t *testing.T) {
	s, b := newTransportShop(t)
	host.HandleBatch(s.endpoint.Subscription("orders"), 1, time.Second, func(_ context.Context, ms []*host.Message[placed]) []error {
		s.handled = append(s.handled, ms[0].Value)
		return nil
	}, append(s.rules, host.CloudEvents())...)
	service := hosttest.Start(t, s.host, s.broker)
	event := b.avro(t, "orders@0", swappedAvro, placed{"a", 7})
	event.Headers = append(event.Headers, servicetest.Headers("ce-specversion", "1.0", "ce-id", "1", "ce-source", "s", "ce-type", "t")...)
	s.broker.Deliver("orders", event)
	service.Wait()
	equal(t, s.handled, []any{placed{"a", 7}})
}

func TestTransportOutageStallsOnlyMessagesThatNeedANewSchema(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, b := newTransportShop(t)
		s.handle()
		host.Handle(s.endpoint.Subscription("raw"), func(context.Context, *host.Message[[]byte]) error { return nil })
		service := hosttest.Start(t, s.host, s.broker)
		cached, fresh := b.avro(t, "orders@0", placedAvro, placed{"a", 1}), b.avro(t, "orders@1", swappedAvro, placed{"b", 2})
		s.broker.Handled(t, "orders", cached)

		b.down.Store(true)
		s.broker.Deliver("orders", fresh, cached)
		equal(t, s.broker.Handled(t, "raw", fresh).Kind, core.VerdictAck)
		time.Sleep(5 * time.Minute)
		equal(t, len(s.broker.Verdicts("orders")), 2)
		stalls := s.host.Health().Stalls
		if len(stalls) != 1 || stalls[0].Subscription != "orders" || !strings.Contains(stalls[0].Reason, "no answer") {
			t.Errorf("got the stalls %+v, want one of orders", stalls)
		}

		b.down.Store(false)
		service.Wait()
		equal(t, s.handled, []any{placed{"a", 1}, placed{"a", 1}, placed{"b", 2}})
	})
}

func TestUnusableTransportSchemaMakesAMessageUndecodable(t *testing.T) {
	s, b := newTransportShop(t, WithSchema[placed](Avro, placedAvro))
	s.handle()
	hosttest.Start(t, s.host, s.broker)
	for i, c := range []struct {
		m    hosttest.Message
		want string
	}{
		{referring("orders@9", ""), "the schema was deleted"},
		{referring("\xff", ""), "not UTF-8"},
		{b.message("orders@0", "avro", strings.Repeat(" ", 3*maxSchemaBytes), ""), "the limit is"},
		{b.message("orders@1", "avro", "{", ""), "parse the Avro schema"},
		{b.message("orders@2", "json", cancelledAvro, "{}"), "shop.Cancelled"},
	} {
		s.broker.Deliver("orders", c.m)
		if got := s.broker.WaitPublished(t, "dead", i+1)[i].Headers.Value(core.ReasonHeader); !strings.Contains(got, c.want) {
			t.Errorf("got the reason %q, want %q", got, c.want)
		}
	}
}

func TestEndpointsDoNotShareSchemas(t *testing.T) {
	s, first := newTransportShop(t)
	second := attachSchemaBroker(s.host, "second")
	s.handle()
	host.Handle(second.endpoint.Subscription("orders"), keep[placed](s), s.rules...)
	hosttest.Start(t, s.host, first.Broker, second.Broker)
	first.Handled(t, "orders", first.avro(t, "orders@0", placedAvro, placed{"a", 1}))
	second.Handled(t, "orders", second.avro(t, "orders@0", swappedAvro, placed{"b", 2}))
	equal(t, s.handled, []any{placed{"a", 1}, placed{"b", 2}})
}

func TestCopiesOnOtherEndpointsUseTheSchemasOfTheirOrigin(t *testing.T) {
	s, origin := newTransportShop(t)
	plain, other := hosttest.NewBroker(), attachSchemaBroker(s.host, "other")
	middle := s.host.Endpoint("plain", plain.Plugin(), nil)
	fail := func(context.Context, *host.Message[placed]) error { return errors.New("no") }
	host.Handle(s.endpoint.Subscription("orders"), fail, host.MaxAttempts(1), host.DeadLetterTo(middle.To("failed")))
	host.Handle(middle.Subscription("failed"), fail, host.MaxAttempts(1), host.DeadLetterTo(other.endpoint.To("orders")))
	host.Handle(other.endpoint.Subscription("orders"), keep[placed](s), s.rules...)
	hosttest.Start(t, s.host, origin.Broker, other.Broker)
	other.avro(t, "orders@0", placedAvro, placed{})
	origin.Deliver("orders", origin.avro(t, "orders@0", swappedAvro, placed{"a", 7}))
	other.WaitVerdicts(t, "orders", 1)
	equal(t, s.handled, []any{placed{"a", 7}})
}

func TestOnlyAnUnchangedForwardToTheSameEndpointKeepsTheSchema(t *testing.T) {
	s, b := newTransportShop(t)
	other := attachSchemaBroker(s.host, "other")
	out := host.To[core.Message](s.host, s.endpoint.To("published"))
	host.Handle[[]byte](s.endpoint.Subscription("a"), nil, host.Forward(s.endpoint.To("unchanged")))
	host.Handle[[]byte](s.endpoint.Subscription("b"), nil, host.Forward(other.endpoint.To("elsewhere")))
	host.HandleReply(s.endpoint.Subscription("c"), func(ctx context.Context, m *host.Message[[]byte]) (core.Message, error) {
		changed := core.Message{Headers: m.Headers(), Payload: []byte("new")}
		m.Replace(changed.Payload)
		_, err := out.Publish(ctx, changed)
		return changed, err
	}, host.Forward(s.endpoint.To("replaced")), host.ReplyTo(s.endpoint.To("reply")))
	hosttest.Start(t, s.host, b.Broker, other.Broker)
	for _, name := range []string{"a", "b", "c"} {
		b.Handled(t, name, referring("orders@0", "old"))
	}
	equal(t, b.Published("unchanged")[0].Headers.Value(core.SchemaHeader), "orders@0")
	for _, ms := range [][]hosttest.Message{other.Published("elsewhere"), b.Published("replaced"), b.Published("reply"), b.Published("published")} {
		if ms[0].Headers.Has(core.SchemaHeader) {
			t.Errorf("the message to %s has the headers %v", ms[0].Name, ms[0].Headers)
		}
	}
}

func TestSchemaHeaderIsKeptIfItFitsAndOtherwiseLogged(t *testing.T) {
	fail := func(context.Context, *host.Message[[]byte]) error { return errors.New("no") }
	for name, tt := range map[string]struct {
		maxHeaders int
		handle     func(sub *host.Subscription, to core.Destination)
		want       core.Headers
	}{
		"retry copy": {2, func(sub *host.Subscription, to core.Destination) {
			host.Handle(sub, fail, host.MaxAttempts(2), servicetest.QuickBackoff(), host.RetryTo(to))
		}, servicetest.Headers("tenant", "north", core.CountHeader, "1")},
		"forward": {1, func(sub *host.Subscription, to core.Destination) {
			host.Handle[[]byte](sub, nil, host.Forward(to))
		}, servicetest.Headers("tenant", "north")},
	} {
		t.Run(name, func(t *testing.T) {
			var log logtest.Log
			h := host.New(servicetest.WithJournal(t), host.WithLogger(log.Logger()))
			b := attachSchemaBroker(h, "broker")
			b.Destination("next", core.Publishing{Confirms: core.ConfirmStored, Retains: core.RetainTransport, Headers: core.HeadersNativeText, MaxHeaders: tt.maxHeaders})
			b.Source("orders", core.Capabilities{})
			tt.handle(b.endpoint.Subscription("orders"), b.endpoint.To("next"))
			hosttest.Start(t, h, b.Broker)
			b.Deliver("orders", referring("orders@0", ""))
			equal(t, b.WaitPublished(t, "next", 1)[0].Headers.Value(core.SchemaHeader), "orders@0")
			equal(t, len(log.Lines("without its schema header")), 0)

			full := referring("orders@0", "")
			full.Headers = append(full.Headers, servicetest.Headers("tenant", "north")...)
			b.Deliver("orders", full)
			equal(t, b.WaitPublished(t, "next", 2)[1].Headers, tt.want)
			equal(t, len(log.Lines("level=WARN", "without its schema header", "schema=orders@0")), 1)
		})
	}
}

func TestWithoutTheCodecEachNewVersionIsLoggedOnce(t *testing.T) {
	var log logtest.Log
	h, b := host.New(host.WithLogger(log.Logger())), hosttest.NewBroker()
	host.Handle(h.Endpoint("broker", b.Plugin(), nil).Subscription("orders"), func(context.Context, *host.Message[placed]) error { return nil })
	hosttest.Start(t, h)
	for _, reference := range []string{"a@0#x", "a@0#y", "b@5", "malformed", "a@1", "a@0", "a@1#z"} {
		b.Handled(t, "orders", referring(reference, "{}"))
	}
	equal(t, len(log.Lines("schema version")), 1)
	equal(t, len(log.Lines("level=WARN", "schema=a version=1 previous=0", "FromTransport")), 1)
}

func TestFromTransportRefusesWhatOnlyARegistryCanDo(t *testing.T) {
	_, err := FromTransport(AutoRegister())
	wantPermanent(t, err, "takes only WithSchema")
	r, err := FromTransport()
	check(t, err)
	_, err = r.Encode(t.Context(), "orders", Avro, placed{})
	wantPermanent(t, err, "only decodes")
	_, err = r.RecordName(t.Context(), core.Message{Headers: referring("orders@0", "").Headers})
	wantPermanent(t, err, "host.WithCodec")
}
