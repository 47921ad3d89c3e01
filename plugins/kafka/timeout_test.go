// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestARoundTimesOutOnlyWhenItsTopicGetsNoConfirmations(t *testing.T) {
	const interval = publishTimeout * 2 / 3
	for _, tt := range []struct {
		name      string
		confirmed []string // the topics for which the broker confirms a batch, one per interval
		want      time.Duration
	}{
		{"dead link", nil, publishTimeout},
		{"slow link", []string{"orders", "orders", "orders"}, 3*interval + publishTimeout},
		{"only another topic works", []string{"invoices"}, publishTimeout},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var timeouts roundTimeouts
				began := time.Now()
				ctx, stop := timeouts.start(t.Context(), "orders")
				defer stop()
				for _, topic := range tt.confirmed {
					time.Sleep(interval)
					timeouts.OnProduceBatchWritten(kgo.BrokerMetadata{}, topic, 0, kgo.ProduceBatchMetrics{})
				}
				<-ctx.Done()
				if got, cause := time.Since(began), context.Cause(ctx); got != tt.want || !errors.Is(cause, context.DeadlineExceeded) {
					t.Errorf("got %v after %v, want a timeout after %v", cause, got, tt.want)
				}
			})
		})
	}
}
