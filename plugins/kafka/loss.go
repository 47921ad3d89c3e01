// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"context"

	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/driver"
	"github.com/longshore-go/longshore/plugins/kafka/settings"
)

// lossCounting is a driver's transport whose sessions get the endpoint's loss counter, which the
// driver package does not pass to Dial.
type lossCounting struct {
	pluginapi.Transport
	driver driver.Driver[settings.Settings]
}

func countLosses(d driver.Driver[settings.Settings]) pluginapi.Transport {
	return lossCounting{Transport: d.Transport(), driver: d}
}

func (t lossCounting) Configure(set pluginapi.Settings) (pluginapi.Endpoint, error) {
	d := t.driver
	d.Dial = func(ctx context.Context, e driver.Endpoint[settings.Settings]) (driver.Session, error) {
		dialed, err := t.driver.Dial(ctx, e)
		if s, ok := dialed.(*session); ok {
			s.lost = set.Lost
		}
		return dialed, err
	}
	return d.Transport().Configure(set)
}
