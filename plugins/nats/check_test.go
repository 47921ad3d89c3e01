// SPDX-License-Identifier: Apache-2.0

package nats_test

import (
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
)

func TestFindDestinationLooksForAStreamAndCreatesNone(t *testing.T) {
	f := newFixture(t)
	find := func(autoCreate bool, subject string) error {
		f.settings.AutoCreate = autoCreate
		return f.connect().(pluginapi.DestinationFinder).FindDestination(t.Context(), pluginapi.Target{Name: subject})
	}
	subject := f.name + ".dead"
	check(t, find(true, subject))
	wantFault(t, find(true, "_INBOX.dead"), core.FaultNotFound, "add the subject to a stream")
	wantFault(t, find(false, subject), core.FaultNotFound, "auto_create")
	f.createStream(jetstream.StreamConfig{})
	check(t, find(false, subject))
}

func TestFindSourceLooksForAStreamAndCreatesNone(t *testing.T) {
	f := newFixture(t)
	find := func(autoCreate bool, subject, options string) error {
		f.settings.AutoCreate = autoCreate
		return f.connect().(pluginapi.SourceFinder).FindSource(t.Context(), pluginapi.Registration{Name: subject, Options: pluginapi.NewOptions([]byte(options))})
	}
	subject, group, named := f.name+".placed", `{"group":"g"}`, `{"group":"g","stream":"`+f.name+`"}`
	check(t, find(true, subject, group))
	wantFault(t, find(true, subject, `{"temporary":true}`), core.FaultNotFound, "creates none")
	wantFault(t, find(true, subject, named), core.FaultNotFound, "; create")
	wantFault(t, find(false, subject, group), core.FaultNotFound, "auto_create")
	f.createStream(jetstream.StreamConfig{})
	check(t, find(false, subject, group))
	check(t, find(false, subject, named))
	wantFault(t, find(false, "other."+subject, named), core.FaultNotFound, "matches nothing")
}
