// SPDX-License-Identifier: Apache-2.0

package stored

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"strings"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/journaltype"
	"github.com/longshore-go/longshore/host/localretry"
)

// AppendLocal appends a value for the body column: the attempt count, the length of the
// history and its attempts, three fields, two fields for each header, and a checksum.
// Numbers are uvarints. Fields and the checksum are those of AppendCopy.
func AppendLocal(buf []byte, e *localretry.Entry) []byte {
	b := appendHistory(binary.AppendUvarint(buf, e.Attempts), e.History)
	b = appendNullable(appendNullable(appendField(b, e.Message.Name), e.State), e.Message.Payload)
	return appendChecksum(appendHeaders(b, e.Message.Headers), len(buf))
}

// DecodeLocal reverses AppendLocal. The result shares memory with b.
func DecodeLocal(b []byte) (localretry.Entry, error) {
	r := verified(b)
	e := localretry.Entry{Attempts: r.number(), History: r.history()}
	name := string(r.next())
	e.State, e.Message = r.next(), core.Message{Name: name, Payload: r.next(), Headers: r.headers()}
	if r.failed {
		return localretry.Entry{}, ErrDamagedLocal
	}
	return e, nil
}

func appendHistory(b []byte, history []dlq.Attempt) []byte {
	b = binary.AppendUvarint(b, uint64(len(history)))
	for _, a := range history {
		for _, n := range [...]uint64{a.Number, uint64(a.Time.Unix()), uint64(a.Time.Nanosecond())} {
			b = binary.AppendUvarint(b, n)
		}
		b = appendField(appendField(b, a.Error), a.Replay)
	}
	return b
}

func (r *fieldReader) history() (history []dlq.Attempt) {
	for n := r.number(); n > 0 && !r.failed; n-- {
		history = append(history, dlq.Attempt{
			Number: r.number(), Time: time.Unix(int64(r.number()), int64(r.number())).UTC(), Error: string(r.next()), Replay: string(r.next()),
		})
	}
	return history
}

// ShowLocal decodes the body of a local retry into e, so that it can be listed together with copies.
func ShowLocal(e *journaltype.Entry, endpoint, subscription string, body []byte) {
	saved, err := DecodeLocal(body)
	if err != nil {
		e.Err, e.Reason = err, err.Error()
	}
	e.Attempt, e.History, e.HostData = saved.Attempts, saved.History, saved.State
	e.Copy = journaltype.Copy{
		Message: saved.Message, Endpoint: endpoint, Subscription: subscription, To: core.Destination{Endpoint: endpoint, Name: saved.Message.Name},
	}
}

// LocalBody reverses ShowLocal, with the given host data.
func LocalBody(e *journaltype.Entry, hostData []byte) []byte {
	return AppendLocal(nil, &localretry.Entry{Attempts: e.Attempt, History: e.History, Message: e.Copy.Message, State: hostData})
}

// Spool returns the Awaits of the entries that have never started, and wait only for a worker. A host that does
// not know this group finds no endpoint of that name failing, and so runs its entries too.
func Spool() core.Destination { return core.Destination{Endpoint: "(handler)"} }

// SpoolName is the AwaitsName of [Spool].
const SpoolName = "the handler"

// AwaitsName returns an entry's Awaits as the tools show it: "topic@endpoint", "endpoint", SpoolName or "".
func AwaitsName(awaits core.Destination) string {
	switch {
	case awaits == Spool():
		return SpoolName
	case awaits.Name == "":
		return awaits.Endpoint
	}
	return awaits.String()
}

// Waits returns a summary of the local retries that wait for each destination, or nil.
func Waits(s localretry.Stats) []localretry.Wait {
	if s.Waits == nil {
		return nil
	}
	return *s.Waits
}

// EntrySize returns the number of bytes that an entry adds to a page.
func EntrySize(e *journaltype.Entry) int { return e.Copy.Message.Size() + len(e.HostData) }

// maxOrderKey is the longest ordering key, in bytes, that is stored unchanged. The journal
// indexes the keys, so they must be short.
const maxOrderKey = 256

// OrderKey returns an ordering key as the journal stores it. A long key is shortened and gets a
// hash of the whole.
func OrderKey(key string) string {
	if len(key) <= maxOrderKey {
		return key
	}
	return fmt.Sprintf("%s...%x", strings.ToValidUTF8(key[:maxOrderKey/2], ""), sha256.Sum256([]byte(key)))
}
