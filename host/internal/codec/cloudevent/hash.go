// SPDX-License-Identifier: Apache-2.0

package cloudevent

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
)

// DataHash returns a hash of the event's data that is the same in binary and structured mode.
// Putting JSON data into a structured event may change its white space and escape its HTML
// characters, and null then means no data. Inbox marks contain the hash, so it must not change.
func (e *Event) DataHash(data []byte) [sha256.Size]byte {
	var compact, escaped bytes.Buffer
	if !e.hasJSONData() || json.Compact(&compact, data) != nil {
		return sha256.Sum256(data)
	}
	if compact.String() != "null" {
		json.HTMLEscape(&escaped, compact.Bytes())
	}
	return sha256.Sum256(escaped.Bytes())
}
