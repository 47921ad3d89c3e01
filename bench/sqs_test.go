// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package bench

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync/atomic"
	"testing"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/moto"
)

// BenchmarkSQS counts the requests that a service makes to consume a backlog, from startup to
// shutdown. AWS bills by request, and the speed of the moto emulator would be meaningless.
func BenchmarkSQS(b *testing.B) {
	endpoint := daemon.Start(b, moto.Setup).URL
	measure := func(name, suffix string, work time.Duration, rules ...host.Rule) {
		compareOnce(b, name, 1000, variant{"default", func(s *sample) {
			queue := rand.Text() + suffix
			s.fillSQS(endpoint, queue)
			proxy, requests := s.countRequests(endpoint)
			consumer := s.service(s.plugin("sqs"), moto.Settings(proxy))
			ctx, stop := context.WithCancel(s.ctx)
			defer stop()
			var handled atomic.Int64
			host.Handle(consumer.endpoint.Subscription(queue), func(context.Context, *host.Message[[]byte]) error {
				time.Sleep(work)
				if handled.Add(1) == int64(s.n) {
					stop()
				}
				return nil
			}, rules...)
			s.check(consumer.host.Run(ctx))
			s.check(s.ctx.Err())
			s.ReportMetric(float64(requests.Load())/float64(s.n), "requests/msg")
		}})
	}
	measure("1-worker-20ms", "", 20*time.Millisecond)
	measure("16-workers-500ms", "", 500*time.Millisecond, host.Workers(16))
	measure("64-workers-2ms", "", 2*time.Millisecond, host.Workers(64))
	measure("fifo-16-workers-20ms", ".fifo", 20*time.Millisecond, host.Workers(16), host.ByKey(), host.KeepOrder())
}

// fillSQS creates a queue with s.n messages of 100 keys.
func (s *sample) fillSQS(endpoint, queue string) {
	_, err := moto.CreateQueue(s.ctx, endpoint, queue, nil)
	s.check(err)
	producer := s.service(s.plugin("sqs"), moto.Settings(endpoint))
	publisher := host.To[[]byte](producer.host, producer.endpoint.To(queue))
	producer.start()
	s.check(publishAll(s.ctx, s.n, func(i int) (*host.Pending, error) {
		return publisher.PublishAsync(s.ctx, payload, host.WithKey(fmt.Sprint(i%100)))
	}, func([]byte) {}))
}

// countRequests returns the URL of an HTTP proxy, and its number of requests.
func (s *sample) countRequests(endpoint string) (string, *atomic.Int64) {
	target, err := url.Parse(endpoint)
	s.check(err)
	var requests atomic.Int64
	proxy := httptest.NewServer(&httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			requests.Add(1)
			r.SetURL(target)
		},
		// The default handler would log the long polls that are cancelled at shutdown.
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) },
	})
	s.Cleanup(proxy.Close)
	return proxy.URL, &requests
}
