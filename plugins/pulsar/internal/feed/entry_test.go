// SPDX-License-Identifier: Apache-2.0

package feed

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/plugins/pulsar/internal/wire"
)

// The warnings about a partition are one a minute; none of what they are about is left
// out of their numbers.
func TestUnreadAreCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log lines
		to := slog.New(slog.NewTextHandler(&log, nil))
		var u unread
		u.flush(to)
		for i := range 5 {
			u.add(to, fmt.Sprintf("1:%d:-1", i), errors.New("broken"))
		}
		time.Sleep(unreadEvery)
		u.flush(to)
		u.flush(to)
		got := strings.Split(strings.TrimSpace(log.String()), "\n")
		if len(got) != 2 || !strings.Contains(got[0], "position=1:0:-1 messages=1 ") || !strings.Contains(got[1], "position=1:4:-1 messages=4 ") {
			t.Errorf("got %q", got)
		}
	})
}

// The broker takes a permit for each message of an entry that is not acked.
func TestPermitsOf(t *testing.T) {
	bad := func(k wire.EntryKind) error { return &wire.EntryError{Kind: k} }
	for _, tt := range []struct {
		d    wire.Delivery
		err  error
		want int
	}{
		{wire.Delivery{}, nil, 1},
		{wire.Delivery{Count: 7}, nil, 7},
		{wire.Delivery{Count: 700}, nil, 700},
		{wire.Delivery{Count: 700}, bad(wire.EntryEncrypted), 700},
		{wire.Delivery{Count: 70, Left: []uint64{0b101, 0b1}}, nil, 3},
		{wire.Delivery{Count: 7, Left: []uint64{0}}, nil, 0},
		{wire.Delivery{Count: 7}, bad(wire.EntryChecksum), 7},
		{wire.Delivery{Count: 700}, bad(wire.EntryChecksum), 100}, // what it says may be what is broken
	} {
		if got := permitsOf(&tt.d, tt.err, 100); got != tt.want {
			t.Errorf("%+v: got %d, want %d", &tt.d, got, tt.want)
		}
	}
}
