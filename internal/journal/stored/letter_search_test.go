// SPDX-License-Identifier: Apache-2.0

package stored

import (
	"fmt"
	"slices"
	"testing"

	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/journaltype"
)

// evenLetters returns a search that matches the even IDs up to 10,000. The dead letters with IDs from
// 5,000 to 5,099 are 3 MiB each.
func evenLetters(t *testing.T, descending bool) *LetterSearch {
	s := &LetterSearch{Low: 1, High: 10_000, Descending: descending}
	size := func(low, high int64) int64 { return max(min(high, 5099)-max(low, 5000)+1, 0) * (3 << 20) }
	s.Span = func(n int) (low, high, total int64, _ error) {
		low, high = s.Low, min(s.High, s.Low+int64(n)-1)
		if descending {
			low, high = max(s.Low, s.High-int64(n)+1), s.High
		}
		return low, high, size(low, high), nil
	}
	s.Match = func(low, high int64, visit func(*Hit)) error {
		if high-low >= stepLetters || size(low, high) > stepBytes {
			t.Errorf("one step covers letters %d to %d", low, high)
		}
		for i := range high - low + 1 {
			h := Hit{ID: low + i}
			if descending {
				h.ID = high - i
			}
			if h.ID%2 == 0 {
				visit(&h)
			}
		}
		return nil
	}
	return s
}

func TestSearchFindsEachMatchOnceInBoundedSteps(t *testing.T) {
	for _, descending := range []bool{false, true} {
		var got, want []int64
		for id := range int64(5000) {
			want = append(want, 2*id+2)
		}
		for s := evenLetters(t, descending); len(got) <= len(want); {
			ids, _ := s.Next(1777)
			got = append(got, ids...)
			if len(ids) == 0 {
				break
			}
		}
		if descending {
			slices.Reverse(got)
		}
		if !slices.Equal(got, want) {
			t.Errorf("descending %t: got %d IDs, want %d in order", descending, len(got), len(want))
		}
	}
}

func TestPageIsFilledAfterDeletionsAndShortReads(t *testing.T) {
	page, err := ReadPage(evenLetters(t, false), 3, func(ids []int64, _ int) (left []journaltype.DeadLetter, _ error) {
		for _, id := range ids {
			if id%3 != 1 && len(left) == 0 {
				left = append(left, journaltype.DeadLetter{Letter: dlq.Letter{ID: FormatID(id)}})
			}
		}
		return left, nil
	})
	var got []int64
	for _, l := range page {
		got = append(got, ParseID(l.ID))
	}
	if err != nil || !slices.Equal(got, []int64{2, 6, 8}) {
		t.Errorf("got %v and error %v, want 2, 6 and 8", got, err)
	}
}

func FuzzDamagedOriginalLeavesTheLetterUsable(f *testing.F) {
	l := dlq.Letter{Message: sample, Details: dlq.Details{Original: &sample}}
	f.Add(LetterOriginal(&l))
	f.Add(LetterOriginal(&l)[:9])
	f.Fuzz(func(t *testing.T, original []byte) {
		if err := DecodeLetter(new(dlq.Letter), []byte("{}"), LetterMessage(&l), original); err != nil {
			t.Error(err)
		}
	})
}

func FuzzPatternHidesAnyQuotedString(f *testing.F) {
	f.Add("it's \"a\" `b`\n\\")
	f.Fuzz(func(t *testing.T, name string) {
		if got, want := Pattern(fmt.Sprintf("can't find %q here", name)), `can't find "*" here`; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	})
}
