// SPDX-License-Identifier: Apache-2.0

package kafka

import "github.com/twmb/franz-go/pkg/kgo"

// balancers returns the assignors that a member offers to its group.
//
// A cooperative member keeps its partitions during a join. If it also offered the range assignor, a new
// member could switch the group to range, and get partitions whose handlers are still running. A member
// is therefore either cooperative or eager for its whole life, as in the Java client.
//
// An eager member prefers cooperative-sticky too. The group then switches to it when the last
// member without it has left, and accepts cooperative members from then on.
func balancers(eager bool) []kgo.GroupBalancer {
	if !eager {
		return []kgo.GroupBalancer{kgo.CooperativeStickyBalancer()}
	}
	return []kgo.GroupBalancer{eagerly{kgo.CooperativeStickyBalancer()}, kgo.RangeBalancer(), kgo.RoundRobinBalancer(), kgo.StickyBalancer()}
}

// eagerly wraps an assignor so that the client gives up all its partitions before each join.
type eagerly struct{ kgo.GroupBalancer }

func (eagerly) IsCooperative() bool { return false }
