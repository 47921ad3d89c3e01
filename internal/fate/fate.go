// SPDX-License-Identifier: Apache-2.0

package fate

import "time"

// Rules are the settings of a subscription that Decide reads.
type Rules struct {
	MaxAttempts    uint32        // the attempt limit; 0 means none
	MaxElapsed     time.Duration // the time limit since the first failure; 0 means none
	DeadLetter     bool          // there is a destination for dead letters
	MaxSnoozes     int
	MaxSnoozeTime  time.Duration
	PublishTimeout time.Duration
	Journal        bool // a journal is configured
	LocalRetries   bool // the host, not the source, counts attempts and decides when to give up
	RetriesInPlace bool // a message stays unacked between its attempts
}

// Origin is where a delivery comes from.
type Origin uint8

// The origins.
const (
	FromBroker  Origin = iota
	FromJournal        // a stored retry
	FromReplay         // a replayed dead letter
)

// Source describes how the source of a delivery behaves.
type Source struct {
	Origin        Origin
	Redelivers    bool          // the source redelivers a message that gets no verdict
	DropsOverflow bool          // the source discards new messages if the host is slow to read them
	AckTimeout    time.Duration // the time until an unacked message is redelivered; 0 if there is none, or the host extends it
	MaxDeliveries uint32        // the source discards a message after this many deliveries; 0 for no limit
	CountsReturn  bool          // this delivery counts toward MaxDeliveries even if it is returned unhandled
	OwnAddress    bool          // a message can be published to this subscription alone
}

// Blame is the cause of a failure.
type Blame uint8

// The causes of a failure. The last three are outages, which are not the message's fault.
const (
	BlameMessage     Blame = iota // another attempt may succeed
	BlamePermanent                // the handler or an OnError rule has ruled out another attempt
	BlameNobody                   // the handler has asked for a snooze
	BlameDestination              // a destination accepts nothing, although its broker is reachable
	BlameConnection               // the broker of a destination is unreachable
	BlameDependency               // a database or schema registry fails, or a destination is slow
)

// Failure describes one failure.
type Failure struct {
	Blame      Blame
	Attempt    uint64        // the attempt number, starting at 1; 0 if unknown
	Elapsed    time.Duration // the time since the message first failed
	Age        time.Duration // the time since this delivery arrived
	Deliveries uint32        // the delivery count that the source reports

	Delay      time.Duration // the snooze that the handler requested, with BlameNobody
	Snoozes    int
	SnoozeTime time.Duration // the total duration of the earlier snoozes

	Outage    time.Duration // how long the outage has lasted, if that is known
	Refused   time.Duration // with BlameDestination: how long the destination has been refusing messages
	OverQuota bool          // with BlameDestination: a full quota has refused a publish to a topic that the message chose
	Handled   bool          // the handler has succeeded, so only its publishes are left
	OneType   bool          // the handler of this message's type cannot start, and other types have their own
	Leaving   bool          // the host must give up the delivery now, as at shutdown
	Renewing  bool          // the blocked publish is the republish that WaitInQueue asked for
	Probe     bool          // the delivery tests an open circuit breaker, and stays unacked if it fails
}

// Action is what happens to the message.
type Action uint8

// The actions. Snooze and all later ones do not use an attempt.
const (
	None          Action = iota // nothing has failed; Decide never returns it
	Retry                       // use an attempt
	GiveUp                      // dead-letter, reject or drop the message
	Snooze                      // wait unacked, within the snooze limits
	WaitUnacked                 // wait unacked for an outage to end
	WaitInJournal               // store and ack the message, or return a stored one to the journal
	WaitInQueue                 // republish the message to its subscription and ack it, which resets its delivery count
	WaitAtSource                // send no verdict, so that the source redelivers it
)

// Waits reports whether the message waits without using an attempt.
func (a Action) Waits() bool { return a >= Snooze }

// Reason says why a message is given up.
type Reason uint8

// The reasons.
const (
	NotGivenUp   Reason = iota
	NeverRetried        // the failure is permanent, or a replayed message failed and there is no limit
	TimeLimit
	AttemptLimit
	NoRetries // the policy has a dead-letter destination and no limit, so it dead-letters every failure
)

// Fate is the result of Decide.
type Fate struct {
	Action Action
	Reason Reason        // set if Action is GiveUp
	Delay  time.Duration // the time until the next try, if the message waits
	// Refuge is the action to take once the outage has lasted for Patience, such as WaitInJournal. It is
	// None if the message stays unacked however long the outage lasts.
	Refuge   Action
	Patience time.Duration
	// Urgent means that the source loses or repeats messages if they stay unacked for long.
	Urgent bool
}

// Decide returns the fate of a message after a failure. It is a pure function.
func Decide(r *Rules, s *Source, c *Failure) Fate {
	if f := wait(r, s, c); f.Action.Waits() {
		return f
	}
	if c.Probe && c.Blame != BlamePermanent && nearDeliveryLimit(s, c) {
		// The ack timeouts of a long outage would otherwise make the source discard the message.
		return Fate{Action: WaitInQueue}
	}
	if reason := giveUp(r, s, c); reason != NotGivenUp {
		return Fate{Action: GiveUp, Reason: reason}
	}
	if r.RetriesInPlace && c.Deliveries > 1 && !c.Handled && nearDeliveryLimit(s, c) {
		// A long series of retries can also reach the delivery limit. A first delivery is not republished,
		// because the message would then skip every retry delay.
		return Fate{Action: WaitInQueue}
	}
	return Fate{Action: Retry}
}

// IsLast reports whether an attempt reaches the attempt limit.
func (r *Rules) IsLast(attempt uint64) bool {
	return r.MaxAttempts > 0 && attempt >= uint64(r.MaxAttempts)
}

// IsOver reports whether an attempt is past the attempt limit, so that its handler must not run.
func (r *Rules) IsOver(attempt uint64) bool { return attempt > 0 && r.IsLast(attempt-1) }

// IsLate reports whether a message that first failed this long ago is given up at its next failure.
func (r *Rules) IsLate(elapsed time.Duration) bool {
	return r.MaxElapsed > 0 && elapsed >= r.MaxElapsed
}

// Limited reports whether the attempts are limited in number or time.
func (r *Rules) Limited() bool { return r.MaxAttempts > 0 || r.MaxElapsed > 0 }

func giveUp(r *Rules, s *Source, c *Failure) Reason {
	switch {
	case c.Blame == BlamePermanent:
		return NeverRetried
	case r.IsLate(c.Elapsed):
		return TimeLimit
	case r.IsLast(c.Attempt):
		return AttemptLimit
	case r.Limited():
		return NotGivenUp
	case r.DeadLetter:
		return NoRetries
	case s.Origin == FromReplay:
		return NeverRetried
	}
	return NotGivenUp
}
