// SPDX-License-Identifier: Apache-2.0

//go:build integration

package inprocess

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	neturl "net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/telemetry"
	"github.com/longshore-go/longshore/host/telemetry/prom"
	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/natsbroker"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/nats"
)

// monitored describes a service that Prometheus scrapes. Each service reads its own NATS stream.
type monitored struct {
	job           string
	messages      int
	result        error // returned by each handler call
	rules         []host.Rule
	maxAckPending int
	lost          int  // the number of lost messages that the transport reports at startup
	replaced      bool // an earlier process has already nacked the messages
	// settled is the health that the service must reach before Prometheus first scrapes it.
	settled figures
	alert   string
}

// figures is the part of a service's health that shows the state of its messages.
type figures struct {
	Acked, Lost                             uint64
	Backlog, Unacked, LocalRetries, Snoozed int
}

// This test is not parallel, because scrapes would time out under the other tests' load.
func TestPrometheusFiresTheShippedAlertsOnlyForServicesInTrouble(t *testing.T) {
	down := errors.New("the provider is down")
	backoff := host.RetryAfter(30*time.Minute, down)
	growing := host.Backoff(host.Delays(time.Millisecond, 10*time.Millisecond, 30*time.Minute).Jitter(0))
	services := []monitored{
		{job: "healthy", messages: 40, settled: figures{Acked: 40}},
		{job: "backoff", messages: 1, result: backoff, settled: figures{Backlog: 1, Unacked: 1}},
		{job: "replaced", messages: 1, result: backoff, replaced: true, settled: figures{Backlog: 1, Unacked: 1}},
		{job: "snoozed", messages: 12, result: host.Snooze(30*time.Minute, down), settled: figures{Backlog: 12, Unacked: 12, Snoozed: 12}},
		{job: "limited", messages: 9, rules: []host.Rule{host.RateLimit(1/time.Hour.Seconds(), 1)}, maxAckPending: 1, settled: figures{Acked: 1, Backlog: 8, Unacked: 1}},
		{job: "stuck", messages: 3, result: backoff, maxAckPending: 1, settled: figures{Backlog: 3, Unacked: 1}, alert: "LongshoreBacklogStalled"},
		{job: "lossy", lost: 5000, settled: figures{Lost: 5000}, alert: "LongshoreMessagesLost"},
		{job: "dropping", messages: 1, result: host.Drop(nil), alert: "LongshoreMessagesDiscarded"},
		{job: "failing", messages: 40, result: down, rules: []host.Rule{growing}, settled: figures{Backlog: 40, Unacked: 40}, alert: "LongshoreHandlersFailing"},
		{job: "journal", messages: 40, result: down, rules: []host.Rule{growing, host.LocalRetries()}, settled: figures{LocalRetries: 40}, alert: "LongshoreHandlersFailing"},
	}
	url := daemon.Start(t, natsbroker.Config{}.Setup).URL
	hosts, targets := map[string]*host.Host{}, ""
	var want []string
	for _, s := range services {
		s.fillStream(t, url)
		if s.replaced {
			h, stop := s.serve(t, url, telemetry.NewMetrics())
			waittest.Until(t, "the message is nacked", func() bool { return h.Health().Endpoints[0].Subscriptions[0].Counters.Retried == 1 })
			succeed(t, stop())
		}
		metrics := telemetry.NewMetrics()
		hosts[s.job], _ = s.serve(t, url, metrics)
		handler, err := prom.Handler(metrics)
		succeed(t, err)
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			r.Header.Del("Accept-Encoding") // gzip is very slow under the race detector
			handler.ServeHTTP(w, r)
		}))
		t.Cleanup(server.Close)
		targets += fmt.Sprintf("- {job_name: %s, static_configs: [{targets: [%q]}]}\n", s.job, server.Listener.Addr())
		if s.alert != "" {
			want = append(want, s.job+" "+s.alert)
		}
	}
	for _, s := range services {
		var got figures
		if !waittest.Within(waittest.Timeout, func() bool {
			got = figuresOf(hosts[s.job].Health())
			return got == s.settled
		}) {
			t.Fatalf("%s: got %+v, want %+v", s.job, got, s.settled)
		}
	}

	prometheus := daemon.Start(t, prometheusSetup(targets))
	waittest.Until(t, "the rules have seen each service for longer than their delay", func() bool {
		return len(query(t, prometheus, `count_over_time(subscription:longshore_settlements:increase5m{result="acked"}[1h]) > 4`)) == len(services)
	})
	var got []string
	waittest.Within(waittest.Timeout, func() bool {
		got = query(t, prometheus, `group by (alertname, job) (last_over_time(ALERTS{alertstate="firing"}[1h]))`)
		return len(got) >= len(want)
	})
	slices.Sort(want)
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("alerts that have fired (-want +got):\n%s", diff)
	}
}

func (s *monitored) fillStream(t *testing.T, url string) {
	conn, err := natsgo.Connect(url, natsgo.Timeout(waittest.Timeout))
	succeed(t, err)
	defer conn.Close()
	js, err := jetstream.New(conn, jetstream.WithDefaultTimeout(waittest.Timeout))
	succeed(t, err)
	_, err = js.CreateStream(t.Context(), jetstream.StreamConfig{
		Name: s.job, Storage: jetstream.MemoryStorage, ConsumerLimits: jetstream.StreamConsumerLimits{MaxAckPending: s.maxAckPending},
	})
	succeed(t, err)
	for n := range s.messages {
		_, err := js.Publish(t.Context(), s.job, []byte(strconv.Itoa(n)))
		succeed(t, err)
	}
}

func (s *monitored) serve(t *testing.T, url string, metrics *telemetry.Metrics) (h *host.Host, stop func() error) {
	h = host.New(servicetest.WithJournal(t), host.WithMeter(metrics), host.WithLogger(slog.New(slog.DiscardHandler)))
	bus := h.Endpoint("bus", host.Plugin{InProcess: lossyTransport{nats.New(), s.lost}}, values{"url": url})
	host.Handle(bus.Subscription(s.job, host.Options(values{"group": "g"})),
		func(context.Context, *host.Message[[]byte]) error { return s.result }, s.rules...)
	stop, err := hosttest.Serve(h)
	succeed(t, err)
	t.Cleanup(func() { _ = stop() })
	return h, stop
}

// lossyTransport reports a loss at startup, as Kafka does if retention has deleted unread records.
type lossyTransport struct {
	pluginapi.Transport
	lost int
}

func (l lossyTransport) Configure(s pluginapi.Settings) (pluginapi.Endpoint, error) {
	s.Lost.Add(l.lost)
	return l.Transport.Configure(s)
}

func figuresOf(h host.Health) figures {
	e := &h.Endpoints[0]
	s := &e.Subscriptions[0]
	f := figures{Acked: s.Counters.Acked, Lost: e.Lost, Backlog: -1, Unacked: s.BacklogUnacked, LocalRetries: s.LocalRetries, Snoozed: s.Snoozed}
	if s.Backlog != nil {
		f.Backlog = *s.Backlog
	}
	return f
}

// prometheusSetup runs Prometheus with the shipped rules. It changes only their delays, to two seconds.
func prometheusSetup(scrapeConfigs string) daemon.Setup {
	return func(s *daemon.Server) error {
		rules, err := os.ReadFile("../../deploy/alerts.yml")
		if err != nil {
			return err
		}
		rules = regexp.MustCompile(`(?m) for: \w+$`).ReplaceAll(rules, []byte(" for: 2s"))
		port, err := s.Port()
		if err != nil {
			return err
		}
		address, file := fmt.Sprintf("127.0.0.1:%d", port), filepath.Join(s.Dir, "prometheus.yml")
		s.URL, s.Ready = "http://"+address, s.HasLogged("Server is ready")
		s.Command = func() *exec.Cmd {
			return exec.Command("prometheus", "--config.file", file, "--storage.tsdb.path", filepath.Join(s.Dir, "data"), "--web.listen-address", address)
		}
		config := "global: {scrape_interval: 4s, scrape_timeout: 4s, evaluation_interval: 1s}\nrule_files: [alerts.yml]\nscrape_configs:\n" + scrapeConfigs
		return errors.Join(os.WriteFile(file, []byte(config), 0o600), os.WriteFile(filepath.Join(s.Dir, "alerts.yml"), rules, 0o600))
	}
}

// query returns the job and the alert name of each series in an expression's result.
func query(t *testing.T, prometheus *daemon.Server, expr string) (all []string) {
	t.Helper()
	response, err := http.PostForm(prometheus.URL+"/api/v1/query", neturl.Values{"query": {expr}})
	succeed(t, err)
	defer response.Body.Close()
	var answer struct {
		Error string
		Data  struct {
			Result []struct {
				Metric struct{ Job, Alertname string }
			}
		}
	}
	succeed(t, json.NewDecoder(response.Body).Decode(&answer))
	if answer.Error != "" {
		t.Fatalf("%s: %s", expr, answer.Error)
	}
	for _, r := range answer.Data.Result {
		all = append(all, r.Metric.Job+" "+r.Metric.Alertname)
	}
	slices.Sort(all)
	return all
}
