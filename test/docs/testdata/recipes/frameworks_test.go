// SPDX-License-Identifier: Apache-2.0

package recipes

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
)

// The recipes call these functions, but do not define them.
var (
	recordSale func(context.Context, Sale) error
	recordNote func(context.Context, string) error
)

// Each sample has header lines, an empty line and the payload. docs/reference/tested.md says where they come from.
const (
	springSample = `__TypeId__: shop.Sale

{"item":"bread","cents":250}`

	spring3Event = `ce_type: sale
ce_source: "/shop"
ce_datacontenttype: application/json
message-type: cloudevent
ce_time: 1896091200.000000000
ce_specversion: 1.0
ce_id: 56f33cce-cb97-4713-80e1-287982a8e264
` + springClasses + springSample

	spring4Event = `ce_type: sale
ce_source: "/shop"
ce_datacontenttype: application/json
message-type: cloudevent
ce_time: "2030-01-31T12:00:00Z"
ce_specversion: 1.0
ce_id: 7122fff3-491d-4d45-98a6-7836fdc89bc4
` + springClasses + springSample

	springClasses = `spring_json_header_types: {"ce_type":"java.lang.String","ce_source":"java.net.URI","ce_datacontenttype":"java.lang.String","message-type":"java.lang.String","ce_time":"java.time.OffsetDateTime","ce_specversion":"java.lang.String","ce_id":"java.lang.String"}
`

	massTransitSample = `content-type: application/vnd.masstransit+json

{
  "messageId": "5b0e0000-ac12-0242-7c1f-08de3f6a91b4",
  "correlationId": null,
  "sourceAddress": "rabbitmq://localhost/till",
  "destinationAddress": "rabbitmq://localhost/Shop:CashSale",
  "messageType": [
    "urn:message:Shop:CashSale",
    "urn:message:Shop:Sale"
  ],
  "message": {
    "item": "bread",
    "cents": 250
  },
  "sentTime": "2030-01-31T12:00:00.1234567Z",
  "headers": {},
  "host": {
    "machineName": "till-1"
  }
}`

	nServiceBusSample = `content-type: application/json
NServiceBus.MessageId: 7d1c52f0-3a55-4a0e-9b1d-b3d200c5e7a1
NServiceBus.MessageIntent: Publish
NServiceBus.ContentType: application/json
NServiceBus.EnclosedMessageTypes: Shop.CashSale, Shop, Version=1.0.0.0, Culture=neutral, PublicKeyToken=null;Shop.Sale, Shop, Version=1.0.0.0, Culture=neutral, PublicKeyToken=null

` + "\ufeff" + `{"Item":"bread","Cents":250}`

	daprSample = `

{"data":{"cents":250,"item":"bread"},"datacontenttype":"application/json","id":"d2fedff1-55da-4e0d-8c08-486a26b34fc1",` + daprAttributes

	daprText = `

{"data":"closing early","datacontenttype":"text/plain","id":"00822719-ea97-4612-8549-aee831d45f48",` + daprAttributes

	daprAttributes = `"pubsubname":"pubsub","source":"till","specversion":"1.0","time":"2026-12-29T17:26:55Z","topic":"sales","traceid":"00-0123456789abcdef0123456789abcdef-0123456789abcdef-01","traceparent":"00-0123456789abcdef0123456789abcdef-0123456789abcdef-01","tracestate":"","type":"com.dapr.event.sent"}`

	watermillSample = `_watermill_message_uuid: 14ece05c-4854-4a75-a497-f00e6e37eca2
name: main.Sale

{"Item":"bread","Cents":250}`
)

func parseSample(sample string) hosttest.Message {
	headers, payload, _ := strings.Cut(sample, "\n\n")
	m := hosttest.Text(payload)
	for line := range strings.Lines(headers) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ": ")
		m = m.With(name, value)
	}
	return m
}

func TestOtherFrameworksMessagesAreRoutedAndDecoded(t *testing.T) {
	bread := Sale{"bread", 250}
	for name, tt := range map[string]struct {
		register func(*host.Subscription)
		sample   string
		want     any
	}{
		"Spring":         {registerSpring, springSample, bread},
		"Spring 3 event": {registerSpringEvents, spring3Event, bread},
		"Spring 4 event": {registerSpringEvents, spring4Event, bread},
		"MassTransit":    {registerMassTransit, massTransitSample, bread},
		"NServiceBus":    {registerNServiceBus, nServiceBusSample, bread},
		"Dapr":           {registerDapr, daprSample, bread},
		"Dapr's text":    {registerDaprText, daprText, "closing early"},
		"watermill":      {registerWatermill, watermillSample, bread},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var got any
				recordSale, recordNote = keepIn[Sale](&got), keepIn[string](&got)
				broker, h := hosttest.NewBroker(), host.New(hosttest.Logger(t))
				tt.register(h.Endpoint("broker", broker.Plugin(), nil).Subscription("sales"))
				hosttest.Start(t, h, broker)
				broker.Handled(t, "sales", parseSample(tt.sample))
				if got != tt.want {
					t.Errorf("got %v, want %v", got, tt.want)
				}
			})
		})
	}
}

func keepIn[T any](got *any) func(context.Context, T) error {
	return func(_ context.Context, v T) error {
		*got = v
		return nil
	}
}
