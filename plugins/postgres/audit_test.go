// SPDX-License-Identifier: Apache-2.0

//go:build integration

package postgres_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/pluginapi"
)

func (f *fixture) expectDoctorWarning(text string) {
	f.Helper()
	err := f.connect().(pluginapi.SourceFinder).FindSource(f.Context(), pluginapi.Registration{Name: "t"})
	if finding, _ := errors.AsType[*pluginapi.Finding](err); (finding == nil) != (text == "") || finding != nil && !strings.Contains(finding.Message, text) {
		f.Errorf("got %v, want a warning with %q", err, text)
	}
}

func awaitAdvice(s *servicetest.Service, text string) {
	s.Eventually("health names the cause, and is ready", func() bool {
		h := s.Health()
		return h.Ready && slices.ContainsFunc(h.Problems, func(p host.Problem) bool { return strings.Contains(p.Advice, text) })
	})
}

func TestMessagesWithCachedIDsAreDeliveredAndTheCauseIsNamed(t *testing.T) {
	f := newFixture(t)
	f.db.exec("ALTER TABLE messages ALTER id SET CACHE 20")
	s := f.serve(options{Group: "g"}, servicetest.Always(nil))
	f.produce("1")
	f.newClient().exec("SELECT publish('t', '21')")
	s.AwaitRuns(2)
	f.produce("2")
	servicetest.Expect(t, "runs", s.AwaitRuns(1), "t 1 2")
	awaitAdvice(s, "SET CACHE 1")
	f.expectDoctorWarning("CACHE above 1")
}

func TestMessagesAfterAResetOfTheSequenceAreDeliveredAndTheCauseIsNamed(t *testing.T) {
	f := newFixture(t)
	q := newQueue(f.db, "t")
	q.publish(1, []string{"a", "b", "c"}, 0)
	q.claim(true, 3, 0)
	f.db.exec("TRUNCATE messages, deliveries RESTART IDENTITY")
	f.produce("new")
	f.expectDoctorWarning("has been reset")

	s := f.serve(options{Group: "g"}, servicetest.Always(nil))
	servicetest.Expect(t, "runs", s.AwaitRuns(1), "t 1 new")
	awaitAdvice(s, "RESTART IDENTITY")
	f.awaitRows("SELECT admitted FROM cursors", "(0)")
}

func TestLateCommitIsNotTakenForAReset(t *testing.T) {
	f := newFixture(t)
	q, slow := newQueue(f.db, "t"), newQueue(f.newClient(), "t")
	slow.exec("BEGIN")
	slow.publish(1, []string{"late"}, 0)
	q.publish(2, []string{"leased", "acked"}, 0)
	q.claim(true, 1, 0)
	slow.exec("COMMIT")
	f.expectDoctorWarning("")
}
