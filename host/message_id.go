// SPDX-License-Identifier: Apache-2.0

package host

// ID returns the ID under which the message appears in logs, spans and stored dead letters.
// It is the same for every attempt, and for identical messages; see core.Message.ID. The exception
// is an edited dead letter: logs keep its first ID, whereas ID describes the new content.
func (m *Message[T]) ID() string {
	if m.e.subscription == nil {
		return ""
	}
	return m.e.message.ID()
}
