// SPDX-License-Identifier: Apache-2.0

package stored

import (
	"net/url"
	"testing"
)

func FuzzQueuedIDKeepsAnyNamesAndNeedsNoEscaping(f *testing.F) {
	f.Add("a:b", "../%2F ~+", "", "queue:a:b:c:~\xff")
	f.Fuzz(func(t *testing.T, endpoint, topic, group, brokerID string) {
		ParseQueuedID(brokerID)
		name := QueueName{endpoint, topic, group}
		id := QueuedID(name, brokerID)
		if gotName, gotID := ParseQueuedID(id); gotName != name || gotID != brokerID || url.PathEscape(id) != id {
			t.Errorf("%s: got %+v and %q", id, gotName, gotID)
		}
	})
}
