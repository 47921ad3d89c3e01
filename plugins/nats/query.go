// SPDX-License-Identifier: Apache-2.0

package nats

import (
	"context"
	"sync"
	"time"
)

// resendInterval is how long to wait before resending a read-only request that has no response yet.
const resendInterval = 2 * time.Second

// query makes a read-only API request, like the function call. A cluster drops requests during an
// election, so query resends the request until it gets a response. Earlier requests keep waiting, in case
// the server is only slow.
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
