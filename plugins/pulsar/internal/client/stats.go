// SPDX-License-Identifier: Apache-2.0

package client

import (
	"context"
	"errors"
	"net/url"
	"time"

	"github.com/longshore-go/longshore/plugins/pulsar/internal/topic"
)

// Subscription holds a broker's figures for a subscription on one partition.
type Subscription struct {
	// Backlog counts unacked entries that are not delayed. A batch is one entry.
	Backlog int `json:"msgBacklogNoDelayed"`
	// Total counts all unacked entries, including delayed ones.
	Total int `json:"msgBacklog"`
	// Unacked counts delivered but unacked messages. The broker reports it only for shared subscriptions.
	Unacked   int  `json:"unackedMessages"`
	Blocked   bool `json:"blockedSubscriptionOnUnackedMsgs"`
	Consumers []struct {
		Name    string `json:"consumerName"`
		Blocked bool   `json:"blockedConsumerOnUnackedMsgs"`
	} `json:"consumers"`
	// Active is the name of a failover subscription's active consumer.
	Active string `json:"activeConsumerName"`
}

// IsActive reports whether the active consumer has this name, and no other consumer shares the name.
func (s *Subscription) IsActive(name string) bool {
	named := 0
	for _, c := range s.Consumers {
		if c.Name == name {
			named++
		}
	}
	return s.Active == name && named == 1
}

// Subscriptions returns the subscriptions of a partition, or of a topic without partitions, by name.
func (a *Admin) Subscriptions(ctx context.Context, n topic.Name) (map[string]Subscription, error) {
	var stats struct {
		Subscriptions map[string]Subscription `json:"subscriptions"`
	}
	err := a.Get(ctx, topicPath(n)+"/stats?getPreciseBacklog=true&subscriptionBacklogSize=false&excludePublishers=true", &stats)
	return stats.Subscriptions, err
}

// ClosedLedgers returns when the broker closed each of a partition's ledgers, by ID.
func (a *Admin) ClosedLedgers(ctx context.Context, n topic.Name) (map[int64]time.Time, error) {
	var info struct {
		Ledgers []struct {
			ID     int64 `json:"ledgerId"`
			Closed int64 `json:"timestamp"` // Unix milliseconds
		} `json:"ledgers"`
	}
	if err := a.Get(ctx, topicPath(n)+"/internal-info", &info); err != nil {
		return nil, err
	}
	unknown := errors.New("the broker does not report when it closed its ledgers")
	if len(info.Ledgers) == 0 {
		return nil, unknown
	}
	closed := map[int64]time.Time{}
	for _, l := range info.Ledgers[:len(info.Ledgers)-1] { // the last ledger is still open
		if l.Closed <= 0 {
			return nil, unknown
		}
		closed[l.ID] = time.UnixMilli(l.Closed)
	}
	return closed, nil
}

// Retains reports whether a retention policy keeps a topic's messages without a subscription.
func (a *Admin) Retains(ctx context.Context, n topic.Name) (bool, error) {
	var policy struct {
		Minutes int64 `json:"retentionTimeInMinutes"`
		Size    int64 `json:"retentionSizeInMB"`
	}
	err := a.Get(ctx, topicPath(n.Base())+"/retention?applied=true", &policy)
	return policy.Minutes != 0 && policy.Size != 0, err
}

func topicPath(n topic.Name) string {
	return "persistent/" + n.NamespacePath() + "/" + url.PathEscape(n.LocalName())
}
