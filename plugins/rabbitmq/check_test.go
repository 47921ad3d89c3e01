// SPDX-License-Identifier: Apache-2.0

//go:build integration

package rabbitmq_test

import (
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
)

func TestFindDestinationLooksForAQueueOrExchangeAndCreatesNone(t *testing.T) {
	f := newFixture(t)
	finder := func(autoCreate bool) func(string, pluginapi.Purpose) error {
		f.set.AutoCreate = autoCreate
		c := f.connect().(pluginapi.DestinationFinder)
		return func(name string, purpose pluginapi.Purpose) error {
			return c.FindDestination(f.context(), pluginapi.Target{Name: name, Purpose: purpose})
		}
	}
	const purpose = pluginapi.PurposeDeadLetter
	missing := f.prefix + "missing"
	find := finder(true)
	f.check(find(missing, purpose))
	f.check(find(missing+"/key", purpose))
	f.expectFault(find(missing, pluginapi.PurposeReply), core.FaultNotFound, "no such queue")

	find = finder(false)
	f.expectFault(find(missing, purpose), core.FaultNotFound, "no such queue; create it, or set auto_create")
	f.expectFault(find(missing+"/key", purpose), core.FaultNotFound, "no such exchange")
	f.check(find(f.queue("dead", "classic"), purpose))
	f.check(find(f.exchange("events", "fanout")+"/key", purpose))
	exclusive, err := f.ch.QueueDeclare("", false, true, true, false, nil)
	f.check(err)
	f.check(find(exclusive.Name, purpose))
}

func TestFindSourceLooksForTheQueueAndItsExchangesAndCreatesNone(t *testing.T) {
	f := newFixture(t)
	find := func(autoCreate bool, name, options string) error {
		f.set.AutoCreate = autoCreate
		return f.connect().(pluginapi.SourceFinder).FindSource(f.context(), pluginapi.Registration{Name: name, Options: pluginapi.NewOptions([]byte(options))})
	}
	missing, queue, exchange := f.prefix+"missing", f.queue("orders", "classic"), f.exchange("events", "fanout")
	group, temporary := `{"group":"`+queue+`"}`, `{"temporary":true}`
	f.check(find(true, missing, "{}"))
	f.check(find(true, missing+"/key", group))
	f.expectFault(find(true, missing+"/key", temporary), core.FaultNotFound, "a temporary subscription does not")
	f.expectFault(find(false, missing, "{}"), core.FaultNotFound, `no queue "`+missing+`"; create it, or set auto_create`)
	f.expectFault(find(false, missing+"/key", group), core.FaultNotFound, `no exchange "`+missing)
	f.check(find(false, exchange+"/key", group))
	f.check(find(false, exchange+"/key", temporary))
}
