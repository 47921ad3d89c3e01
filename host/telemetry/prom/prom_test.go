// SPDX-License-Identifier: Apache-2.0

package prom_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
	"github.com/longshore-go/longshore/host/internal/testkit/windowtest"
	"github.com/longshore-go/longshore/host/telemetry"
	"github.com/longshore-go/longshore/host/telemetry/prom"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
)

func scrape(t *testing.T, m *telemetry.Metrics) string {
	t.Helper()
	handler, err := prom.Handler(m)
	if err != nil {
		t.Fatal(err)
	}
	w := httptest.NewRecorder()
	handler.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	if w.Code != http.StatusOK {
		t.Fatalf("status %d: %s", w.Code, w.Body)
	}
	return w.Body.String()
}

func withJournal() host.Option { return host.WithJournal(memjournal.New().Open("replica", nil)) }

// busyService runs a service that acks, retries and dead-letters messages, and returns its metrics.
func busyService(t *testing.T) (page string) {
	synctest.Test(t, func(t *testing.T) {
		b, metrics := hosttest.NewBroker(), telemetry.NewMetrics()
		b.Source("orders", hosttest.Session())
		h := host.New(windowtest.Automatic(b), host.WithLogger(slog.New(slog.DiscardHandler)), host.WithMeter(metrics), withJournal())
		shop := h.Endpoint("shop", host.Plugin{Name: "mqtt"}, nil)
		host.HandleReply(shop.Subscription("orders"), func(_ context.Context, m *host.Message[int]) (int, error) {
			time.Sleep(250 * time.Millisecond)
			switch m.Value {
			case -1:
				return 0, errors.New("unbounded")
			case -2:
				panic("unbounded")
			}
			return m.Value, nil
		}, host.MaxAttempts(2), host.DeadLetterTo(shop.To("dead")))
		s := hosttest.Start(t, h, b)
		for i := -2; i < 4; i++ {
			b.Deliver("orders", hosttest.JSON(i).With("reply-to", fmt.Sprint("unbounded-", i)))
		}
		b.Deliver("orders", hosttest.JSON("no number"))
		s.Wait()
		page = scrape(t, metrics)
	})
	return page
}

func tableSizes(t *testing.T) (page string) {
	metrics := telemetry.NewMetrics()
	metrics.Bind(func() host.Health { return host.Health{TableBytes: map[string]int64{"inbox": 100e9, "outbox": 8192}} })
	return scrape(t, metrics)
}

func TestScheduledMessagesHaveTheirOwnGauge(t *testing.T) {
	metrics := telemetry.NewMetrics()
	metrics.Bind(func() host.Health { return host.Health{Waiting: 1, Scheduled: 2} })
	page := scrape(t, metrics)
	for _, want := range []string{"\nlongshore_delayed_pending 1\n", "\nlongshore_scheduled_messages 2\n"} {
		if !strings.Contains(page, want) {
			t.Errorf("want %q in:\n%s", want, page)
		}
	}
}

func TestTableSizesAreLabelledByTable(t *testing.T) {
	expect(t, tableSizes(t), map[string]float64{
		`longshore_journal_table_size_bytes{.*table="inbox"`:  100e9,
		`longshore_journal_table_size_bytes{.*table="outbox"`: 8192,
	})
}

// expect checks the sum of the samples that each pattern matches.
func expect(t *testing.T, page string, sums map[string]float64) {
	t.Helper()
	for pattern, want := range sums {
		samples, got := regexp.MustCompile(`(?m)^`+pattern+`.* (\S+)$`).FindAllStringSubmatch(page, -1), 0.0
		for _, sample := range samples {
			var value float64
			if _, err := fmt.Sscan(sample[1], &value); err != nil {
				t.Fatal(err)
			}
			got += value
		}
		if samples == nil || got != want {
			t.Errorf("%s: %d samples add up to %v, want %v", pattern, len(samples), got, want)
		}
	}
}

func TestMetricsCountEachResultWithBoundedLabels(t *testing.T) {
	page := busyService(t)
	expect(t, page, map[string]float64{
		`longshore_ready`:                                          1,
		`longshore_link_up{endpoint="shop"}`:                       1,
		`longshore_subscription_state{.*state="open"`:              1,
		`longshore_in_flight{`:                                     0,
		`longshore_settlements_total{.*"acked"`:                    4,
		`longshore_settlements_total{.*"retried"`:                  2,
		`longshore_settlements_total{.*"dead_lettered"`:            3,
		`longshore_settlements_total{.*"dropped"`:                  0,
		`messaging_client_consumed_messages_total`:                 9,
		`messaging_client_sent_messages_total{.*"reply"`:           4,
		`messaging_client_sent_messages_total{.*"dead_letter"`:     3,
		`messaging_process_duration_seconds_sum`:                   2,
		`messaging_process_duration_seconds_bucket{.*le="0.1"`:     1,
		`messaging_process_duration_seconds_bucket{.*le="0.25"`:    9,
		`messaging_process_duration_seconds_count{.*"error"`:       2,
		`messaging_process_duration_seconds_count{.*"panic"`:       2,
		`messaging_process_duration_seconds_count{.*"undecodable"`: 1,
	})
	if strings.Contains(page, "unbounded") {
		t.Errorf("an error text or reply address became a label:\n%s", page)
	}
}

func TestQueueTimeRunsFromThePublish(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, metrics := hosttest.NewBroker(), telemetry.NewMetrics()
		h := host.New(withJournal(), windowtest.Automatic(b), hosttest.Logger(t), host.WithMeter(metrics))
		orders := h.Endpoint("shop", host.Plugin{Name: "mqtt"}, nil).Subscription("orders")
		host.Handle(orders, func(context.Context, *host.Message[[]byte]) error { return nil })
		b.Deliver("orders", hosttest.Text("bread"))
		time.Sleep(time.Minute)
		hosttest.Start(t, h, b).Wait()
		expect(t, scrape(t, metrics), map[string]float64{"longshore_message_queue_time_seconds_sum": 60})
	})
}

func TestHeldKeysAreCountedPerSubscription(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, metrics := hosttest.NewBroker(), telemetry.NewMetrics()
		b.Source("orders", hosttest.Queue())
		h := host.New(withJournal(), windowtest.Automatic(b), hosttest.Logger(t), host.WithMeter(metrics))
		host.Handle(h.Endpoint("shop", host.Plugin{Name: "mqtt"}, nil).Subscription("orders"),
			func(context.Context, *host.Message[[]byte]) error { return errors.New("busy") },
			host.ByKey(), host.KeepOrder(), host.MaxAttempts(2), host.Backoff(host.Constant(time.Hour).Jitter(0)))
		hosttest.Start(t, h, b)
		for _, key := range "aaaab" {
			b.Deliver("orders", hosttest.Text("x").With("partition-key", string(key)))
		}
		time.Sleep(time.Minute)
		const labels = `{endpoint="shop",subscription="orders"}`
		expect(t, scrape(t, metrics), map[string]float64{
			"longshore_local_retries_pending" + labels: 2, "longshore_held_keys" + labels: 2, "longshore_held_messages" + labels: 3,
			"longshore_in_flight" + labels: 0,
		})
	})
}

func TestRateLimitIsReportedOnlyWhileMessagesWaitForIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, metrics := hosttest.NewBroker(), telemetry.NewMetrics()
		h := host.New(withJournal(), windowtest.Automatic(b), hosttest.Logger(t), host.WithMeter(metrics))
		host.Handle(h.Endpoint("shop", host.Plugin{Name: "mqtt"}, nil).Subscription("orders"),
			func(context.Context, *host.Message[[]byte]) error { return nil }, host.RateLimit(1/time.Hour.Seconds(), 1))
		hosttest.Start(t, h, b)
		b.Deliver("orders", hosttest.Text("now"), hosttest.Text("in an hour"))
		time.Sleep(time.Minute)
		expect(t, scrape(t, metrics), map[string]float64{"longshore_rate_limited": 1, "longshore_uptime_seconds": 60})
		time.Sleep(time.Hour)
		expect(t, scrape(t, metrics), map[string]float64{"longshore_rate_limited": 0})
	})
}

func TestSubscriptionsWithOneNameShareTheirSeries(t *testing.T) {
	metrics := telemetry.NewMetrics()
	orders := host.SubscriptionHealth{Name: "orders", Counters: host.Counters{Received: 2}}
	metrics.Bind(func() host.Health {
		return host.Health{Endpoints: []host.EndpointHealth{{Name: "shop", Lost: 7, Subscriptions: []host.SubscriptionHealth{orders, orders}}}}
	})
	metrics.Handled(host.HandledEvent{Endpoint: "shop", Subscription: "orders"})
	expect(t, scrape(t, metrics), map[string]float64{
		"messaging_client_consumed_messages_total": 4,
		"messaging_process_duration_seconds_count": 1,
		"longshore_plugin_lost_messages_total":     7,
	})
}

// backlogs returns the metrics page for two subscriptions. Only one of them can report its backlog.
func backlogs(t *testing.T) string {
	metrics := telemetry.NewMetrics()
	metrics.Bind(func() host.Health {
		subs := []host.SubscriptionHealth{{Name: "known", Backlog: new(12), BacklogUnacked: 5}, {Name: "unknown"}}
		return host.Health{Endpoints: []host.EndpointHealth{{Name: "shop", Subscriptions: subs}}}
	})
	return scrape(t, metrics)
}

func TestBacklogIsExportedOnlyWhileKnown(t *testing.T) {
	got := regexp.MustCompile(`(?m)^longshore_backlog.*`).FindAllString(backlogs(t), -1)
	want := []string{
		`longshore_backlog_messages{endpoint="shop",subscription="known"} 12`,
		`longshore_backlog_unacked_messages{endpoint="shop",subscription="known"} 5`,
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestStallsAreExportedWithoutDestinationNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ago := func(d time.Duration) time.Time { return time.Now().Add(-d * time.Second) }
		metrics := telemetry.NewMetrics()
		metrics.Bind(func() host.Health {
			return host.Health{
				Stalls: []host.Stall{
					{WaitsFor: "destination", Endpoint: "shop", Destination: "unbounded-1", Since: ago(90)},
					{WaitsFor: "destination", Endpoint: "shop", Destination: "unbounded-2", Since: ago(70)},
					{WaitsFor: "pool", Since: ago(80)},
				},
				Endpoints: []host.EndpointHealth{{
					Name: "shop", Failing: []host.FailingDestination{{Name: "unbounded-1"}, {Name: "unbounded-2"}},
					Subscriptions: []host.SubscriptionHealth{{Name: "orders", OldestHandler: ago(30)}},
				}},
			}
		})
		page := scrape(t, metrics)
		expect(t, page, map[string]float64{
			`longshore_stall_age_seconds{endpoint="shop".*"destination"`: 90,
			`longshore_stall_age_seconds{.*"pool"`:                       80,
			`longshore_stall_age_seconds{.*"journal"`:                    0,
			`longshore_destinations_failing{`:                            2,
			`longshore_handler_oldest_age_seconds{`:                      30,
		})
		if strings.Contains(page, "unbounded") {
			t.Errorf("a label has a destination's name:\n%s", page)
		}
	})
}

func TestProblemsAreCountedByKindAndSeverity(t *testing.T) {
	metrics := telemetry.NewMetrics()
	metrics.Bind(func() host.Health {
		return host.Health{Problems: []host.Problem{
			{Kind: "destination", Critical: true, Replicas: []string{"a", "b"}},
			{Kind: "destination", Destination: "x"},
			{Kind: "destination", Destination: "y"},
			{Kind: "of_a_newer_replica"},
		}}
	})
	expect(t, scrape(t, metrics), map[string]float64{
		`longshore_problems{kind="destination",severity="critical"}`:       1,
		`longshore_problems{kind="destination",severity="warning"}`:        2,
		`longshore_problems{kind="of_a_newer_replica",severity="warning"}`: 1,
		`longshore_problems{kind="move",severity="warning"}`:               0,
		`longshore_problems{`: 4,
	})
}

func TestHostsCannotShareMetrics(t *testing.T) {
	metrics := telemetry.NewMetrics()
	host.New(host.WithMeter(metrics))
	host.New(host.WithMeter(metrics))
	if _, err := metrics.Produce(t.Context()); err == nil || !strings.Contains(err.Error(), "NewMetrics for each host") {
		t.Errorf("Produce returned %v", err)
	}
}

func TestManualListsExactlyTheExportedMetrics(t *testing.T) {
	manual := filetest.Text(t, "../../../docs/reference/monitoring.md")
	names := func(prefix, text string) (all []string) {
		for _, match := range regexp.MustCompile(prefix+`((?:longshore|messaging)_\w+)`).FindAllStringSubmatch(text, -1) {
			all = append(all, match[1])
		}
		slices.Sort(all)
		return slices.Compact(all)
	}
	if got, want := names(`(?m)^\| .`, manual), names("# TYPE ", busyService(t)+backlogs(t)+tableSizes(t)); !slices.Equal(got, want) {
		t.Errorf("documented: %v\nexported: %v", got, want)
	}
}

func TestStoredDeadLettersAndOverdueRetriesAreExported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		metrics := telemetry.NewMetrics()
		orders := host.SubscriptionHealth{Name: "orders", DeadLetters: 30}
		metrics.Bind(func() host.Health {
			return host.Health{
				DeadLetters: 36, OldestDeadLetter: time.Now().Add(-time.Hour), OverdueSince: time.Now().Add(-time.Minute),
				Endpoints: []host.EndpointHealth{{Name: "shop", Subscriptions: []host.SubscriptionHealth{orders, orders}}},
			}
		})
		expect(t, scrape(t, metrics), map[string]float64{
			`longshore_dead_letters_stored{endpoint="shop",subscription="orders"}`: 30,
			`longshore_dead_letters_stored{endpoint="",subscription=""}`:           6,
			"longshore_dead_letters_oldest_age_seconds":                            3600,
			"longshore_retry_overdue_seconds":                                      60,
		})
	})
}

func TestOnlyRegisteredTypesBecomeLabels(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, metrics := hosttest.NewBroker(), telemetry.NewMetrics()
		h := host.New(b.Replace(), hosttest.Logger(t), host.WithMeter(metrics))
		sub := h.Endpoint("shop", host.Plugin{Name: "mqtt"}, nil).Subscription("orders")
		orders := host.HandleTypes(sub, host.TypeHeader("type"), host.IgnoreUnknownTypes())
		host.On(orders, "placed", func(context.Context, *host.Message[int]) error { return nil })
		s := hosttest.Start(t, h, b)
		for _, name := range []string{"placed", "unbounded-1", "unbounded-2", ""} {
			b.Deliver("orders", hosttest.JSON(1).With("type", name))
		}
		s.Wait()
		expect(t, scrape(t, metrics), map[string]float64{
			`messaging_process_duration_seconds_count{`:                          4,
			`messaging_process_duration_seconds_count{.*message_type="placed"`:   1,
			`messaging_process_duration_seconds_count{.*message_type="_OTHER"`:   3,
			`messaging_process_duration_seconds_count{.*"undecodable".*"_OTHER"`: 1,
		})
	})
}
