// SPDX-License-Identifier: Apache-2.0

package stored

import (
	"bytes"
	"errors"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/journaltype"
	"github.com/longshore-go/longshore/host/localretry"
)

var sample = core.Message{Name: "orders", Payload: []byte("\x00\xff"), Headers: core.Headers{{Name: "a", Value: []byte{}}, {Name: "b"}}}

// fuzz checks that any input with a valid checksum is either reported as damaged or survives a round trip.
func fuzz[T any](f *testing.F, seed T, encode func([]byte, *T) []byte, decode func([]byte) (T, error), damaged error) {
	whole := encode(nil, &seed)
	for n := range whole {
		f.Add(whole[:n])
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		want, err := decode(appendChecksum(bytes.Clone(b), 0))
		if errors.Is(err, damaged) {
			return
		}
		got, again := decode(encode(nil, &want))
		if diff := cmp.Diff(want, got); err != nil || again != nil || diff != "" {
			t.Errorf("errors %v and %v (-want +got):\n%s", err, again, diff)
		}
	})
}

func FuzzDecodeCopy(f *testing.F) {
	fuzz(f, journaltype.Copy{To: core.Destination{Name: "to"}, Message: sample, Carry: []byte("c"), DedupID: "d"}, AppendCopy, DecodeCopy, ErrDamaged)
}

func FuzzDecodeLocal(f *testing.F) {
	history := []dlq.Attempt{{Number: 1, Time: time.Unix(1, 2), Error: "no"}}
	fuzz(f, localretry.Entry{Message: sample, Attempts: 1, History: history, State: []byte("s")}, AppendLocal, DecodeLocal, ErrDamagedLocal)
}
