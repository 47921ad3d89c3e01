// SPDX-License-Identifier: Apache-2.0

package fate

// LogLevel is the level of a log step.
type LogLevel uint8

// The levels of log steps.
const (
	LevelNone     LogLevel = iota
	LevelInfo              // logged at info level
	LevelWarn              // logged at warn level
	LevelWarnOnce          // logged once per subscription
	LevelError             // logged at error level
)

// LogCode is the "code" attribute of a log record. See docs/reference/log-codes.md.
type LogCode uint8

// The log codes.
const (
	LogNone        LogCode = iota
	LogUnsettled           // L-UNS: the transport cannot apply the outcome
	LogCapDead             // L-CAP-DL: attempt limit reached, message dead-lettered
	LogCapReject           // L-CAP-RJ: attempt limit reached, no dead-letter destination
	LogLost                // L-LOST: a copy could not be published and is lost
	LogDelay               // L-DELAY: the requested delay is not possible
	LogDecode              // L-DEC: the message could not be decoded
	LogPanic               // L-PAN: the handler panicked
	LogFailFast            // L-FF: a failed message shuts down the service
	LogReply               // L-REPLY: the reply could not be published
	LogStream              // L-STREAM: a receive error unrelated to any one message
	LogEnd                 // L-END: the subscription ended
	LogLength              // L-LEN: a batch handler returned the wrong number of results
	LogDeclared            // L-DECL: the retry policy, logged at startup
	LogAbandoned           // L-ABND: waiting copies were abandoned at shutdown
	LogNack                // L-NACK: a requeue failed
	LogHeld                // L-HELD: deliveries match no subscription
	LogError               // L-ERR: the handler returned an error
	LogCopy                // L-COPY: a copy could not be published, and a fallback was used
	LogDouble              // L-DBL: the ack failed after the copy was confirmed, so a duplicate is possible
	LogRefused             // L-REF: RetryToFunc gave no usable destination, or a dead letter was requested without DeadLetterTo
	LogCheck               // L-CHECK: a configuration warning
	LogCount               // L-COUNT: the retry count header is malformed
	LogUnrouted            // L-UNR: a copy was published to a destination with no consumer
	LogJournal             // L-JOURNAL: the journal failed, recovered, or holds rows for an unknown endpoint
	LogFull                // L-FULL: the memory for waiting retries is full
	LogEarly               // L-EARLY: shutdown published waiting retries before they were due
	LogReplay              // L-REPLAY: a replay of stored dead letters began, ended or was stopped
	LogExpired             // L-EXPIRED: stored dead letters were deleted after their retention
	LogCrash               // L-CRASH: the previous run crashed, or a message was identified as the cause of crashes
	LogAdmin               // L-ADMIN: a request to the admin API changed or exported something
	LogReassigned          // L-REASSIGN: handlers were cancelled, or messages wait, because another replica may get their messages
	LogStall               // L-STALL: work has made no progress for a minute, or has resumed
	LogSlow                // L-SLOW: a handler has run for a minute
	LogDestination         // L-DESTINATION: a destination refuses messages or does not answer, or works again
	LogProblem             // L-PROBLEM: an entry of the problem list began, became critical or ended
)
