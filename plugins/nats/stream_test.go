// SPDX-License-Identifier: Apache-2.0

package nats_test

import (
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/natsbroker"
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

func TestSubjectThatItsStreamCannotMatchIsRefused(t *testing.T) {
	f := newFixture(t)
	paid, sent := f.name+".paid", f.name+".sent"
	f.createStream(jetstream.StreamConfig{Subjects: []string{paid, sent}})
	origin := &jetstream.StreamSource{Name: f.name}
	rename := jetstream.SubjectTransformConfig{Source: f.name + ".*", Destination: "copy.{{wildcard(1)}}"}
	for _, c := range []struct {
		name, good, bad string
		config          jetstream.StreamConfig
	}{
		{"plain", "*.a", f.name + "-plain.a.b", jetstream.StreamConfig{Subjects: []string{f.name + "-plain.*"}}},
		{"mirror", paid, f.name + ".piad", jetstream.StreamConfig{Mirror: origin}},
		{"filtered", paid, sent, jetstream.StreamConfig{Sources: []*jetstream.StreamSource{{Name: f.name, FilterSubject: paid}}}},
		{"renamed", "copy.paid", paid, jetstream.StreamConfig{Mirror: &jetstream.StreamSource{Name: f.name, SubjectTransforms: []jetstream.SubjectTransformConfig{rename}}}},
	} {
		c.config.Name = f.name + "-" + c.name
		_, err := f.js.CreateStream(t.Context(), c.config)
		check(t, err)
		// Subscribe skips its subject check if the mirror's origin is slow to answer, so retry.
		waittest.Until(t, "a refusal for "+c.name, func() bool {
			_, err = f.open(c.bad, options{Temporary: true, Stream: c.config.Name})
			return err != nil
		})
		wantFault(t, err, core.FaultConflict, c.bad, "matches nothing in stream "+c.config.Name)
		f.subscribe(c.good, options{Group: "g", Stream: c.config.Name})
	}
}

func TestMessagesOfARemovedSubjectCanStillBeRead(t *testing.T) {
	f := newFixture(t)
	f.createStream(jetstream.StreamConfig{})
	f.produce("old")
	_, err := f.js.UpdateStream(t.Context(), jetstream.StreamConfig{Name: f.name, Subjects: []string{f.name + ".new"}})
	check(t, err)
	f.subscribe(f.name, options{Group: "g", Stream: f.name}).expect("old")
}

func TestAutoCreateAppliesTheStreamSettings(t *testing.T) {
	t.Parallel()
	const account = "accounts { A: { jetstream: {max_bytes_required: true}, users: [{user: a}] } }\nno_auth_user: a"
	f := fixtureAt(t, daemon.Start(t, natsbroker.Config{Extra: account}.Setup).URL)
	f.settings.AutoCreate = true
	_, err := f.open(f.name, options{Group: "g"})
	wantFault(t, err, core.FaultInvalid, "set stream_max_bytes")

	f.settings.StreamMaxBytes = 1 << 20
	f.settings.StreamMaxAge = core.Duration(time.Minute)
	f.settings.StreamReplicas = 3
	_, err = f.open(f.name, options{Group: "g"})
	wantFault(t, err, core.FaultInvalid, "remove stream_replicas")

	f.settings.StreamReplicas = 0
	check(t, f.publish(f.connect(), servicetest.Message(f.name, "1"))[0])
	if c := f.stream().CachedInfo().Config; c.MaxBytes != 1<<20 || c.MaxAge != time.Minute || c.Replicas != 1 {
		t.Errorf("got %+v", c)
	}
	f.log.ExpectNoWarnings(t)
}

func TestGuideQuotesRealErrors(t *testing.T) {
	servicetest.CheckTroubleshooting(t, "../../docs/reference/transports/nats.md", nil, ".")
}
