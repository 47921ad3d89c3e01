// SPDX-License-Identifier: Apache-2.0

// Package windowtest runs our own tests on a hosttest broker with the automatic window
// that users get in production. hosttest itself fixes the window.
//
// [hosttest.Start] cannot find a broker that is attached this way, so pass it explicitly.
package windowtest

import (
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/internal/plugin/process"
	"github.com/longshore-go/longshore/pluginapi"
)

// transport has all the methods of hosttest's transport, except the one for hostlink.Repeatable.
type transport interface {
	pluginapi.Transport
	process.GenerationObserver
}

// Automatic is like [hosttest.Broker.Replace], but leaves the window automatic.
func Automatic(b *hosttest.Broker) host.Option {
	return host.WithPlugins(func(_ string, original host.Plugin, _ any) (host.Plugin, any) {
		p := b.Plugin()
		p.InProcess, p.Optional = struct{ transport }{p.InProcess.(transport)}, original.Optional
		return p, nil
	})
}
