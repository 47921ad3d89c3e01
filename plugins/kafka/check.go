// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
)

// FindDestination implements [pluginapi.DestinationFinder]. The broker's auto.create.topics.enable
// does not matter, because this transport's requests never allow automatic topic creation.
func (s *session) FindDestination(ctx context.Context, to pluginapi.Target) error {
	if s.settings.AutoCreate {
		return nil
	}
	switch _, err := s.describe(ctx, to.Name); {
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		return &core.Fault{Code: core.FaultNotFound, Message: "there is no such topic; create it, or set auto_create: true"}
	case err != nil:
		return fault("look up the topic", err)
	}
	return nil
}

// FindSource checks that a subscription's topic exists or would be created.
func (s *session) FindSource(ctx context.Context, source pluginapi.Registration) error {
	return s.FindDestination(ctx, pluginapi.Target{Name: source.Name})
}
