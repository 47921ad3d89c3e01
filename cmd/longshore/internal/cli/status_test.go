// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestStatusListsSkippedDuplicates(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"state": "serving", "ready": true,
			"endpoints": [{"name": "in", "subscriptions": [{"name": "mail"}, {"name": "orders", "duplicates": 3}]}]}`)
	}))
	defer server.Close()
	runSteps(t, step{"status " + server.URL + "#token=t", 0, "DUPLICATES SKIPPED\norders in 3\n"})
}

func TestStatusSaysHowManyRetriedMessagesOnlyWaited(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"state": "serving", "ready": true, "endpoints": [{"name": "in", "subscriptions": [
			{"name": "mail", "counters": {"retried": 1}}, {"name": "orders", "counters": {"retried": 5, "waited": 3}}]}]}`)
	}))
	defer server.Close()
	runSteps(t, step{"status " + server.URL + "#token=t", 0, "RETRIED AFTER A FAILURE ONLY WAITED\norders in 2 3\n"})
}

func TestStatusListsRateLimits(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"state": "serving", "ready": true, "endpoints": [{"name": "in", "subscriptions": [
			{"name": "orders"},
			{"name": "offers", "rate_limited": true, "shared_rate_limit": {"name": "mail\u001b", "per_second": 10, "burst": 1}},
			{"name": "bills", "rate_limit": {"per_second": 0.5, "burst": 2}, "shared_rate_limit": {"name": "tax", "per_second": 3, "burst": 4}}]}]}`)
	}))
	defer server.Close()
	runSteps(t, step{"status " + server.URL + "#token=t", 0, `RATE LIMIT MESSAGES WAITING
offers in 10/s, burst 1, shared as mail\x1b yes
bills in 0.5/s, burst 2; 3/s, burst 4, shared as tax no
`})
}

func TestStatusCountsScheduledMessagesApartFromRetries(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"state": "serving", "ready": true, "waiting": 1, "scheduled": 2, "orphaned": 3}`)
	}))
	defer server.Close()
	runSteps(t, step{"status " + server.URL + "#token=t", 0, "Retries: 1 waiting, 0 parked\nScheduled messages: 2\nOrphaned messages: 3\n"})
}

func TestStatusTrimsTheTokenFromTheEnvironment(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if got := r.Header.Get("Authorization"); got != "Bearer t" {
			t.Errorf("got the header %q, want Bearer t", got)
		}
		_, _ = io.WriteString(w, `{"state": "serving", "ready": true}`)
	}))
	defer server.Close()
	t.Setenv("LONGSHORE_ADMIN_TOKEN", "t\r\n")
	runSteps(t, step{"status " + server.URL, 0, "Ready"})
}

func TestStatusListsProblems(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/readyz" && !r.URL.Query().Has("verbose") {
			t.Errorf("got a request for %s, which has no problems", r.URL)
		}
		_, _ = io.WriteString(w, `{"state": "serving", "ready": true, "counts_stale": true, "waiting": 7,
			"replicas": [{"name": "a", "self": true}],
			"problems": [
				{"critical": true, "headline": "Down\u001b", "since": "2100-01-02T03:04:05Z", "impact": "All waits.", "advice": "Start it.",
					"replicas": ["a", "b"], "messages": "outbox", "endpoint": "out", "destination": "x; y", "error": "one\ntwo"},
				{"headline": "Failing", "messages": "parked", "endpoint": "in", "subscription": "mail"}],
			"endpoints": [{"name": "in", "subscriptions": [{"name": "mail", "state": "open", "problem": "handlers_failing", "held": 2}]}]}`)
	}))
	defer server.Close()
	withToken := "status " + server.URL + "#token=t"
	runSteps(t,
		step{withToken, 0, `Ready, with 2 problems

Critical: Down\x1b
 Since: 2100-01-02T03:04:05Z (0s ago)
 Impact: All waits.
 What to do: Start it.
 Replicas: a (this one), b
 Messages: longshore retries list JOURNAL --outbox --endpoint out --destination 'x; y'
 Error: one\ntwo

Warning: Failing
`},
		step{withToken, 0, "mail in failing 0"},
		step{withToken, 0, "mail in unknown unknown unknown 0\n\nStored messages and replicas: unknown"},
		step{"status " + server.URL, 0, "retries list JOURNAL --state parked --subscription mail\n\nFor details"},
	)
}

func TestStatusShowsTheServicesNoticesAndCountsTheQueuesOfAllReplicas(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"state": "serving", "ready": true, "waiting": 1, "pending": [{"queued_retries": 2, "queued_delayed": 4}],
			"notices": [{"text": "Some wait."}, {"text": "Others may\u001b."}]}`)
	}))
	defer server.Close()
	status := "status " + server.URL + "#token=t"
	runSteps(t,
		step{status, ExitOK, "Ready\nSome wait.\nOthers may\\x1b.\n"},
		step{status, ExitOK, "Retries: 3 waiting, 0 parked\nScheduled messages: 4\n"},
	)
}
