// SPDX-License-Identifier: Apache-2.0

package retries

import "github.com/longshore-go/longshore/core"

// Message is a message in JSON output, with the same fields as in a [Detail].
type Message struct {
	Name    string   `json:"name"`
	Headers []Header `json:"headers"`
	Payload Bytes    `json:"payload"`
}

// NewMessage converts m.
func NewMessage(m core.Message) Message {
	out := Message{Name: m.Name, Headers: []Header{}, Payload: newBytes(m.Payload)}
	for _, h := range m.Headers {
		out.Headers = append(out.Headers, Header{h.Name, newBytes(h.Value)})
	}
	return out
}
