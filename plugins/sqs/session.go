// SPDX-License-Identifier: Apache-2.0

package sqs

import (
	"context"
	"errors"
	"log/slog"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/sns"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/driver"
	"github.com/longshore-go/longshore/plugins/sqs/settings"
)

// probeName is a dummy queue name and receipt handle, for requests that only test access.
const probeName = "longshore-connection-test"

// session implements driver.Session.
type session struct {
	*publisher

	client *client
	counts redrivenCounts
	log    *slog.Logger
	open   context.Context //nolint:containedctx // ends at Close
	stop   context.CancelFunc
}

func dial(ctx context.Context, e driver.Endpoint[settings.Settings]) (driver.Session, error) {
	cfg, err := loadConfig(ctx, e.Settings)
	if err != nil {
		return nil, err
	}
	s := &session{client: newClient(cfg), log: e.Logger}
	if err := s.probe(ctx); err != nil {
		s.client.transport.CloseIdleConnections()
		return nil, err
	}
	s.open, s.stop = context.WithCancel(context.WithoutCancel(ctx))
	s.publisher = newPublisher(s.open, s.client)
	return s, nil
}

func (s *session) probe(ctx context.Context) error {
	_, err := s.client.findURL(ctx, address{name: probeName})
	switch {
	case hasCode(err, core.FaultNotFound, core.FaultDenied, core.FaultExhausted):
		return nil
	case errors.As(err, new(loginError)):
		return &core.Fault{Code: core.FaultDenied, Message: err.Error()}
	}
	return err
}

// Ping makes no request. It returns any earlier refusal of the credentials, so that the driver reloads them.
// Without this, a refusal during an ack or requeue would not end the session.
func (s *session) Ping(context.Context) error {
	if refusal := s.client.refusal.Load(); refusal != nil {
		return *refusal
	}
	return nil
}

func (s *session) FindDestination(ctx context.Context, target pluginapi.Target) error {
	to, err := parseAddress(target.Name)
	if err != nil {
		return err
	}
	if !to.isTopic {
		_, err := s.client.findURL(ctx, to)
		return riskIfDenied(err)
	}
	r := s.client.request("sns:ListSubscriptionsByTopic", to, shortTimeout)
	out, err := s.client.sns.ListSubscriptionsByTopic(ctx, &sns.ListSubscriptionsByTopicInput{TopicArn: &to.name}, r.snsOptions)
	switch {
	case err != nil:
		return r.convert(err)
	case len(out.Subscriptions) == 0 && out.NextToken == nil:
		return &pluginapi.Finding{Risk: true, Message: "the topic has no subscriptions, so SNS discards its messages", Fix: "subscribe a queue to it"}
	}
	return nil
}

// FindSource checks the queue and the permissions. It also checks the redrive policy, which Inspect has to assume.
func (s *session) FindSource(ctx context.Context, source pluginapi.Registration) error {
	queue, _, err := parseSource(source)
	if err != nil {
		return err
	}
	state, err := s.client.queueState(ctx, queue)
	if err == nil {
		err = s.client.checkPermissions(ctx, queue, state.url)
	}
	if err != nil {
		return riskIfDenied(err)
	}
	if f := state.redrive.check(source); f != nil {
		return f
	}
	if queue.isFIFO() && !source.KeepOrder {
		return &pluginapi.Finding{
			Message: "the queue is FIFO, but several workers or a retry can reorder a group's messages", Fix: "add ByKey and KeepOrder",
		}
	}
	return nil
}

// riskIfDenied turns a denied permission into a Risk finding. Use it for an action that the service needs.
func riskIfDenied(err error) error {
	if f, ok := errors.AsType[*core.Fault](err); ok && f.Code == core.FaultDenied {
		message, fix, _ := strings.Cut(f.Message, "; ")
		return &pluginapi.Finding{Risk: true, Message: message, Fix: fix}
	}
	return err
}

func (s *session) Close(context.Context) error {
	s.stop()
	s.queue.Close()
	s.client.transport.CloseIdleConnections()
	return nil
}
