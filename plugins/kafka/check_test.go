// SPDX-License-Identifier: Apache-2.0

//go:build integration

package kafka_test

import (
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
)

func TestFindLooksForATopicAndCreatesNone(t *testing.T) {
	f := setup(t, 1)
	find := func(autoCreate bool, topic string) error {
		f.settings.AutoCreate = autoCreate
		return f.connect().conn.(pluginapi.DestinationFinder).FindDestination(f.ctx, pluginapi.Target{Name: topic})
	}
	f.must(find(false, f.name))
	f.must(find(true, f.name+"-dead"))
	for range 2 { // check twice, in case the first request made the broker create the topic
		f.expectFault(find(false, f.name+"-dead"), core.FaultNotFound, "auto_create")
	}
	sources := f.connect().conn.(pluginapi.SourceFinder)
	f.must(sources.FindSource(f.ctx, pluginapi.Registration{Name: f.name}))
	f.expectFault(sources.FindSource(f.ctx, pluginapi.Registration{Name: f.name + "-dead"}), core.FaultNotFound, "auto_create")
}
