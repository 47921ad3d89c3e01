// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"strconv"

	"github.com/longshore-go/longshore/host/internal/stored"
)

// idList returns a JSON array for json_each, so that one parameter binds any number of IDs.
func idList(ids []string) string { return numberList(stored.ParseIDs(ids)) }

func numberList(ids []int64) string {
	b := []byte{'['}
	for i, id := range ids {
		if i > 0 {
			b = append(b, ',')
		}
		b = strconv.AppendInt(b, id, 10)
	}
	return string(append(b, ']'))
}
