// SPDX-License-Identifier: Apache-2.0

package sources

import (
	"slices"
	"strconv"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

var mqttEndpoint = stored.Source{Endpoint: "e", Transport: "mqtt"}

func mqttSource(name, group string) stored.Source {
	return stored.Source{Endpoint: "e", Transport: "mqtt", Subscription: name, Group: group}
}

func TestAddSubscribedListsWhatTheEndpointHasReadUntilItIsForgotten(t *testing.T) {
	recorded, failed, current := mqttSource("recorded", "g"), mqttSource("failed", ""), mqttSource("current", "")
	s := State{Record: &Record{Sources: []*Source{
		{Source: mqttEndpoint},
		{Source: recorded},
		{Source: stored.Source{Endpoint: "other", Transport: "mqtt", Subscription: "a"}},
		{Source: stored.Source{Endpoint: "e", Transport: "nats", Subscription: "b"}},
	}}}
	expect := func(opening stored.Source, want ...stored.Source) {
		t.Helper()
		if got := s.AddSubscribed(&mqttEndpoint, []stored.Source{opening}); !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
	expect(failed, recorded, failed)
	expect(current, recorded, failed, current)
	if err := s.Forget(core.Destination{Endpoint: "e", Name: "recorded"}); err != nil {
		t.Fatal(err)
	}
	expect(current, failed, current)
}

func TestAddSubscribedDropsTheOldestGeneratedNames(t *testing.T) {
	s := State{Record: new(Record)}
	for i := range maxFormer + 10 {
		s.AddSubscribed(&mqttEndpoint, []stored.Source{mqttSource(strconv.Itoa(i), "")})
	}
	if got, want := len(s.Subscribed), maxFormer+1; got != want || s.Subscribed[0].Subscription != "9" {
		t.Errorf("got %d entries from %v, want %d from the name 9", got, s.Subscribed[0], want)
	}
}
