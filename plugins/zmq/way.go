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

// way is how a message leaves that is published under a name.
type way uint8

// The ways.
const (
	wayPeers   way = iota // to peers, over a PUSH or PUB socket
	wayOwn                // to the own subscription, without leaving the process
	wayReply              // to the peer that asked, over a ROUTER socket
	wayRequest            // as a request alone, over a DEALER socket
)

// replyForm is what a reply destination looks like, for people.
const replyForm = message.ReplyScheme + "<hexadecimal identity>"

// refusal says why nothing can be published under a name, and what to do.
type refusal struct{ message, fix string }

// way returns how a message leaves that is published under a name, or why none
// can. reader is the name of the endpoint's subscription, "" where it has none.
func (e *endpoint) way(reader, name string) (way, *refusal) {
	if r := badName(name); r != nil {
		return 0, r
	}
	switch p := e.settings.Pattern; {
	case p == settings.PatternRPC && reader != "":
		return wayReply, e.badReply(reader, name)
	case p == settings.PatternRPC:
		return wayRequest, nil
	case reader == "":
		return wayPeers, nil
	case e.bind == nil:
		return 0, &refusal{
			fmt.Sprintf("subscription %s %s to receive; sending %s would need a %s socket", shown(reader), e.does(), shown(name), e.sender()),
			"publish it through another endpoint",
		}
	case p == settings.PatternQueue && name != reader:
		return 0, &refusal{
			fmt.Sprintf("subscription %s %s and would receive the message itself: only %[1]s can be published here, not %[3]s", shown(reader), e.does(), shown(name)),
			"publish it through another endpoint",
		}
	case !strings.HasPrefix(name, e.prefix(reader)):
		return 0, &refusal{
			fmt.Sprintf("subscription %s %s, and only names that start with %[1]s can be published here: %[3]s is outside that prefix",
				shown(reader), e.does(), shown(name)),
			"publish it through another endpoint",
		}
	}
	return wayOwn, nil
}

// sender is the socket that sends what the endpoint's pattern is about.
func (e *endpoint) sender() string {
	if e.settings.Pattern == settings.PatternFanOut {
		return "PUB"
	}
	return "PUSH"
}

// badReply says why a name is no reply destination, nil where it is one.
func (e *endpoint) badReply(reader, name string) *refusal {
	const fix = "use the request's reply-to header unchanged; to send a request, use Request on an endpoint without a subscription"
	if !strings.HasPrefix(name, message.ReplyScheme) {
		return &refusal{
			fmt.Sprintf("subscription %s %s to answer requests, and %s is not a reply address of the form %s",
				shown(reader), e.does(), shown(name), replyForm), fix,
		}
	}
	if _, _, ok := message.ParseReplyAddress(name); !ok {
		return &refusal{
			fmt.Sprintf("%s is not a valid reply address: %s must be followed by 2 to %d hexadecimal digits, an even number", shown(name), message.ReplyScheme, 2*zmtp.MaxIdentity), fix,
		}
	}
	return nil
}

// badName says why a name cannot be that of a message, nil where it can. What a
// host sends is UTF-8.
func badName(name string) *refusal {
	switch {
	case name == "":
		return &refusal{"it has no name", "set a name"}
	case len(name) > maxName:
		return &refusal{fmt.Sprintf("the name %s has %d bytes", shown(name), len(name)), fmt.Sprintf("use at most %d bytes", maxName)}
	}
	return nil
}

// publishing is what a destination can do that is reached so.
func (e *endpoint) publishing(w way) core.Publishing {
	p := core.Publishing{
		Confirms: core.ConfirmHandedOver, Headers: core.HeadersNativeText, Repeats: true,
		MaxBytes: e.settings.MaxMessage, MaxHeaders: MaxHeaders,
	}
	switch {
	case w == wayOwn:
		p.Retains = core.RetainProcess
	case w == wayRequest:
		p.MaxBytes = min(p.MaxBytes, MaxMessage-replyRoom)
		p.MaxHeaders -= replyHeaders
	case w == wayReply, e.settings.Pattern == settings.PatternFanOut:
		p.Confirms = core.ConfirmQueued
	}
	if w != wayOwn && e.framing.Plain() {
		p.Headers, p.Repeats = core.HeadersNone, false
	}
	return p
}

// What a request has beyond what it is given: its correlation id, and at its
// responder where the reply goes.
const (
	replyRoom    = 1 << 10
	replyHeaders = 2
)
