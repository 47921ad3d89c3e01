// SPDX-License-Identifier: Apache-2.0

package schemaregistry

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
)

// shop is a host that reads "orders" and allows each message one attempt.
type shop struct {
	server   *server
	registry *Registry
	broker   *hosttest.Broker
	host     *host.Host
	endpoint *host.Endpoint
	rules    []host.Rule
	handled  []any
}

func newShop(t *testing.T, opts ...Option) *shop {
	s := &shop{server: newServer(t), broker: hosttest.NewBroker()}
	s.registry = s.server.client(append(opts, WithSchema[placed](Avro, placedAvro))...)
	s.host = host.New(host.WithCodec(s.registry.Codec()), hosttest.Logger(t))
	s.endpoint = s.host.Endpoint("broker", s.broker.Plugin(), nil)
	s.rules = []host.Rule{host.MaxAttempts(1), host.DeadLetterTo(s.endpoint.To("dead"))}
	return s
}

func (s *shop) handle() { host.Handle(s.endpoint.Subscription("orders"), keep[placed](s), s.rules...) }

func (s *shop) route() {
	orders := host.HandleTypes(s.endpoint.Subscription("orders"), append(s.rules, host.TypeFunc(s.registry.RecordName))...)
	host.On(orders, "shop.Placed", keep[placed](s))
	host.On(orders, "shop.Cancelled", keep[*cancelled](s))
	host.On(orders, "google.protobuf.Int64Value", keep[*wrapperspb.Int64Value](s))
}

func keep[T any](s *shop) host.Handler[T] {
	return func(_ context.Context, m *host.Message[T]) error {
		s.handled = append(s.handled, m.Value)
		return nil
	}
}

// withAndWithoutRouting runs test with Handle and with HandleTypes, which fetches the schema earlier, to route.
func withAndWithoutRouting(t *testing.T, test func(*testing.T, *shop, *hosttest.Service)) {
	for name, register := range map[string]func(*shop){"Handle": (*shop).handle, "HandleTypes": (*shop).route} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newShop(t)
				register(s)
				test(t, s, hosttest.Start(t, s.host))
			})
		})
	}
}

func TestHostPublishesAndRoutesByRecordName(t *testing.T) {
	s := newShop(t, AutoRegister(), WithSubject("{topic}-{record}"), WithSchema[cancelled](JSON, `{"title":"shop.Cancelled"}`))
	s.route()
	orders := s.endpoint.To("orders")
	asAvro := host.To[placed](s.host, orders, host.PublishContentType(Avro))
	asJSON := host.To[cancelled](s.host, orders, host.PublishContentType(JSON))
	asProtobuf := host.To[*wrapperspb.Int64Value](s.host, orders, host.PublishContentType(Protobuf))
	service := hosttest.Start(t, s.host)

	_, err := asAvro.Publish(t.Context(), placed{"a", 7})
	check(t, err)
	_, err = asJSON.Publish(t.Context(), cancelled{"a"})
	check(t, err)
	_, err = asProtobuf.Publish(t.Context(), wrapperspb.Int64(7))
	check(t, err)
	service.Wait()
	equal(t, s.handled, []any{placed{"a", 7}, &cancelled{"a"}, wrapperspb.Int64(7)})
	equal(t, s.server.SubjectExists("orders-shop.Placed"), true)
}

func TestOutageCostsNoAttempts(t *testing.T) {
	withAndWithoutRouting(t, func(t *testing.T, s *shop, service *hosttest.Service) {
		for _, fault := range []http.HandlerFunc{answer(503, ""), frozen} {
			s.server.fail(fault)
			s.broker.Deliver("orders", hosttest.Message{Payload: s.server.avro(placedAvro, placed{"a", 7})})
			time.Sleep(5 * time.Minute)
		}
		equal(t, len(s.broker.Verdicts("orders")), 0)
		s.server.heal()
		service.Wait()
		equal(t, s.handled, []any{placed{"a", 7}, placed{"a", 7}})
	})
}

func TestShutdownDuringALookupLeavesTheMessageUnacked(t *testing.T) {
	withAndWithoutRouting(t, func(t *testing.T, s *shop, service *hosttest.Service) {
		s.server.fail(frozen)
		s.broker.Deliver("orders", hosttest.Message{Payload: frame(1, nil)})
		time.Sleep(time.Second)
		check(t, service.Stop())
		time.Sleep(defaultTimeout)
		for _, v := range s.broker.Verdicts("orders") {
			equal(t, v.Kind, core.VerdictRelease)
		}
	})
}

func TestDeadLettersNameTheirCause(t *testing.T) {
	withAndWithoutRouting(t, func(t *testing.T, s *shop, service *hosttest.Service) {
		s.broker.Deliver("orders",
			hosttest.Message{Payload: s.server.avro(avroText("shop.Placed", centsField), placed{})},
			hosttest.Message{Payload: s.server.avro(avroText("shop.Refunded", idField), placed{})},
			hosttest.Message{Payload: []byte("\x00\x00\x00\x00\x00\x00\x00\x00\x01\x02a")},
			hosttest.Message{Payload: frame(99, nil)})
		wantDeadLetters(t, s, "incompatible with the schema of", "shop.Refunded", "eight-byte ID of Apicurio", "schema ID 99: the ID is unknown")
	})
}

func wantDeadLetters(t *testing.T, s *shop, causes ...string) {
	t.Helper()
	for i, dead := range s.broker.WaitPublished(t, "dead", len(causes)) {
		if got := dead.Headers.String(); !strings.Contains(got, causes[i]) {
			t.Errorf("the dead letter has the headers %s, want %q", got, causes[i])
		}
	}
}
