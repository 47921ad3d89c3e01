// SPDX-License-Identifier: Apache-2.0

package zmq

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/zmq/internal/peering"
	"github.com/longshore-go/longshore/plugins/zmq/settings"
)

// minHeartbeat is the shortest heartbeat interval, because a PING's time to live is
// sent in tenths of a second.
const minHeartbeat = 100 * time.Millisecond

const addressFix = "use a tcp or ipc address, such as tcp://127.0.0.1:5555 or ipc:///run/jobs.sock"

// check parses the addresses into e and returns the problems that the settings schema
// cannot catch.
func (e *endpoint) check() []core.Diagnostic {
	var problems []core.Diagnostic
	add := func(path, message, fix string) {
		problems = append(problems, core.Diagnostic{Path: path, Message: message, Fix: fix})
	}
	s := &e.settings
	switch {
	case s.Bind == "" && len(s.Connect) == 0:
		add("bind", "neither bind nor connect is set", "set one of them; "+addressFix)
	case s.Bind != "" && len(s.Connect) > 0:
		add("connect", "cannot be combined with bind", "remove one of them, or use two endpoints")
	}
	if s.Bind != "" {
		if a, err := peering.ParseAddress(s.Bind, true); err != nil {
			problems = append(problems, addressDiagnostic("bind", s.Bind, err))
		} else {
			e.bind = &a
		}
	}
	for i, text := range s.Connect {
		path := fmt.Sprintf("connect[%d]", i)
		a, err := peering.ParseAddress(text, false)
		switch {
		case err != nil:
			problems = append(problems, addressDiagnostic(path, text, err))
		case slices.Contains(s.Connect[:i], text):
			add(path, text+" is listed twice", "remove the duplicate")
		}
		e.connect = append(e.connect, a)
	}
	if h := time.Duration(s.Heartbeat); h > 0 && h < minHeartbeat {
		add("heartbeat", fmt.Sprintf("%v is too short", h), fmt.Sprintf("use at least %v, or 0 to disable it", minHeartbeat))
	}
	if message, fix := checkSecurity(s.Security); message != "" {
		add("security", message, fix)
	}
	return problems
}

func addressDiagnostic(path, text string, err error) core.Diagnostic {
	d := core.Diagnostic{Path: path, Message: displayName(text) + " is not a valid address: " + err.Error(), Fix: addressFix}
	if e, ok := errors.AsType[*peering.AddressError](err); ok {
		d.Message = displayName(text) + ": " + e.Reason
		if e.Fix != "" {
			d.Fix = e.Fix
		}
	}
	return d
}

// checkSecurity returns why a mechanism is rejected, or "" if it is supported.
func checkSecurity(mechanism string) (message, fix string) {
	const protect = "remove it and use an ipc socket in a private directory, a tunnel, or a private network"
	switch strings.ToLower(mechanism) {
	case settings.SecurityNull:
		return "", ""
	case "curve":
		return "CURVE is not supported: connections are neither encrypted nor authenticated", protect
	case "plain":
		return "PLAIN is not supported: its passwords would cross the network in clear text", protect
	}
	return fmt.Sprintf("unknown mechanism %q", mechanism), "remove it, or use " + settings.SecurityNull
}
