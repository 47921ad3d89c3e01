// SPDX-License-Identifier: Apache-2.0

package retries_test

import (
	"testing"
	"time"

	"github.com/longshore-go/longshore/host"
)

func TestBatchResultsSettleEachMessage(t *testing.T) {
	returnOnce := func(errs ...error) func([]*host.Message[int]) []error {
		return func([]*host.Message[int]) []error {
			results := errs
			errs = nil // later calls ack everything
			return results
		}
	}
	for name, r := range map[string]scenario{
		"each result settles its message": {
			row: "S-GEN-53", handle: batches(3, returnOnce(nil, host.Retry(nil), host.Drop(nil))), rules: []host.Rule{host.MaxAttempts(2)},
			payloads: []string{"1", "2", "3"}, ran: []string{"1+2+3", "2"},
		},
		"a missing result is a retry": {
			row: "S-GEN-54", handle: batches(3, returnOnce(nil, host.Drop(nil))),
			payloads: []string{"1", "2", "3"}, ran: []string{"1+2+3", "3"},
		},
		"extra results are ignored": {
			row: "S-GEN-55", handle: batches(2, returnOnce(nil, nil, host.Drop(nil))),
			payloads: []string{"1", "2"}, ran: []string{"1+2"},
		},
		"an undecodable message is left out": {
			row: "S-GEN-56", handle: batches(3, returnOnce(nil, nil)),
			payloads: []string{"1", "2x", "3"}, ran: []string{"1+3"},
		},
		"no call if all are undecodable": {
			row: "S-GEN-57", handle: batches(2, returnOnce()),
			payloads: []string{"1x", "2x"},
		},
		"a panic fails every message": {
			row: "S-GEN-58", handle: batches(2, func(ms []*host.Message[int]) []error {
				if ms[0].Attempt() == 1 {
					panic("ouch")
				}
				return nil
			}), rules: []host.Rule{host.MaxAttempts(3)},
			payloads: []string{"1", "2"}, ran: []string{"1+2", "1+2"}, anyOrder: true,
		},
		"each message has its own delayed retry": {
			row: "S-GEN-59", handle: batches(2, returnOnce(host.RetryAfter(20*time.Second, nil), host.RetryAfter(20*time.Second, nil))),
			payloads: []string{"1", "2"}, ran: []string{"1+2", "1+2"}, anyOrder: true, delay: 20 * time.Second,
		},
	} {
		t.Run(name, r.run)
	}
}
