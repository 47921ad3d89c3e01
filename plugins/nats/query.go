// SPDX-License-Identifier: Apache-2.0

package nats

import (
	"context"
	"sync"
	"time"
)

// resendInterval is the time between copies of a query that has no answer yet.
const resendInterval = 2 * time.Second

// query is like call, for a request that changes nothing. A cluster drops requests during an
// election, so query sends copies until one is answered. Earlier copies keep waiting, in case the
// server is only slow.
func query[T any](ctx context.Context, s *session, tokens string, f func(context.Context) (T, error)) (T, error) {
	type answer struct {
		result T
		err    error
	}
	var requests sync.WaitGroup
	defer requests.Wait()
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	resend := time.NewTicker(resendInterval)
	defer resend.Stop()

	first := make(chan answer, 1)
	for {
		requests.Go(func() {
			result, err := call(ctx, s, tokens, f)
			select {
			case first <- answer{result, err}:
			default:
			}
		})
		select {
		case a := <-first:
			return a.result, a.err
		case <-resend.C:
		}
	}
}
