// SPDX-License-Identifier: Apache-2.0

package feed

import (
	"errors"
	"testing"

	lib "github.com/apache/pulsar-client-go/pulsar"
)

type sized struct {
	lib.Message
	payload []byte
}

func (m sized) Payload() []byte             { return m.payload }
func (sized) ID() lib.MessageID             { return lib.EarliestMessageID() }
func (sized) Key() string                   { return "" }
func (sized) OrderingKey() string           { return "" }
func (sized) Properties() map[string]string { return nil }

func TestQueueSizeFollowsMessageSize(t *testing.T) {
	const budget = 1000
	for name, tt := range map[string]struct {
		queue, messageSize int
		want               error
	}{
		"fits":                 {100, 10, nil},
		"within the margin":    {100, 40, nil},
		"shrinks":              {100, 50, resizeError(20)},
		"keeps one message":    {1, 9000, nil},
		"grows":                {5, 20, resizeError(50)},
		"grows to the maximum": {5, 1, resizeError(100)},
	} {
		p, m := prefetch{size: tt.queue, maxSize: 100}, sized{payload: make([]byte, tt.messageSize)}
		var got error
		for i := 0; i < growSample && got == nil; i++ {
			if i >= tt.queue {
				p.take(m)
			}
			got = p.add(m, budget)
		}
		if !errors.Is(got, tt.want) {
			t.Errorf("%s: got %v, want %v", name, got, tt.want)
		}
	}
}
