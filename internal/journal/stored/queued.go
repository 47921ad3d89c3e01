// SPDX-License-Identifier: Apache-2.0

package stored

import (
	"net/url"
	"strings"

	"github.com/longshore-go/longshore/host/journaltype"
)

// StateReady is the state of a queued message that waits only for a consumer.
const StateReady journaltype.State = "ready"

// QueueName identifies the messages of one consumer group at a broker.
type QueueName struct {
	Endpoint string `json:"endpoint"`
	Topic    string `json:"topic"`
	Group    string `json:"group"`
}

// String returns a phrase such as "orders@broker, group shipping".
func (q QueueName) String() string {
	if q.Group == "" {
		return q.Topic + "@" + q.Endpoint + ", no group"
	}
	return q.Topic + "@" + q.Endpoint + ", group " + q.Group
}

// tildeEscapes turns percent-encoding into a form that no proxy or shell changes.
var tildeEscapes = strings.NewReplacer("~", "~7E", "+", "~20", "%", "~")

// QueuedID returns the ID of a queued message, such as queue:broker:orders:shipping:17. brokerID is
// the transport's ID for it.
func QueuedID(q QueueName, brokerID string) string {
	parts := []string{q.Endpoint, q.Topic, q.Group, brokerID}
	for i, part := range parts {
		parts[i] = tildeEscapes.Replace(url.QueryEscape(part))
	}
	return queuedPrefix + strings.Join(parts, ":")
}

// ParseQueuedID reverses QueuedID. For any other string, brokerID is empty.
func ParseQueuedID(id string) (q QueueName, brokerID string) {
	rest, ok := strings.CutPrefix(id, queuedPrefix)
	parts := strings.Split(rest, ":")
	if !ok || len(parts) != 4 {
		return QueueName{}, ""
	}
	for i, part := range parts {
		plain, err := url.PathUnescape(strings.ReplaceAll(part, "~", "%"))
		if err != nil {
			return QueueName{}, ""
		}
		parts[i] = plain
	}
	return QueueName{parts[0], parts[1], parts[2]}, parts[3]
}
