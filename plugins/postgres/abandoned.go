// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/longshore-go/longshore/pluginapi"
)

// abandonedQuery describes up to ten abandoned groups of the topic $1, or of all topics if $1 is empty.
const abandonedQuery = `SELECT ARRAY(
	SELECT format(CASE WHEN group_name IS NULL THEN 'the topic %2$s has had messages but no group since %3$s'
		ELSE 'the group %s of the topic %s has had no replica since %s' END, to_json(group_name), to_json(topic), to_char(since, 'YYYY-MM-DD'))
	FROM longshore_queue.abandoned WHERE $1 IN ('', topic) ORDER BY since LIMIT 10)`

// FindDestination warns about an ID sequence that hides messages, and the topic's
// abandoned groups, which retain every message. It also warns if the topic has no group. Every topic exists, so
// that is the only sign of a mistyped name. Dead-letter topics often have no group, so they are exempt.
func (s *session) FindDestination(ctx context.Context, to pluginapi.Target) error {
	if s.schema.isOutdated() {
		return nil // the groups cannot be listed until the first publish migrates the schema
	}
	if err := s.checkTopic(ctx, to.Name); err != nil || to.Subscribed || to.Purpose == pluginapi.PurposeDeadLetter {
		return err
	}
	queues, err := s.Queues(ctx)
	if err != nil || slices.ContainsFunc(queues, func(q pluginapi.Queue) bool { return q.Name == to.Name && q.Group != "" }) {
		return err
	}
	return &pluginapi.Finding{Warning: true, Message: "the topic has no readers, so its messages pile up", Fix: "correct its name, or start its consumer"}
}

// FindSource warns about a misconfigured ID sequence and abandoned groups.
func (s *session) FindSource(ctx context.Context, source pluginapi.Registration) error {
	return s.checkTopic(ctx, source.Name)
}

func (s *session) checkTopic(ctx context.Context, topic string) error {
	if !s.schema.isCurrent() {
		return nil
	}
	switch cachesIDs, hasHidden, err := s.db.audit(ctx, "g.topic = $1", topic); {
	case err != nil:
		return fmt.Errorf("look for hidden messages: %w", err)
	case cachesIDs:
		return &pluginapi.Finding{Warning: true, Message: s.db.inSchema(cacheWarning), Fix: s.db.inSchema(cacheFix)}
	case hasHidden:
		return &pluginapi.Finding{Warning: true, Message: s.db.inSchema(resetWarning), Fix: resetFix}
	}
	return s.findAbandoned(ctx, topic)
}

func (s *session) logAbandoned(ctx context.Context) {
	if err := s.findAbandoned(ctx, ""); err != nil && ctx.Err() == nil {
		s.log.Warn(err.Error())
	}
}

// findAbandoned returns a *pluginapi.Finding if there are abandoned groups.
func (s *session) findAbandoned(ctx context.Context, topic string) error {
	var groups []string
	if err := s.db.call(ctx, abandonedQuery, []any{topic}, &groups); err != nil {
		return fmt.Errorf("look for abandoned groups: %w", err)
	}
	if len(groups) == 0 {
		return nil
	}
	return &pluginapi.Finding{
		Warning: true,
		Message: "unread messages are never deleted, and " + strings.Join(groups, "; "),
		Fix:     s.db.inSchema("start a consumer, or call longshore_queue.remove_group(topic, group_name) for that row of the view longshore_queue.abandoned"),
	}
}
