// SPDX-License-Identifier: Apache-2.0

package journaltest

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/longshore-go/longshore/core"
)

const (
	year = 365 * 24 * time.Hour
	// plenty is a limit that no check reaches.
	plenty = 1 << 30
	// many exceeds the 1,000 rows that the built-in journals read or change at a time.
	many = 1001
)

// at returns a time in the past, in whole seconds so that any database can store it.
func at(seconds int) time.Time { return time.Unix(1_700_000_000+int64(seconds), 0) }

// message returns a message of five bytes. Checks know it by its name, because IDs are opaque.
func message(name string) core.Message { return core.Message{Name: name, Payload: []byte("hello")} }

// names splits a list of message names.
func names(list string) []string { return strings.Fields(list) }

func sorted(all []string) []string { return slices.Sorted(slices.Values(all)) }

// awkwardStrings returns strings that a database may refuse, change or take for equal. The long
// ones do not compress, so they fit in no index entry.
func awkwardStrings() []string {
	long := make([]byte, 10_000)
	_, _ = rand.NewChaCha8([32]byte{}).Read(long) // it never fails
	return []string{"k", "K", "k ", "k\x00a", "k\x00b", "k\xfe", "k\xff", "é", "e", "7", "07", `'"; -- \x00 % _ $1 {,}`, string(long) + "a", string(long) + "b"}
}

// awkwardMessage returns a message with text in every part, and with repeated and empty headers.
func awkwardMessage(text string) core.Message {
	return core.Message{Name: text, Payload: []byte(text), Headers: core.Headers{
		{Name: text, Value: []byte(text)}, {Name: "x", Value: []byte{}}, {Name: text}, {},
	}}
}

// edgePayloads returns a nil, an empty and a large payload.
func edgePayloads() [][]byte { return [][]byte{nil, {}, bytes.Repeat([]byte{0, 1, 0xff}, 1<<20)} }

// unknownIDs returns strings that are no ID, although a careless store may read some as id.
func unknownIDs(id string) []string {
	return []string{"", "x", "\x00\xff", "987654321", "99999999999999999999", "0" + id, "+" + id, id + ".0", id + " OR 1=1"}
}
