// SPDX-License-Identifier: Apache-2.0

package rabbitmq

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/driver"
	"github.com/longshore-go/longshore/plugins/internal/queueid"
	"github.com/longshore-go/longshore/plugins/rabbitmq/settings"
)

const (
	quorum  = "quorum"
	classic = "classic"

	// defaultDeliveryLimit is how many times a quorum queue redelivers a message by default in
	// RabbitMQ 4.
	defaultDeliveryLimit = 20
	// createdDeliveryLimit is the delivery limit of queues that auto_create creates. It is so high
	// that redeliveries caused by restarts never reach it. It is finite so that the host plans its
	// retries for a queue with a limit, in case the queue already exists with a lower one.
	createdDeliveryLimit = 1_000_000
	noDeliveryLimit      = -1
)

// source is a subscription's validated name and options, with the endpoint's defaults applied.
type source struct {
	settings.SubscribeOptions
	queue    string // the queue's name; for a temporary queue it is empty until the broker assigns one
	bindings []route
	limit    int // the queue's delivery limit
}

func parseSource(set *settings.Settings, r pluginapi.Registration) (*source, error) {
	s := &source{limit: noDeliveryLimit}
	if err := cmp.Or(checkName("name", r.Name), r.Options.Bind(&s.SubscribeOptions)); err != nil {
		return nil, err
	}
	named := parseName(r.Name)
	if err := s.checkOptions(named); err != nil {
		return nil, err
	}
	s.queue = named.key
	if named.exchange != "" {
		s.queue, s.bindings = s.Group, []route{named}
	}
	for i, name := range s.Bindings {
		path, binding := fmt.Sprintf("bindings[%d]", i), parseName(name)
		if binding.exchange == "" {
			return nil, invalid(path, "names no exchange", "write it as exchange/key")
		}
		if err := checkName(path, name); err != nil {
			return nil, err
		}
		s.bindings = append(s.bindings, binding)
	}
	s.QueueType = cmp.Or(s.QueueType, set.QueueType)
	if s.Temporary {
		s.queue, s.QueueType = "", classic
	}
	switch {
	case s.DeliveryLimit != nil && s.QueueType != quorum:
		return nil, invalid("delivery_limit", "applies only to quorum queues", "remove it")
	case s.DeliveryLimit != nil:
		s.limit = *s.DeliveryLimit
	case s.QueueType == quorum && set.AutoCreate:
		s.limit = createdDeliveryLimit
	case s.QueueType == quorum:
		s.limit = defaultDeliveryLimit
	}
	return s, nil
}

func (s *source) checkOptions(named route) error {
	switch isQueue := named.exchange == ""; {
	case isQueue && s.Temporary:
		return invalid("temporary", "reading a queue would take messages from its consumers", "subscribe to the exchange that feeds it, as exchange/key")
	case isQueue && s.Group != "" && s.Group != named.key:
		return invalid("group", "a queue does not fan out, so all services that read it compete for its messages",
			"publish and subscribe to exchange/key, which gives each group its own queue; remove group only if no other service reads this queue")
	case s.Temporary && s.Group != "":
		return invalid("group", "a temporary subscription has its own queue", "remove group or temporary")
	case !isQueue && !s.Temporary && s.Group == "":
		return invalid("group", "is required for a subscription to an exchange", "set it to the name of this subscription's queue")
	case len(s.Group) > maxShortString || strings.ContainsAny(s.Group, "\r\n"):
		return invalid("group", "is not a valid queue name", "use one line of at most 255 bytes")
	}
	return nil
}

func checkSource(set *settings.Settings, r pluginapi.Registration, out *driver.Source) error {
	s, err := parseSource(set, r)
	if err != nil {
		return err
	}
	own := route{key: s.queue}
	out.Group, out.Queues = s.queue, queueIDs(set, s.queue)
	out.SharedQueue = parseName(r.Name).exchange == ""
	out.Matches = func(name string) bool {
		to := parseName(name)
		return to == own || slices.ContainsFunc(s.bindings, func(b route) bool { return b.matches(to) })
	}
	if len(s.bindings) == 0 && own.String() == r.Name {
		out.Matches = nil
	}
	c := &out.Capabilities
	c.Address, c.MaxHold = own.String(), time.Duration(s.ConsumerTimeout)
	if !s.DeadLetterExchange {
		c.Reject = core.RejectDrops
	}
	if s.QueueType == quorum {
		// The delivery count also rises for prefetched messages that are requeued when a consumer
		// closes, although no handler has seen them.
		c.Overcounts, c.MaxDeliveries = true, s.maxDeliveries()
	} else {
		c.Counts = core.CountNone
	}
	if s.Temporary {
		c.Unsettled, c.Durable = core.UnsettledLost, false
		// Use a unique group, because the subscription competes with no other for messages.
		out.Group, out.Queues = fmt.Sprint("temporary ", r.ID), nil
		out.Risks = []pluginapi.Finding{{
			Option: "temporary", Message: "a restart loses unacked messages, and those sent while the service is down", Fix: "replace it with a group",
		}}
	}
	return nil
}

// queueIDs returns the IDs of a queue, one for each configured server.
func queueIDs(set *settings.Settings, queue string) (ids []string) {
	servers, _ := parseServers(set.URL) // cannot fail, because checkSettings has validated the URL
	for _, s := range servers {
		ids = append(ids, queueid.New(fmt.Sprint(s.Host, ":", s.Port), s.Vhost, queue))
	}
	return ids
}

// maxDeliveries returns the maximum number of times that the queue delivers a message, or 0 if
// there is no limit.
func (s *source) maxDeliveries() uint32 { return uint32(s.limit + 1) }
