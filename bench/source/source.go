// SPDX-License-Identifier: Apache-2.0

// Package source is a synthetic transport for benchmarks. It generates
// deliveries and discards publishes, so only the host and the SDK do work.
package source

import (
	"fmt"
	"slices"

	"github.com/longshore-go/longshore/bench/workload"
	"github.com/longshore-go/longshore/core"
)

// Options configures a subscription.
type Options struct {
	Count   int           `json:"count" doc:"Number of messages to deliver."`
	Size    int           `json:"size" doc:"Payload size in bytes."`
	Every   core.Duration `json:"every" doc:"Time between messages; 0s is full speed."`
	NoAcks  bool          `json:"no_acks" doc:"Support neither acks nor nacks, like ZeroMQ."`
	NoNacks bool          `json:"no_nacks" doc:"Support acks but not nacks, like MQTT."`
	Types   int           `json:"types" doc:"Number of values of the event-type header; 0 omits it."`
	Encoded []byte        `json:"encoded,omitempty" doc:"Payload to deliver instead of JSON, without a content type."`
}

// Order is the JSON content of every payload.
type Order struct {
	ID       string  `json:"id"`
	Customer int     `json:"customer"`
	Amount   float64 `json:"amount"`
	Paid     bool    `json:"paid"`
	Note     string  `json:"note"` // padding
}

// Payload returns an Order as JSON, padded to size bytes. Each number gives a different one.
func Payload(size, number int) []byte {
	fields := fmt.Appendf(nil, `{"id":"order-%d","customer":%d,"amount":1499.95,"paid":true`, number, number%workload.Keys)
	return workload.Pad(fields, size, number)
}

// messages returns the messages that a subscription cycles through. There are
// enough to spread over keyed workers and to overflow the L1 cache.
func (o Options) messages() []core.Message {
	ms := make([]core.Message, min(o.Count, 64))
	for i := range ms {
		ms[i] = core.Message{Name: "orders.created", Payload: Payload(o.Size, i), Headers: core.Headers{
			{Name: "content-type", Value: []byte("application/json")},
			{Name: "x-request-id", Value: []byte("4bf92f3577b34da6a3ce929d0e0e4736")},
			{Name: "partition-key", Value: fmt.Appendf(nil, "customer-%04d", i)},
		}}
		if o.Types > 0 {
			ms[i].Headers = append(ms[i].Headers, core.Header{Name: "event-type", Value: fmt.Appendf(nil, "order.%d", i%o.Types)})
		}
		if o.Encoded != nil {
			ms[i].Payload = slices.Clone(o.Encoded)
			ms[i].Headers = ms[i].Headers.Without("content-type")
		}
	}
	return ms
}
