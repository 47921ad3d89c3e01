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
	// hugeLimit is a count or byte limit that no check reaches.
	hugeLimit = 1 << 30
	// moreThanAPage exceeds the 1,000 rows that the built-in journals read or change at a time.
	moreThanAPage = 1001
)

// timeAt returns a fixed time in the past plus the given seconds. It uses whole
// seconds, so that any database can store it.
func timeAt(seconds int) time.Time { return time.Unix(1_700_000_000+int64(seconds), 0) }

// message returns a message with a 5-byte payload. Checks identify messages by name,
// because IDs are opaque.
func message(name string) core.Message { return core.Message{Name: name, Payload: []byte("hello")} }

// names splits a list of message names.
func names(list string) []string { return strings.Fields(list) }

func sorted(all []string) []string { return slices.Sorted(slices.Values(all)) }

// edgeCaseStrings returns strings that a database may refuse, alter or treat as equal.
// The long ones are random, so they are too large for an index entry even when
// compressed.
func edgeCaseStrings() []string {
	long := make([]byte, 10_000)
	_, _ = rand.NewChaCha8([32]byte{}).Read(long) // it never fails
	return []string{"k", "K", "k ", "k\x00a", "k\x00b", "k\xfe", "k\xff", "é", "e", "7", "07", `'"; -- \x00 % _ $1 {,}`, string(long) + "a", string(long) + "b"}
}

// edgeCaseMessage returns a message that uses the given text as its name, payload and
// header. It also has repeated and empty headers.
func edgeCaseMessage(text string) core.Message {
	return core.Message{Name: text, Payload: []byte(text), Headers: core.Headers{
		{Name: text, Value: []byte(text)}, {Name: "x", Value: []byte{}}, {Name: text}, {},
	}}
}

// edgePayloads returns a nil, an empty and a large payload.
func edgePayloads() [][]byte { return [][]byte{nil, {}, bytes.Repeat([]byte{0, 1, 0xff}, 1<<20)} }

// unknownIDs returns strings that match no entry. A store that parses IDs loosely may
// mistake some of them for realID.
func unknownIDs(realID string) []string {
	return []string{"", "x", "\x00\xff", "987654321", "99999999999999999999", "0" + realID, "+" + realID, realID + ".0", realID + " OR 1=1"}
}
