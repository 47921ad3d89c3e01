// SPDX-License-Identifier: Apache-2.0

package config

// Policy holds a subscription's retry and concurrency settings. Each unset field falls
// back to the endpoint's defaults, then to the top-level defaults, then to the host's.
type Policy struct {
	Retry       string      `json:"retry" doc:"Set to local to retry in this subscription alone, without a requeue or a published copy. With a journal, this is the default unless the transport counts and delays retries itself, as NATS and file groups do. Set it there to see retries in the journal and the console." enum:"local" as:"local, or remove it; max_attempts, backoff and retry_to are separate fields"`
	MaxAttempts int32       `json:"max_attempts" doc:"Attempt limit, including the first delivery. See dead_letter for what happens next. Default: 10 with a journal, 1 on standard input without a journal or dead_letter, and otherwise no limit." min:"1"`
	MaxElapsed  Duration    `json:"max_elapsed" doc:"Stop retrying once this long has passed since the message first failed. It replaces the default attempt limit. Default: no limit." min:"1ms"`
	DeadLetter  *DeadLetter `json:"dead_letter" doc:"Destination for messages that fail permanently. Default: the journal. Without one, set this, unless the broker has a dead-letter queue or the subscription reads standard input."`
	Backoff     *Backoff    `json:"backoff" doc:"Delay between attempts. Default: exponential from 1s to 5m with a journal. Otherwise a failed message is retried at once."`
	Floor       *Duration   `json:"floor" doc:"Upper bound of the growing delay before native requeues that have no attempt limit. 0s disables it. Default: 1s." min:"0s"`
	Snooze      *Snooze     `json:"snooze" doc:"Retry later without counting an attempt when the outcome is snooze, as for exit status 69."`

	Workers         int32            `json:"workers" doc:"Number of messages handled concurrently. Default: 1, in order." min:"1" max:"10000" without:"one"`
	ByKey           string           `json:"by_key" doc:"Header that holds the ordering key, such as partition-key. Messages with the same key are handled one at a time." like:"^[!-~]+$" as:"the name of a header"`
	ByTopic         *bool            `json:"by_topic" doc:"Use the topic on which a message arrived as its ordering key, in place of by_key. Default: false."`
	KeepOrder       *KeepOrder       `json:"keep_order" doc:"Set to true to make later messages of a key wait while one is retried, which implies retry: local. Set to false to let them overtake it. With by_key or by_topic you must choose, unless retry_to, reply or lossy is set."`
	Window          *Window          `json:"window" doc:"Limit on in-flight messages."`
	RateLimit       *RateLimit       `json:"rate_limit" doc:"Limit on handler calls per second, for this subscription in one process."`
	SharedRateLimit *SharedRateLimit `json:"shared_rate_limit" doc:"Limit on handler calls per second that subscriptions share by name. With a PostgreSQL journal it covers all replicas."`
	CircuitBreaker  *CircuitBreaker  `json:"circuit_breaker" doc:"Pause the subscription when too many messages fail. A source such as MQTT can drop new messages meanwhile. Use {} for the defaults."`

	OnUndecodable string `json:"on_undecodable" doc:"Outcome for messages that cannot be decoded or routed. Default: dead_letter. With lossy it is drop, unless types or cloudevents is set." enum:"drop,retry,dead_letter,ack,fail_fast"`
	Lossy         *bool  `json:"lossy" doc:"Allow failed messages to be discarded. The subscription then has no default attempt limit, backoff or place for dead letters, even with a journal. Default: false."`
}

// Defaults holds the values for fields that a subscription does not set.
type Defaults struct {
	Policy
	Exec *ExecDefaults `json:"exec" doc:"Defaults for commands. Entries of on_exit are merged by status."`
}

// ExecDefaults holds the defaults for exec handlers.
type ExecDefaults struct {
	Timeout Duration          `json:"timeout" doc:"Kill a command and its children after this long and retry the message." min:"1ms"`
	OnExit  map[string]string `json:"on_exit" doc:"Outcomes by exit status, overriding the built-in mapping." like:"^([1-9]|[1-9][0-9]|1[0-9][0-9]|2[0-4][0-9]|25[0-5])$" as:"an exit status from 1 to 255" enum:"retry,drop,dead_letter,give_up,snooze,fail_fast"`
}

// The values of Backoff.Kind.
const (
	BackoffConstant    = "constant"
	BackoffLinear      = "linear"
	BackoffExponential = "exponential"
	BackoffDelays      = "delays"
)

// Backoff configures the delay between attempts.
type Backoff struct {
	Kind   string     `json:"kind" doc:"How delays grow: constant repeats first, linear adds first, exponential doubles, delays follows the list. Default: delays if that field is set, otherwise exponential." enum:"constant,linear,exponential,delays"`
	First  Duration   `json:"first" doc:"Delay before the second attempt. Required unless kind is delays." min:"1ms"`
	Max    Duration   `json:"max" doc:"Maximum delay. Required for linear and exponential backoff." min:"1ms"`
	Delays []Duration `json:"delays" doc:"Retry delays in order. The last one repeats." min:"0s"`
	Jitter *float64   `json:"jitter" doc:"Largest fraction randomly subtracted from each delay. Default: 0.15." min:"0" max:"1"`
}

// Snooze configures retries that do not count as attempts.
type Snooze struct {
	Delay Duration `json:"delay" required:"true" doc:"The delay before the handler gets the message again." min:"1ms"`
	Limit int32    `json:"limit" doc:"Maximum snoozes per delivery. Further snoozes count as attempts. Default: 100." min:"1" without:"100"`
	Total Duration `json:"total" doc:"Maximum total snooze time per delivery. Default: 1h." min:"1ms"`
}

// RetryLocal is the only value of Policy.Retry.
const RetryLocal = "local"

// KeepOrder keeps the order of each key through failures. It is a mapping or a boolean.
type KeepOrder struct {
	Off bool // set by keep_order: false

	HoldOnDeadLetter bool `json:"hold_on_dead_letter" doc:"Also hold a key until its dead letter is replayed or deleted. The dead letter must be stored in the journal."`
}

// Window limits a subscription's in-flight messages.
type Window struct {
	Messages int32 `json:"messages" doc:"Maximum number of in-flight messages. By default, it follows the number of workers and the handler's speed." min:"1" without:"the default"`
	Bytes    int64 `json:"bytes" format:"size" doc:"Maximum in-flight bytes of payloads and headers, exceeded by at most one message. Default: 8MiB, or less with a memory budget." min:"1" without:"8 MiB"`
}

// RateLimit limits handler calls per second.
type RateLimit struct {
	PerSecond float64 `json:"per_second" required:"true" doc:"Messages per second (0.1 is one every ten seconds)." min:"0.000001"`
	Burst     int32   `json:"burst" doc:"Number of messages allowed at once after an idle period. Default: 1." min:"1" without:"one"`
}

// SharedRateLimit is a RateLimit that subscriptions and replicas share.
type SharedRateLimit struct {
	Name string `json:"name" required:"true" doc:"Name of the limit, such as the provider that it protects."`
	RateLimit
}

// CircuitBreaker stops reading while too many messages fail.
type CircuitBreaker struct {
	Share   float64  `json:"share" doc:"Failure ratio that opens the breaker. Default: 0.5." min:"0.01" max:"1"`
	Of      int32    `json:"of" doc:"Number of recent messages used for the failure ratio. Default: 20." min:"1" max:"10000" without:"20"`
	Pause   Duration `json:"pause" doc:"Initial pause, doubled after each failed probe. Default: 5s." min:"1ms"`
	Longest Duration `json:"longest" doc:"Maximum pause. Default: 1m." min:"1ms"`
	Probes  int32    `json:"probes" doc:"Consecutive successes needed to close the breaker. Default: 1." min:"1" max:"10000" without:"one"`
}
