// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"context"
	"net"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestFetchesAreLargeOnlyWhileTheConsumerWaitsForThem(t *testing.T) {
	b := newBudget()
	offline := func(context.Context, string, string) (net.Conn, error) { return nil, net.ErrClosed }
	client, err := kgo.NewClient(kgo.Dialer(offline))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	for _, step := range []struct {
		starved bool
		want    int64
	}{{false, minFetchTarget}, {true, maxFetchTarget}, {false, minFetchTarget}} {
		for range 100 {
			size := int(b.fetchBytes)
			b.OnFetchBatchRead(kgo.BrokerMetadata{}, "", 0, kgo.FetchBatchMetrics{NumRecords: 1, CompressedBytes: size, UncompressedBytes: size})
			b.adapt(step.starved)
			b.polled(client)
		}
		if b.fetchBytes < step.want/2 || b.fetchBytes > step.want {
			t.Errorf("starved %v: got fetches of %d bytes, want %d to %d", step.starved, b.fetchBytes, step.want/2, step.want)
		}
	}
}
