// SPDX-License-Identifier: Apache-2.0

package host

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"testing"

	"github.com/longshore-go/longshore/internal/base/gctune"
	"github.com/longshore-go/longshore/internal/plugin/process"
	"github.com/longshore-go/longshore/pluginapi"
)

// LinkTransports lets a program serve as its own plugins, so that it ships as one file. Call it once, at the top of
// main, and pass the result to [New]. With package service, use Service.Link instead.
//
//	linked := host.LinkTransports(mqtt.New(), file.New())
//	flag.Parse()
//	h := host.New(linked, host.WithJournal(j))
//
// If an endpoint's [Plugin] names one of the transports and has no Path, the host starts its own executable again,
// under the name longshore-transport-<name>. In that process, LinkTransports serves the transport and never returns.
// It does the same if a link gives the program that name. The process is an ordinary plugin, except that
// [WithLockFile] does not apply to it.
//
// # Caveats
//
// Code before the call also runs in each plugin, without the service's arguments and environment. That includes init
// functions and the initializers of package variables.
//
// The main function of the separate plugin does not run. So a link lacks the flags that it adds, such as
// --migrations of the PostgreSQL transport.
//
// On Linux, a restarted plugin is always the running version of the program. On macOS, it is the file that is at the
// program's path by then. In a test program, the transports run as with [Plugin].InProcess.
func LinkTransports(transports ...pluginapi.Transport) Option {
	linked, invalid := transportsByName(transports)
	if name, ok := process.RequestedTransport(); ok && !testing.Testing() {
		serveLinked(linked, name)
	}
	return Option{name: "LinkTransports", location: caller(), set: func(o *options) *problem {
		o.linked = linked
		return invalid
	}}
}

// transportsByName returns the valid transports, and a problem if there are others.
func transportsByName(transports []pluginapi.Transport) (byName map[string]pluginapi.Transport, invalid *problem) {
	byName = make(map[string]pluginapi.Transport)
	for _, t := range transports {
		if t == nil {
			invalid = &problem{"has a nil transport", "pass the result of each transport's New"}
			continue
		}
		name := t.Describe().Name
		switch {
		case !process.ValidName(name):
			invalid = &problem{fmt.Sprintf("has a transport with the invalid name %q", name), "report it to the transport's author"}
		case byName[name] != nil:
			invalid = &problem{fmt.Sprintf("has two transports named %q", name), "pass only one, which serves any number of endpoints"}
		default:
			byName[name] = t
		}
	}
	return byName, invalid
}

// serveLinked runs this process as a plugin. It never returns.
func serveLinked(linked map[string]pluginapi.Transport, name string) {
	if linked[name] == nil {
		fmt.Fprintf(os.Stderr, "this program is named like the plugin %q, but links only %q: link that transport, or rename the file\n",
			name, slices.Sorted(maps.Keys(linked)))
		os.Exit(1)
	}
	process.BecomeLinked(name)
	defer gctune.AddBallast()() // as the separate plugins do
	pluginapi.Serve(linked[name])
}

// selectLinked makes an endpoint use its linked transport, if it has one.
func (e *Endpoint) selectLinked() {
	t := e.host.options.linked[e.plugin.Name]
	switch {
	case t == nil, e.plugin.Path != "", e.plugin.InProcess != nil:
	case testing.Testing(): // a test program would run its tests again, instead of main
		e.plugin.InProcess = t
	default:
		e.linked = true
	}
}
