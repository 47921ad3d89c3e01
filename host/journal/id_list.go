// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"encoding/hex"
	"strconv"
	"strings"

	"github.com/longshore-go/longshore/internal/journal/stored"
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

// hexList is like idList, for strings that may hold any bytes. It hex-encodes them, so the query must call unhex.
func hexList(all []string) string {
	quoted := make([]string, len(all))
	for i, s := range all {
		quoted[i] = `"` + hex.EncodeToString([]byte(s)) + `"`
	}
	return "[" + strings.Join(quoted, ",") + "]"
}
