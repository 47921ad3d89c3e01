// SPDX-License-Identifier: Apache-2.0

package schemaregistry

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
)

func TestIDsAndReferencesBelongToTheSubjectsContext(t *testing.T) {
	const from, to = `{"name":"from","type":"string"}`, `{"name":"to","type":"string"}`
	s := newServer(t)
	s.add("route", sr.TypeAvro, avroText("Route", from, to))
	s.add(":.staging:route", sr.TypeAvro, avroText("Route", to, from))
	id := s.add(":.staging:orders-value", sr.TypeAvro, withAvro(`"Route"`), "route")
	equal(t, s.add("orders-value", sr.TypeAvro, withAvro(`"Route"`), "route"), id)

	value := &with[map[string]string]{map[string]string{"from": "a", "to": "b"}}
	for template, body := range map[string]string{"{topic}-value": "\x02a\x02b", ":.staging:{topic}-value": "\x02b\x02a"} {
		r := s.client(WithSubject(template))
		wantPayload(t, r, Avro, value, id, body)
		wantRecord(t, r, append(frame(id, nil), body...), "With", value)
	}
	wantPermanent(t, s.client(WithSubject(":.{topic}:value")).Codec().Unmarshal(frame(id, nil), value), "one context")
}

func TestMessagesWaitForAnIDThatTheRegistryIsAboutToLearn(t *testing.T) {
	withAndWithoutRouting(t, func(t *testing.T, s *shop, service *hosttest.Service) {
		for range 19 {
			s.broker.Deliver("orders", hosttest.Message{Payload: append(frame(1, nil), "\x02a\x0e"...)})
		}
		time.Sleep(50 * time.Millisecond)
		s.server.add("orders-value", sr.TypeAvro, placedAvro)
		service.Wait()
		equal(t, len(s.handled), 19)
	})
}

func TestUnknownIDIsWaitedForOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newServer(t).client().Codec()
		decode := func(id int) error { return c.Unmarshal(frame(id, nil), &placed{}) }
		for range 5 {
			wantOutage(t, decode(1))
			time.Sleep(time.Second)
		}
		for range 2 {
			wantPermanent(t, decode(1), "unknown to the registry")
			time.Sleep(time.Minute)
		}
		for id := 2; id <= maxEntries; id++ {
			wantOutage(t, decode(id))
		}
		wantPermanent(t, decode(maxEntries+1), "unknown to the registry")
	})
}

func TestIDInAHeaderTakesPrecedence(t *testing.T) {
	withAndWithoutRouting(t, func(t *testing.T, s *shop, service *hosttest.Service) {
		// The payload below starts with a zero byte, so its first five bytes could be mistaken for a schema ID prefix.
		id := s.server.add("orders-value", sr.TypeAvro, avroText("shop.Placed", idField, `{"name":"n","type":"float"}`, centsField))
		for _, value := range [][]byte{frame(id, nil), []byte("7")} {
			headers := core.Headers{{Name: "__value_schema_id", Value: value}}
			s.broker.Deliver("orders", hosttest.Message{Payload: []byte("\x00\x00\x00\x00\x09\x0e"), Headers: headers})
		}
		service.Wait()
		equal(t, s.handled, []any{placed{"", 7}})
		wantDeadLetters(t, s, "__value_schema_id holds no schema ID")
	})
}

func TestEmptyIDHeaderIsIgnored(t *testing.T) {
	s := newShop(t)
	s.handle()
	service := hosttest.Start(t, s.host)
	for _, payload := range [][]byte{s.server.avro(placedAvro, placed{"a", 7}), []byte(`{"id":"b"}`)} {
		s.broker.Deliver("orders", hosttest.Message{Payload: payload, Headers: core.Headers{{Name: "__value_schema_id"}}})
	}
	service.Wait()
	equal(t, s.handled, []any{placed{"a", 7}, placed{"b", 0}})
}

func TestIDInAHeaderOfACloudEvent(t *testing.T) {
	s := newShop(t)
	s.rules = append(s.rules, host.CloudEvents())
	s.handle()
	service := hosttest.Start(t, s.host)
	headers := core.Headers{{Name: "__value_schema_id", Value: frame(s.server.add("orders-value", sr.TypeAvro, placedAvro), nil)}}
	for _, name := range []string{"ce_specversion", "ce_id", "ce_source", "ce_type"} {
		headers = append(headers, core.Header{Name: name, Value: []byte("1.0")})
	}
	s.broker.Deliver("orders", hosttest.Message{Payload: []byte("\x02a\x0e"), Headers: headers})
	service.Wait()
	equal(t, s.handled, []any{placed{"a", 7}})
}

func TestFramedPublishDropsAnInheritedIDHeader(t *testing.T) {
	s := newShop(t, AutoRegister())
	s.handle()
	orders := host.To[placed](s.host, s.endpoint.To("orders"), host.PublishContentType(Avro))
	service := hosttest.Start(t, s.host)
	_, err := orders.Publish(t.Context(), placed{"a", 7}, host.WithHeader("__value_schema_id", string(frame(9, nil))))
	check(t, err)
	service.Wait()
	equal(t, s.handled, []any{placed{"a", 7}})
}
