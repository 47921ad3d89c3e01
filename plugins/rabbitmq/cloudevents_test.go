// SPDX-License-Identifier: Apache-2.0

//go:build integration

package rabbitmq_test

import (
	"context"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
)

type sale struct{ Item string }

// exchanged holds a CloudEvent's attributes and its decoded data.
type exchanged struct {
	Event host.CloudEvent
	Data  any
}

func collect[T any](events chan<- exchanged) host.Handler[T] {
	return func(_ context.Context, m *host.Message[T]) error {
		events <- exchanged{m.CloudEvent(), m.Value}
		return nil
	}
}

func TestEventsAreExchangedWithPythonsSDK(t *testing.T) {
	f := newFixture(t)
	venv, err := programtest.Install("serializers.sh")
	f.check(err)
	toPython, fromPython := f.queue("to-python", "quorum"), f.queue("from-python", "quorum")
	s, rabbit := f.service()
	rabbit.CloudEventsPrefix("ce-")
	out, answers := host.To[any](s.Host, rabbit.To(toPython)), make(chan exchanged, 4)
	types := host.HandleTypes(rabbit.Subscription(fromPython), host.CloudEvents())
	host.On(types, "sale", collect[sale](answers))
	host.On(types, "note", collect[string](answers))
	s.Start()
	defer s.Stop()

	var want []exchanged
	for _, structured := range []bool{false, true} {
		for _, sent := range []struct {
			name, contentType, inPython string
			data                        any
		}{
			{"sale", "application/json", "dict", sale{"café"}},
			{"note", "text/plain", "str", "fermé"},
		} {
			e := host.CloudEvent{
				ID: strconv.Itoa(len(want)), Source: "/shop", Type: sent.name, DataContentType: sent.contentType, Structured: structured,
				Time: time.Date(2030, 1, 31, 12, 0, 0, 5e8, time.UTC), Extensions: map[string]string{"tenant": "Zoë & co"},
			}
			_, err := out.Publish(f.context(), sent.data, host.WithCloudEvent(e))
			f.check(err)
			e.Subject = sent.inPython
			want = append(want, exchanged{e, sent.data})
		}
	}
	python := exec.CommandContext(f.context(), filepath.Join(venv, "bin", "python"), "testdata/cloudevents_peer.py",
		string(f.set.URL), toPython, fromPython, strconv.Itoa(len(want)))
	python.Stderr = t.Output()
	f.check(python.Run())
	s.Eventually("every event is answered", func() bool { return len(answers) == len(want) })
	for _, event := range want {
		if diff := cmp.Diff(event, <-answers); diff != "" {
			t.Errorf("answer (-want +got):\n%s", diff)
		}
	}
}
