// SPDX-License-Identifier: Apache-2.0

package zmq

import (
	"fmt"
	"strings"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/zmq/internal/message"
	"github.com/longshore-go/longshore/plugins/zmq/internal/zmtp"
	"github.com/longshore-go/longshore/plugins/zmq/settings"
)

// route is the path that a published message takes.
type route uint8

const (
	routePeers    route = iota // to peers, over a PUSH or PUB socket
	routeLoopback              // to the endpoint's own subscription, within the process
	routeReply                 // to the requester, over a ROUTER socket
	routeRequest               // to a responder, over a DEALER socket; only for Request
)

const replyFormat = message.ReplyScheme + "<hexadecimal identity>"

// refusal explains why a name cannot be used, and how to fix it.
type refusal struct{ message, fix string }

// routeFor returns the route for messages published under name, or a refusal. subName
// is the name of the endpoint's subscription, or "" if it has none.
func (e *endpoint) routeFor(subName, name string) (route, *refusal) {
	if r := checkName(name); r != nil {
		return 0, r
	}
	switch p := e.settings.Pattern; {
	case p == settings.PatternRPC && subName != "":
		return routeReply, e.checkReplyAddress(subName, name)
	case p == settings.PatternRPC:
		return routeRequest, nil
	case subName == "":
		return routePeers, nil
	case e.bind == nil:
		return 0, &refusal{
			fmt.Sprintf("subscription %s %s to receive; sending %s would need a %s socket", displayName(subName), e.describe(), displayName(name), e.senderType()),
			"publish it through another endpoint",
		}
	case p == settings.PatternQueue && name != subName:
		return 0, &refusal{
			fmt.Sprintf("subscription %s %s and would receive the message itself: only %[1]s can be published here, not %[3]s", displayName(subName), e.describe(), displayName(name)),
			"publish it through another endpoint",
		}
	case !strings.HasPrefix(name, e.topicPrefix(subName)):
		return 0, &refusal{
			fmt.Sprintf("subscription %s %s, and only names that start with %[1]s can be published here: %[3]s is outside that prefix",
				displayName(subName), e.describe(), displayName(name)),
			"publish it through another endpoint",
		}
	}
	return routeLoopback, nil
}

func (e *endpoint) senderType() string {
	if e.settings.Pattern == settings.PatternFanOut {
		return "PUB"
	}
	return "PUSH"
}

// checkReplyAddress returns a refusal if name is not a valid reply address.
func (e *endpoint) checkReplyAddress(subName, name string) *refusal {
	const fix = "use the request's reply-to header unchanged; to send a request, use Request on an endpoint without a subscription"
	if !strings.HasPrefix(name, message.ReplyScheme) {
		return &refusal{
			fmt.Sprintf("subscription %s %s to answer requests, and %s is not a reply address of the form %s",
				displayName(subName), e.describe(), displayName(name), replyFormat), fix,
		}
	}
	if _, _, ok := message.ParseReplyAddress(name); !ok {
		return &refusal{
			fmt.Sprintf("%s is not a valid reply address: %s must be followed by 2 to %d hexadecimal digits, an even number", displayName(name), message.ReplyScheme, 2*zmtp.MaxIdentity), fix,
		}
	}
	return nil
}

// checkName returns a refusal if name is empty or too long. Names from the host are
// always UTF-8.
func checkName(name string) *refusal {
	switch {
	case name == "":
		return &refusal{"it has no name", "set a name"}
	case len(name) > maxName:
		return &refusal{fmt.Sprintf("the name %s has %d bytes", displayName(name), len(name)), fmt.Sprintf("use at most %d bytes", maxName)}
	}
	return nil
}

// publishing returns the capabilities of a destination with the given route.
func (e *endpoint) publishing(via route) core.Publishing {
	p := core.Publishing{
		Confirms: core.ConfirmHandedOver, Headers: core.HeadersNativeText, Repeats: true, HeaderOrder: true,
		MaxBytes: e.settings.MaxMessage, MaxHeaders: MaxHeaders,
	}
	switch {
	case via == routeLoopback:
		p.Retains = core.RetainProcess
	case via == routeRequest:
		p.MaxBytes = min(p.MaxBytes, MaxMessage-requestExtraBytes)
		p.MaxHeaders -= requestExtraHeaders
	case via == routeReply, e.settings.Pattern == settings.PatternFanOut:
		p.Confirms = core.ConfirmQueued
	}
	if via != routeLoopback && e.framing.Plain() {
		p.Headers, p.Repeats, p.HeaderOrder = core.HeadersNone, false, false
	}
	return p
}

// A request's limits leave room for two headers that are added later: the correlation
// id, and the responder's reply-to header.
const (
	requestExtraBytes   = 1 << 10
	requestExtraHeaders = 2
)
