// SPDX-License-Identifier: Apache-2.0

package diagnosis

import "fmt"

// This file has the texts for problems of handlers, and of the host as a whole.

// Where the retries of a HandlersFailing finding wait.
const (
	AtBroker  = "broker"
	InJournal = "journal"
	InMemory  = "memory"
)

var retriesWait = map[string]string{
	AtBroker:  "The retries wait at the broker, not in the journal.",
	InJournal: "The retries wait in the journal.",
	InMemory:  "The retries wait in the service's memory, so the journal does not list them.",
	"":        "The failed messages are not retried.",
}

const fixHandler = "Read the latest error, and fix the handler or the service that it calls."

// In f, Count is the recent calls that failed, Total all recent calls, and Detail where the retries wait.
// Waiting is set if the failures have stopped the subscription. Cause is the message's ID if only
// one has failed.
func describeHandlersFailing(f *Finding) text {
	share := fmt.Sprintf("%d of its last %d calls failed (%d%%).", f.Count, f.Total, 100*f.Count/max(f.Total, 1))
	where := retriesWait[f.Detail]
	var next string
	switch {
	case f.Messages == InDeadLetters:
		where = "The failed messages become dead letters, which you can replay."
		next = "Then replay the dead letters."
	case f.Detail != "":
		next = f.pauseAdvice("Meanwhile, pause the subscription in the console or with longshore pause, so that its messages do not run out of attempts.")
	}
	var stopped string
	if f.Waiting != "" {
		stopped = sentences("New messages wait too.", f.unreadText(""))
	}
	if f.Cause != "" {
		return text{
			headline: fmt.Sprintf("One message keeps failing in %s", name(f.Subscription)),
			impact:   sentences(fmt.Sprintf("Message %s has failed %d times in a row. No other has failed.", name(f.Cause), f.Count), where, stopped),
			advice:   "Read its error, and search the log for its ID. Fix the handler if the message is valid.",
		}
	}
	return text{
		headline: fmt.Sprintf("The handler of %s is failing", name(f.Subscription)),
		impact:   sentences(share, where, stopped),
		advice:   sentences(fixHandler, next),
	}
}

func describeHandlerDown(f *Finding) text {
	return text{
		headline: fmt.Sprintf("The command of %s cannot start", name(f.Subscription)),
		impact:   sentences("Its messages wait without using attempts.", f.unreadText("")),
		advice: "Read the error, and fix the command or what it connects to at startup. The service keeps trying to start it. " +
			"If a variable in its environment has changed, such as a password, restart the service.",
	}
}

func describeCircuitOpen(f *Finding) text {
	return text{
		headline: fmt.Sprintf("Handler failures have opened the circuit breaker of %s", name(f.Subscription)),
		impact:   sentences("Its messages wait in the broker. Now and then, a few run as a test.", f.unreadText("")),
		advice:   fixHandler + " The breaker then closes by itself.",
	}
}

func describePaused(f *Finding) text {
	when := "Once the reason for the pause is gone"
	if f.DropsOverflow {
		when = "As soon as you can"
	}
	return text{
		headline: fmt.Sprintf("Subscription %s is paused", name(f.Subscription)),
		impact:   sentences("Its messages and retries wait.", f.unreadText("They are safe until the broker's retention ends, or the journal's disk is full.")),
		advice:   when + ", choose Resume in the console, or run longshore resume.",
	}
}

// f.Count is the messages in flight, and f.Total the calls that have ended in the last minute.
func describeHandlerSlow(f *Finding) text {
	t := text{
		headline: fmt.Sprintf("A handler of %s is slow or hung", name(f.Subscription)),
		impact:   "It occupies a worker, so other messages may wait. Its own message is safe.",
		advice:   "Search the log for the code L-SLOW, which names the message. If the handler is hung, restart its replica, and give the handler a timeout.",
	}
	if f.Total == 0 && f.Count > 1 {
		t.impact = fmt.Sprintf("No call has finished for a minute, while %d messages are running or waiting. %s", f.Count, f.unreadText("They are safe."))
	}
	return t
}

// f.Detail is the reason, and f.Cause its fix if one is known.
func describeBlocked(f *Finding) text {
	t := text{
		headline: fmt.Sprintf("Subscription %s has stopped reading", name(f.Subscription)),
		impact:   sentences("It holds as many unfinished messages as it may, and the rest wait at the broker.", sentence(f.Detail), f.unreadText("")),
		advice:   "Fix what its unfinished messages wait for. Reading then continues.",
	}
	if f.Cause != "" {
		t.advice = sentence(f.Cause)
	}
	return t
}

func describeUnacked(f *Finding) text {
	return text{
		headline: fmt.Sprintf("%s left unacked in %s", count(f.Count, "failed message was", "failed messages were"), name(f.Subscription)),
		impact:   "They return only after a reconnect, and the broker may stop delivering.",
		advice:   "Set MaxAttempts (max_attempts), so that failed messages are retried.",
	}
}

func describeDiscarded(f *Finding) text {
	return text{
		headline: fmt.Sprintf("Subscription %s has discarded %s", name(f.Subscription), count(f.Count, "message", "messages")),
		impact:   "No dead letter was kept, so there is nothing to replay.",
		advice: sentences("Unless the handler drops messages on purpose, make the subscription store dead letters, and ask the producer to resend.",
			f.pauseAdvice("Until then, stop further losses with longshore pause.")),
	}
}

// f.Detail is the size of the memory budget.
func describeMemoryShort(f *Finding) text {
	return text{
		headline: "The memory budget holds back " + f.Waiting,
		impact:   "Fewer messages are handled at once. The others wait safely, without using attempts.",
		advice:   fmt.Sprintf("The budget is %s. If the service is too slow, give it more memory or add replicas.", f.Detail),
	}
}

// The causes of a Backlog finding.
const (
	RateLimited = "rate_limit"
	Spooling    = "spooling"   // the subscription's messages wait in the journal for its handler
	Forwarding  = "forwarding" // the subscription's messages wait in the journal for the endpoint in Detail
)

func describeBacklog(f *Finding) text {
	if f.Cause == Forwarding {
		return text{
			headline: fmt.Sprintf("Subscription %s is waiting to publish to %s", name(f.Subscription), name(f.Detail)),
			impact:   count(f.Count, "message waits", "messages wait") + " safely in the journal.",
			advice:   "If the number keeps rising, check the speed of that endpoint's link, and the journal's disk space.",
		}
	}
	t := text{
		headline: fmt.Sprintf("Subscription %s is falling behind", name(f.Subscription)),
		impact:   fmt.Sprintf("%d messages wait in the broker, and the number is rising. They are safe until its retention ends.", f.Count),
		advice:   "Look for a slow database, API or destination behind the handler. Otherwise add workers or replicas.",
	}
	switch f.Cause {
	case RateLimited:
		t.advice = "Its rate limit is lower than the rate of new messages. Raise the limit, unless this is a burst."
	case Spooling:
		t.impact = fmt.Sprintf("%d messages wait in the journal for the handler, and the number is rising. They are safe until its disk is full.", f.Count)
	}
	return t
}

func describeStarting(*Finding) text {
	return text{"The service is starting", "No messages are handled yet.", "Wait. If it takes long, read the log."}
}

func describeStopping(f *Finding) text {
	t := text{"The service is shutting down", "It takes no new messages.", "Wait for the running handlers to finish."}
	if f.Error != "" {
		t.headline, t.advice = "An error has stopped the service", "Read the error and fix its cause. Then start the service again."
	}
	return t
}

func describeUnknown(f *Finding) text {
	return text{
		headline: fmt.Sprintf("A newer replica reports the problem %q", f.Kind),
		impact:   "This release cannot describe it.",
		advice:   "Open the console of that replica.",
	}
}
