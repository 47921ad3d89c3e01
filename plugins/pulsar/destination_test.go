// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pulsar_test

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

func TestFindDestinationExplainsEachProblemAndCreatesNothing(t *testing.T) {
	t.Parallel()
	s, retaining := isolated(t, serviceOptions{}), isolated(t, serviceOptions{})
	s.b.CreatePartitioned(s.topic("read"), 2)
	s.b.CreateSubscription(s.topic("read"), sub)
	s.b.CreateTopic(s.topic("unread"))
	s.enforceSchema("enforced")
	s.b.Admin(http.MethodPost, "namespaces/"+retaining.namespace()+"/retention", map[string]int{"retentionTimeInMinutes": 60, "retentionSizeInMB": -1}, nil)
	s.b.CreateTopic(retaining.topic("unread"))
	// With this policy, merely asking for a topic's partitions would create the topic.
	s.b.Admin(http.MethodPost, "namespaces/"+s.namespace()+"/autoTopicCreation",
		map[string]any{"allowAutoTopicCreation": true, "topicType": "partitioned", "defaultNumPartitions": 2}, nil)
	topics := func() (names []string) {
		s.b.Admin(http.MethodGet, "namespaces/"+s.namespace()+"/topics?mode=ALL", nil, &names)
		var partitioned []string
		s.b.Admin(http.MethodGet, "persistent/"+s.namespace()+"/partitioned", nil, &partitioned)
		return slices.Sorted(slices.Values(slices.Concat(names, partitioned)))
	}
	before := topics()
	plain := connection(t, s.b, settings.Settings{}, pluginapi.Usage{})
	admin := connection(t, s.b, settings.Settings{AdminURL: settings.URL(s.b.WebURL())}, pluginapi.Usage{})
	const missing, risk, warning = "missing", "risk", "warning"
	for name, tt := range map[string]struct {
		conn pluginapi.Conn
		to   pluginapi.Target
		kind string
		want string
	}{
		"subscription":               {conn: admin, to: pluginapi.Target{Name: s.topic("read")}},
		"one partition":              {conn: admin, to: pluginapi.Target{Name: s.topic("read-partition-1")}},
		"retention":                  {conn: admin, to: pluginapi.Target{Name: retaining.topic("unread")}},
		"own subscription":           {conn: plain, to: pluginapi.Target{Name: s.topic("unread"), Subscribed: true}},
		"non-persistent":             {conn: plain, to: pluginapi.Target{Name: "non-persistent://" + s.topic("any")}},
		"no subscription":            {admin, pluginapi.Target{Name: s.topic("unread")}, risk, "has no subscription, so it discards messages; correct"},
		"subscriptions unknown":      {plain, pluginapi.Target{Name: s.topic("unread")}, warning, "admin_url is not set; set it"},
		"mistyped topic":             {plain, pluginapi.Target{Name: s.topic("raed")}, risk, "the topic does not exist"},
		"missing partition":          {plain, pluginapi.Target{Name: s.topic("read-partition-2")}, risk, "the topic does not exist"},
		"missing namespace":          {plain, pluginapi.Target{Name: "public/missing/x"}, missing, "its namespace public/missing does not exist"},
		"missing tenant":             {plain, pluginapi.Target{Name: "missing/default/x", Purpose: pluginapi.PurposeDeadLetter}, missing, "its namespace"},
		"new dead-letter topic":      {plain, pluginapi.Target{Name: s.topic("new"), Purpose: pluginapi.PurposeDeadLetter}, warning, "does not exist yet"},
		"schema":                     {plain, pluginapi.Target{Name: s.topic("enforced")}, risk, "set the publish option schema"},
		"schema of the dead letters": {plain, pluginapi.Target{Name: s.topic("enforced"), Purpose: pluginapi.PurposeDeadLetter}, risk, "schema"},
	} {
		err := tt.conn.(pluginapi.DestinationFinder).FindDestination(t.Context(), tt.to)
		var kind string
		if f, ok := errors.AsType[*pluginapi.Finding](err); ok {
			kind = map[bool]string{true: risk, false: warning}[f.Risk]
		} else if f, ok := errors.AsType[*core.Fault](err); ok && f.Code == core.FaultNotFound {
			kind = missing
		}
		if kind != tt.kind || (err == nil) != (tt.want == "") || !strings.Contains(fmt.Sprint(err), tt.want) {
			t.Errorf("%s: got %s %q, want %s %q", name, kind, fmt.Sprint(err), tt.kind, tt.want)
		}
	}
	if after := topics(); !slices.Equal(after, before) {
		t.Errorf("got topics %q, want %q", after, before)
	}
}

func TestFindSourceReportsATopicThatTheBrokerWouldNotCreate(t *testing.T) {
	t.Parallel()
	creating, strict := isolated(t, serviceOptions{}), isolated(t, serviceOptions{})
	strict.b.CreatePartitioned(strict.topic("orders"), 2)
	strict.b.Admin(http.MethodPost, "namespaces/"+strict.namespace()+"/autoTopicCreation", map[string]any{"allowAutoTopicCreation": false}, nil)
	finder := connection(t, strict.b, settings.Settings{}, pluginapi.Usage{}).(pluginapi.SourceFinder)
	find := func(name string, more ...string) error {
		return finder.FindSource(t.Context(), registration(t, name, settings.SubscribeOptions{Subscription: sub, Topics: more}))
	}
	if err := find(strict.topic("orders")); err != nil {
		t.Errorf("got %v for a topic that exists", err)
	}
	for range 2 { // check twice, in case the first request made the broker create the topic
		if f, ok := errors.AsType[*pluginapi.Finding](find(creating.topic("new"))); !ok || f.Risk {
			t.Errorf("got %v for a topic that the broker would create, want a warning", f)
		}
	}
	for _, missing := range []string{strict.topic("typo"), "public/missing/typo"} {
		err := find(creating.topic("new"), missing)
		if f, ok := errors.AsType[*core.Fault](err); !ok || f.Code != core.FaultNotFound || !strings.Contains(f.Message, "typo") {
			t.Errorf("got %v for %s, want FaultNotFound", err, missing)
		}
	}
}
