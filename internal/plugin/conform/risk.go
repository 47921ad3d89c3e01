// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"cmp"
	"strings"
)

// risks maps a case ID to the risk for the plugin's users if that case has not passed. A case without an
// entry uses the entry for its area.
var risks = map[string]string{
	"describe":  "The service may not start, or may rely on capabilities that the plugin lacks.",
	"inspect":   "The service may rely on capabilities that the plugin lacks, and lose messages.",
	"settings":  "A wrong setting may be ignored, or a secret may be logged.",
	"setup":     "Checking a configuration may contact the broker, or startup may fail.",
	"process":   "The plugin may hang, exit early or leave processes behind.",
	"credit":    "A subscription may stall, or use unbounded memory.",
	"settle":    "An ack or a retry may not take effect, so messages may be lost or handled twice.",
	"honesty":   "The plugin may silently ignore an operation that it does not support.",
	"publish":   "Published messages may be lost, changed or delayed.",
	"copy":      "A republished retry may be lost, or exceed its attempt limit.",
	"request":   "A request may hang, or get another request's reply.",
	"seek":      "A seek may skip or repeat messages.",
	"queue":     "find and erase may miss waiting messages, and an operator's change may lose or reorder others.",
	"schema":    "Messages may be decoded with the wrong schema, or dead-lettered although theirs exists.",
	"unsettled": "Unacked messages may be lost or handled twice after a failure.",
	"stop":      "A shutdown may hang or lose messages.",
	"kill":      "A crash may lose messages, or leave the plugin running.",
	"leak":      "The plugin may run out of memory or file descriptors.",

	"settle/identity":          "The inbox may not recognize a redelivered message that has no message ID.",
	"publish/stalled":          "One blocked destination may stop publishes to all others.",
	"publish/missing":          "If a destination can be missing, its messages may be lost or dead-lettered instead of waiting for it.",
	"publish/find-destination": "Startup and doctor may not report a mistyped or deleted destination.",
	"publish/partial-batch":    "Messages that the broker refuses may be reported as sent, and lost.",
	"publish/broker-down":      "Messages published during a broker outage may be lost or dead-lettered.",
	"publish/denied":           "While a permission is missing, good messages may be dead-lettered instead of waiting.",
	"publish/full":             "While the broker is full, good messages may be lost or dead-lettered instead of waiting.",
	"publish/abort":            "After a network partition, an old outbox message may arrive behind newer ones of its key.",
	"setup/find-source":        "doctor may not report a mistyped or deleted source.",
	"setup/prune":              "After a subscription is edited, messages may be handled twice or pile up at the broker.",
	"stats/backlog":            "longshore move may be unable to tell that a subscription is drained, or may leave messages behind.",
	"stats/problem":            "A subscription that cannot read may look healthy, or stay down after the cause has ended.",
	"unsettled/outage":         "Messages that are sent while the plugin is disconnected may be lost.",
	"unsettled/void":           "A subscription may stall after the broker takes messages back.",
	"unsettled/disconnect":     "A subscription may stall or lose messages after a reconnect.",
	"unsettled/durable":        "A broker restart may lose unacked messages.",
	"unsettled/handover": "With KeepOrder, another replica may get a key while its handler still runs here, so the key can end on an old message. " +
		"Keep one replica active, or check a version number in the handler.",
	"unsettled/ownership": "With KeepOrder, a replica that was frozen or cut off may handle old messages after another has handled newer ones. " +
		"Run one replica, or use the inbox.",
	"order/disconnect":      "With KeepOrder, a key may end on an old message after a lost connection. Check a version number in the handler.",
	"order/second-consumer": "With KeepOrder, two replicas may handle one key at once. Run one replica.",
	"order/restart":         "With KeepOrder, a restart may delay a key or make it end on an old message. Check a version number in the handler.",
}

// risk returns what a user risks if c is not proved.
func (c *Case) risk() string {
	area, _, _ := strings.Cut(c.ID, "/")
	return cmp.Or(risks[c.ID], risks[area])
}
