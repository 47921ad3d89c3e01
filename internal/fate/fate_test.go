// SPDX-License-Identifier: Apache-2.0

package fate

import (
	"testing"
	"time"

	"pgregory.net/rapid"
)

var (
	plain      = Rules{MaxAttempts: 3, MaxSnoozes: 2, MaxSnoozeTime: time.Hour, PublishTimeout: time.Minute}
	journaled  = Rules{MaxAttempts: 3, MaxSnoozes: 2, MaxSnoozeTime: time.Hour, PublishTimeout: time.Minute, Journal: true}
	queue      = Source{Redelivers: true}
	timedQueue = Source{Redelivers: true, AckTimeout: 20 * time.Second, MaxDeliveries: 10, OwnAddress: true}
	lossy      = Source{DropsOverflow: true}
	storedItem = Source{Origin: FromJournal, Redelivers: true}
	replay     = Source{Origin: FromReplay, Redelivers: true}
)

func TestFailureIsRetriedUntilALimitGivesItUp(t *testing.T) {
	for name, tt := range map[string]struct {
		rules  Rules
		source Source
		c      Failure
		want   Reason
	}{
		"below the attempt limit":       {plain, queue, Failure{Attempt: 2}, NotGivenUp},
		"at the attempt limit":          {plain, queue, Failure{Attempt: 3}, AttemptLimit},
		"unknown attempt":               {plain, queue, Failure{}, NotGivenUp},
		"permanent failure":             {plain, queue, Failure{Attempt: 1, Blame: BlamePermanent}, NeverRetried},
		"within the time limit":         {Rules{MaxElapsed: time.Hour}, queue, Failure{Elapsed: time.Hour - 1}, NotGivenUp},
		"at the time limit":             {Rules{MaxElapsed: time.Hour}, queue, Failure{Elapsed: time.Hour}, TimeLimit},
		"no limit":                      {Rules{}, queue, Failure{Attempt: 1000}, NotGivenUp},
		"dead letters and no limit":     {Rules{DeadLetter: true}, queue, Failure{Attempt: 1}, NoRetries},
		"replay without a limit":        {Rules{}, replay, Failure{Attempt: 1}, NeverRetried},
		"too many snoozes":              {plain, queue, Failure{Attempt: 1, Blame: BlameNobody, Snoozes: 2}, NotGivenUp},
		"and on the last attempt":       {plain, queue, Failure{Attempt: 3, Blame: BlameNobody, Snoozes: 2}, AttemptLimit},
		"snoozed for too long":          {plain, queue, Failure{Attempt: 1, Blame: BlameNobody, Delay: 1, SnoozeTime: time.Hour}, NotGivenUp},
		"snooze past ack timeout":       {plain, timedQueue, Failure{Attempt: 1, Blame: BlameNobody, Delay: 10 * time.Second, Age: 10 * time.Second}, NotGivenUp},
		"publish that cannot wait":      {plain, lossy, Failure{Attempt: 1, Blame: BlameDestination, Handled: true}, NotGivenUp},
		"shutdown with nowhere to wait": {plain, Source{}, Failure{Attempt: 3, Blame: BlameConnection, Leaving: true}, AttemptLimit},
	} {
		t.Run(name, func(t *testing.T) {
			want := Fate{Action: Retry}
			if tt.want != NotGivenUp {
				want = Fate{Action: GiveUp, Reason: tt.want}
			}
			if got := Decide(&tt.rules, &tt.source, &tt.c); got != want {
				t.Errorf("got %+v, want %+v", got, want)
			}
		})
	}
}

func TestShutdownStoresAMessageNearTheDeliveryLimitIfTheJournalCanGiveItUp(t *testing.T) {
	counting := Source{Redelivers: true, MaxDeliveries: 5, CountsReturn: true}
	for name, tt := range map[string]struct {
		rules      Rules
		source     Source
		deliveries uint32
		want       Action
	}{
		"local retries":          {Rules{Journal: true, LocalRetries: true}, counting, 3, WaitInJournal},
		"dead letters":           {Rules{Journal: true, DeadLetter: true}, counting, 3, WaitInJournal},
		"far from the limit":     {Rules{Journal: true, LocalRetries: true}, counting, 2, WaitAtSource},
		"no journal":             {Rules{LocalRetries: true}, counting, 3, WaitAtSource},
		"the source gives it up": {Rules{Journal: true}, counting, 3, WaitAtSource},
		"returning is free":      {Rules{Journal: true, LocalRetries: true}, Source{Redelivers: true, MaxDeliveries: 5}, 3, WaitAtSource},
	} {
		if got := Decide(&tt.rules, &tt.source, &Failure{Blame: BlameNobody, Leaving: true, Deliveries: tt.deliveries}); got.Action != tt.want {
			t.Errorf("%s: got %v, want %v", name, got.Action, tt.want)
		}
	}
}

func TestWhereAMessageWaits(t *testing.T) {
	for name, tt := range map[string]struct {
		rules  Rules
		source Source
		c      Failure
		want   Action
	}{
		"snooze":                        {plain, queue, Failure{Blame: BlameNobody, Snoozes: 1}, Snooze},
		"snooze at shutdown":            {plain, queue, Failure{Blame: BlameNobody, Snoozes: 2, Leaving: true}, WaitAtSource},
		"short outage":                  {journaled, queue, Failure{Blame: BlameDestination, Refused: time.Minute - 1, Outage: time.Hour, Age: time.Hour}, WaitUnacked},
		"destination down for a minute": {journaled, queue, Failure{Blame: BlameDestination, Refused: time.Minute}, WaitInJournal},
		"full quota of a chosen topic":  {journaled, queue, Failure{Blame: BlameDestination, Handled: true, OverQuota: true}, WaitInJournal},
		"without a journal":             {plain, queue, Failure{Blame: BlameDestination, Refused: time.Hour}, WaitUnacked},
		"broker unreachable":            {journaled, queue, Failure{Blame: BlameConnection, Outage: time.Hour}, WaitUnacked},
		"database down":                 {journaled, queue, Failure{Blame: BlameDependency, Age: time.Hour}, WaitUnacked},
		"early in an ack timeout":       {journaled, timedQueue, Failure{Blame: BlameConnection, Age: 5*time.Second - 1}, WaitUnacked},
		"a quarter of an ack timeout":   {journaled, timedQueue, Failure{Blame: BlameConnection, Age: 5 * time.Second}, WaitInJournal},
		"old message, new outage":       {journaled, timedQueue, Failure{Blame: BlameConnection, Handled: true, Age: 15 * time.Second}, WaitUnacked},
		"far from the delivery limit":   {plain, timedQueue, Failure{Blame: BlameConnection, Age: time.Hour, Deliveries: 7}, WaitUnacked},
		"near the delivery limit":       {plain, timedQueue, Failure{Blame: BlameConnection, Age: time.Hour, Deliveries: 8}, WaitInQueue},
		"already going to its queue":    {plain, timedQueue, Failure{Blame: BlameConnection, Age: time.Hour, Deliveries: 8, Renewing: true}, WaitUnacked},
		"probe near the delivery limit": {plain, timedQueue, Failure{Probe: true, Deliveries: 8}, WaitInQueue},
		"lossy source":                  {journaled, lossy, Failure{Blame: BlameDependency}, WaitInJournal},
		"publish on a lossy source":     {journaled, lossy, Failure{Blame: BlameConnection, Handled: true}, WaitUnacked},
		"after a second":                {journaled, lossy, Failure{Blame: BlameConnection, Handled: true, Outage: time.Second}, WaitInJournal},
		"lossy source and no journal":   {plain, lossy, Failure{Blame: BlameDependency, Snoozes: 2}, WaitUnacked},
		"shutdown without redelivery":   {journaled, Source{}, Failure{Blame: BlameConnection, Handled: true, Leaving: true}, WaitInJournal},
		"stored publish":                {journaled, storedItem, Failure{Blame: BlameDestination, Handled: true}, WaitInJournal},
		"stored retry, database down":   {journaled, storedItem, Failure{Blame: BlameDependency}, WaitUnacked},
		"replay":                        {journaled, replay, Failure{Blame: BlameDestination, Refused: time.Hour}, WaitUnacked},
	} {
		t.Run(name, func(t *testing.T) {
			tt.c.Attempt = 3 // use the last attempt, so that a counted failure would reach the attempt limit
			if got := Decide(&tt.rules, &tt.source, &tt.c); got.Action != tt.want {
				t.Errorf("got %+v, want the action %d", got, tt.want)
			}
		})
	}
}

func TestOutageUsesNoAttemptIfThereIsAJournal(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		rules, source, c := rapid.Make[Rules]().Draw(t, "rules"), rapid.Make[Source]().Draw(t, "source"), rapid.Make[Failure]().Draw(t, "case")
		rules.Journal = true
		source.Origin = rapid.SampledFrom([]Origin{FromBroker, FromJournal, FromReplay}).Draw(t, "origin")
		source.Redelivers = source.Redelivers || source.Origin != FromBroker
		c.Blame = rapid.SampledFrom([]Blame{BlameDestination, BlameConnection, BlameDependency}).Draw(t, "blame")
		if got := Decide(&rules, &source, &c); !got.Action.Waits() || got.Action == Snooze {
			t.Errorf("got %+v, want a wait without a limit", got)
		}
	})
}
