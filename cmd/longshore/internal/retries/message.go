// SPDX-License-Identifier: Apache-2.0

package retries

import "github.com/longshore-go/longshore/core"

// Message is a message in JSON output, with the same fields as in a [Detail].
type Message struct {
	Name string `json:"name"`
	Content
}

// NewMessage converts m.
func NewMessage(m core.Message) Message { return Message{m.Name, newContent(m)} }
