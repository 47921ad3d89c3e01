// SPDX-License-Identifier: Apache-2.0

//go:build integration

package nats_test

import (
	"errors"
	"sync"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
)

func TestMissingStreamIsNamed(t *testing.T) {
	f := newFixture(t)
	_, err := f.open(f.name, options{Group: "g"})
	wantFault(t, err, core.FaultNotFound, f.name, "auto_create")
	wantFault(t, f.publish(f.connect(), servicetest.Message(f.name, "1"))[0], core.FaultNotFound, f.name, "auto_create")
	f.settings.AutoCreate = true
	_, err = f.open(f.name, options{Temporary: true})
	wantFault(t, err, core.FaultNotFound, f.name)
}

func TestAutoCreateGivesRacingClientsOneStream(t *testing.T) {
	f := newFixture(t)
	f.settings.AutoCreate = true
	var publishers sync.WaitGroup
	defer publishers.Wait()
	for _, subject := range []string{".paid", ".sent", ".lost"} {
		conn := f.connect()
		publishers.Go(func() {
			if err := f.publish(conn, servicetest.Message(f.name+subject, "1"))[0]; err != nil {
				t.Error(err)
			}
		})
	}
	f.subscribe(f.name+".*", options{Group: "g"}).expect("1", "1", "1")
	servicetest.Expect(t, "subjects", f.stream().CachedInfo().Config.Subjects, f.name, f.name+".>")
}

func TestAutoCreateKeepsOrderAndRecreatesADeletedStream(t *testing.T) {
	f := newFixture(t)
	f.settings.AutoCreate = true
	conn := f.connect()
	msgs := []pluginapi.Outgoing{servicetest.Message(f.name+".a", "1"), servicetest.Message(f.name+".b", "2"), servicetest.Message(f.name+".a", "3")}
	check(t, errors.Join(f.publish(conn, msgs...)...))
	sub := f.subscribe(f.name+".>", options{Group: "g"})
	sub.expect("1", "2", "3")
	check(t, sub.Close(t.Context()))
	check(t, f.js.DeleteStream(t.Context(), f.name))
	waittest.Until(t, "a confirmed publish", func() bool { return f.publish(conn, msgs[0])[0] == nil })
}

func TestAutoCreateLeavesAnExistingStreamAlone(t *testing.T) {
	f := newFixture(t)
	f.settings.AutoCreate = true
	f.createStream(jetstream.StreamConfig{Subjects: []string{f.name + ".paid"}})
	check(t, f.publish(f.connect(), servicetest.Message(f.name+".dead", "1"))[0])
	servicetest.Expect(t, "subjects", f.stream().CachedInfo().Config.Subjects, f.name+".paid")
	f.subscribe(f.name+".dead", options{Group: "g"}).expect("1")

	// A subject that spans two streams is refused, because a consumer reads only one of them.
	_, err := f.open(f.name+".*", options{Group: "g"})
	wantFault(t, err, core.FaultConflict, "spans the streams")
	f.subscribe(f.name+".*", options{Group: "g", Stream: f.name})
}

func TestDeletedStreamAffectsOnlyItsSubscription(t *testing.T) {
	f := newFixture(t)
	f.createStream(jetstream.StreamConfig{})
	doomed := jetstream.StreamConfig{Name: f.name + "-doomed"}
	_, err := f.js.CreateStream(t.Context(), doomed)
	check(t, err)
	s, e := f.service()
	s.Handle(e.Subscription(doomed.Name, host.Options(options{Group: "g"})), servicetest.Always(nil))
	s.Handle(e.Subscription(f.name, host.Options(options{Group: "g"})), servicetest.Always(nil), host.Forward(e.To(f.name+".out")))
	s.Start()
	check(t, f.js.DeleteStream(t.Context(), doomed.Name))
	s.AwaitDown(doomed.Name, "no stream stores")
	f.produce("1", "2", "3")
	s.AwaitRuns(3)
	f.subscribe(f.name+".out", options{Group: "out"}).expect("1", "2", "3")
	s.AwaitDown(doomed.Name, "no stream stores")
	_, err = f.js.CreateStream(t.Context(), doomed)
	check(t, err)
	s.Eventually("the service is ready", s.Ready)
	s.Stop()
}

func TestStreamOptionReadsAMirror(t *testing.T) {
	f := newFixture(t)
	f.createStream(jetstream.StreamConfig{})
	f.produce("1")
	_, err := f.js.CreateStream(t.Context(), jetstream.StreamConfig{Name: f.name + "-mirror", Mirror: &jetstream.StreamSource{Name: f.name}})
	check(t, err)
	f.subscribe(f.name, options{Group: "g", Stream: f.name + "-mirror"}).expect("1")
}

func TestGuideQuotesRealErrors(t *testing.T) {
	servicetest.CheckTroubleshooting(t, "../../docs/transports/nats.md", nil, ".")
}
