// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

func TestConfirmedOwnershipEndsBeforeARebalanceCanEvictTheMember(t *testing.T) {
	for _, c := range []struct {
		name          string
		heartbeat     error
		session, want time.Duration
	}{
		{"stable group", nil, 15 * time.Second, 15 * time.Second},
		{"stable group, long session", nil, 5 * time.Minute, 50 * time.Second},
		{"rebalance", kerr.RebalanceInProgress, 15 * time.Second, 10 * time.Second},
		{"rebalance, short session", kerr.RebalanceInProgress, 6 * time.Second, 6 * time.Second},
		{"evicted", kerr.UnknownMemberID, 15 * time.Second, 0},
	} {
		if got, err := ownershipAfter(c.heartbeat, c.session); got != c.want || (err != nil) != (c.want == 0) {
			t.Errorf("%s: got %v, %v, want %v", c.name, got, err, c.want)
		}
	}
}
