// SPDX-License-Identifier: Apache-2.0

package host

import (
	"fmt"
	"log/slog"
	"time"

	"github.com/longshore-go/longshore/host/internal/assembly/durable"
	"github.com/longshore-go/longshore/host/internal/base/lograte"
	"github.com/longshore-go/longshore/internal/plugin/lockfile"
	"github.com/longshore-go/longshore/pluginapi"
)

// Option configures a host; see [New]. Invalid values are reported at startup.
type Option struct {
	name       string
	location   location
	repeatable bool
	set        func(*options) *problem
}

// options holds the applied options. Zero values select the defaults of the components
// that read them.
type options struct {
	logger                *slog.Logger
	journal               durable.Journal
	retention             time.Duration // how long stored dead letters are kept
	lock                  *lockfile.File
	lockErr               error // the error from reading the lock file
	drainLimit            time.Duration
	drainLimitChosen      bool
	publishLimit          time.Duration
	maxWaitingMessages    int
	maxWaitingBytes       int64
	publishWindowMessages int
	publishWindowBytes    int64
	memoryBudget          *int64 // nil selects the default
	stayUp                bool
	outboxAcrossNames     bool
	outboxByKey           bool
	defaults              []Rule
	serviceDefaults       bool     // set by WithJournal and WithServiceDefaults
	fallbacks             []Option // the default options from WithServiceDefaults
	backoffFirst          time.Duration
	backoffMax            time.Duration
	maxCrashes            int
	crashesWithin         time.Duration
	heartbeat             time.Duration
	missedHeartbeats      int
	startTimeout          time.Duration
	connectLimit          time.Duration
	meter                 *guardedMeter // nil without WithMeter
	tracer                Tracer
	plugins               func(endpoint string, p Plugin, settings any) (Plugin, any)
	linked                map[string]pluginapi.Transport // by name; see LinkTransports
	codecs                codecs
	middleware            []func(PublishNext) PublishNext

	findings []Finding // findings that an option adds directly, such as duplicate codecs
}

// defaultConnectLimit allows for DNS, TLS and a slow broker, while still reporting
// a hung startup promptly.
const defaultConnectLimit = 30 * time.Second

// WithLogger sets the host's logger. The default is slog.Default(). The host cuts each attribute at
// 16 KiB.
//
// A record about a message can have these attributes:
//
//   - endpoint, subscription: where the message was read.
//   - name: its topic, if that differs from the subscription's name.
//   - generation: how many times the plugin has been started.
//   - delivery: the delivery's sequence number in the subscription.
//   - attempt: the attempt number, or 0 if it is unknown.
//   - message_id, type: the message's ID and type.
//   - trace_id, span_id: the attempt's span, if tracing is on.
func WithLogger(l *slog.Logger) Option {
	return Option{name: "WithLogger", location: caller(), set: func(o *options) *problem {
		if l == nil || l.Handler() == nil {
			return &problem{"is nil, or has no handler", "pass a logger created with slog.New, or omit the option"}
		}
		o.logger = l
		return nil
	}}
}

// WithJournal stores retries, dead letters, delayed publishes (see [WithDelay]) and
// unpublishable copies in j, so that they survive a crash. It also turns on the defaults of
// [WithServiceDefaults]. A failed message may then exist only in j, so j must outlive the process.
//
// A retry is stored before its delivery is acked, and shutdown does not wait for it. Create j
// with journal.Open, and close it after Run returns. By default there is no journal.
//
// With a journal:
//   - Messages wait on disk, so [WithWaitingLimits] does not limit them.
//   - A message that cannot be published is parked, and tried again after a delay that
//     grows from 5 s to 5 minutes.
//   - A failed write is tried again every second. Meanwhile its delivery stays unacked
//     and the host is not ready.
//
// Stored retries keep a host running after its input has ended, but parked messages do not.
func WithJournal(j Journal) Option {
	return Option{name: "WithJournal", location: caller(), set: func(o *options) *problem {
		if j == nil {
			return &problem{"is nil", "pass a journal, or omit the option"}
		}
		o.journal, o.serviceDefaults = durable.NewJournal(j), true
		return nil
	}}
}

// WithDrainLimit sets the shutdown timeout: the total time allowed for running
// handlers and delayed retries to finish. Handler contexts are cancelled a tenth of
// d before the deadline, or one second before it if that is later. The default is 20 s
// with a journal, and otherwise 0, which means no timeout. The limit also bounds how long
// a rebalance waits for handlers; see [ErrReassigned].
//
// Retries in a journal do not delay shutdown. Without a journal, waiting retries are
// published early, shortly before the deadline, if their destination keeps messages
// after this process exits. The others are lost.
//
// If a source has no acks and the host has a journal, no handler starts after half of d, and the
// journal stores the remaining messages. If messages are still arriving after three quarters of d,
// running handlers are cancelled early, to make room for them. Without a timeout, storing begins
// after 10 s, and receiving ends within 20 s.
//
// Run returns within 2 s of the deadline even if a plugin is frozen. The plugin is killed,
// or left behind if it is in-process, and listed in an [*AbandonedError].
func WithDrainLimit(d time.Duration) Option {
	return Option{name: "WithDrainLimit", location: caller(), set: func(o *options) *problem {
		o.drainLimit, o.drainLimitChosen = d, true
		return atLeast(d, 0)
	}}
}

// WithPublishLimit sets how long the host keeps trying to publish a retry copy or
// dead letter after transient failures, and how long it waits for the receipt of a reply.
// The default is 60 s. Forwards wait without a limit if their destination is fixed, or if
// there is a journal. A reply or forward does not time out while earlier publishes get receipts.
func WithPublishLimit(d time.Duration) Option {
	return Option{name: "WithPublishLimit", location: caller(), set: func(o *options) *problem {
		o.publishLimit = d
		return atLeast(d, 1)
	}}
}

// WithWaitingLimits limits the delayed retries held in memory, by count and by
// bytes. Beyond either limit a delivery stays unsettled instead. The defaults are
// 100,000 messages and 256 MiB. Messages that wait in a journal do not count.
//
// Each retry counts as its payload and headers, plus an eighth for allocator
// rounding, plus about 500 B. Add 600 B if a hook or meter observes it, and 1 KiB while
// it is being published. The garbage collector may need as much memory again.
func WithWaitingLimits(messages int, bytes int64) Option {
	return Option{name: "WithWaitingLimits", location: caller(), set: func(o *options) *problem {
		o.maxWaitingMessages, o.maxWaitingBytes = messages, bytes
		return joinProblems(argAtLeast("messages", messages, 1), argAtLeast("bytes", bytes, 1))
	}}
}

// WithPublishWindow limits each endpoint's unconfirmed publishes, by count and by
// bytes. A quarter is reserved for retry copies and dead letters, so both values
// must be at least 4. The defaults are 1024 messages and 8 MiB. Up to 16 slow
// destinations each get a further window of this size.
func WithPublishWindow(messages int, bytes int64) Option {
	return Option{name: "WithPublishWindow", location: caller(), set: func(o *options) *problem {
		o.publishWindowMessages, o.publishWindowBytes = messages, bytes
		return joinProblems(argAtLeast("messages", messages, 4), argAtLeast("bytes", bytes, 4))
	}}
}

// StayUp keeps the host running after all subscriptions have ended or caught up. By
// default it shuts down at that point.
func StayUp() Option {
	return Option{name: "StayUp", location: caller(), set: func(o *options) *problem {
		o.stayUp = true
		return nil
	}}
}

// WithRestartBackoff sets the delay before a crashed plugin is restarted. The delay
// starts at first and doubles with each crash, with jitter, up to longest. The
// defaults are 250 ms and 30 s.
func WithRestartBackoff(first, longest time.Duration) Option {
	return Option{name: "WithRestartBackoff", location: caller(), set: func(o *options) *problem {
		o.backoffFirst, o.backoffMax = first, longest
		return joinProblems(argAtLeast("first", first, 1), argAtLeast("longest", longest, max(first, 1)))
	}}
}

// WithBreaker shuts down the host when one plugin crashes the given number of times
// within the given period. For an optional endpoint the host keeps running but is
// not ready. The default is 5 crashes in 2 minutes. A restarted plugin that cannot reach its
// broker, or whose credentials are refused, has not crashed: it is tried until it connects.
func WithBreaker(crashes int, within time.Duration) Option {
	return Option{name: "WithBreaker", location: caller(), set: func(o *options) *problem {
		o.maxCrashes, o.crashesWithin = crashes, within
		return joinProblems(argAtLeast("crashes", crashes, 1), argAtLeast("within", within, 1))
	}}
}

// WithHeartbeat sets the interval between plugin health checks, and how many a
// plugin may miss before it is considered hung and killed. The defaults are 1 s and
// 5.
func WithHeartbeat(every time.Duration, missed int) Option {
	return Option{name: "WithHeartbeat", location: caller(), set: func(o *options) *problem {
		o.heartbeat, o.missedHeartbeats = every, missed
		return joinProblems(argAtLeast("every", every, time.Millisecond), argAtLeast("missed", missed, 1))
	}}
}

// WithStartLimit sets the timeout for a plugin to start and describe itself. The
// same timeout then applies to configuring it. The default is 10 s.
func WithStartLimit(d time.Duration) Option {
	return Option{name: "WithStartLimit", location: caller(), set: func(o *options) *problem {
		o.startTimeout = d
		return atLeast(d, 1)
	}}
}

// WithConnectLimit sets the timeout for each attempt to connect an endpoint or open
// a subscription. At startup, it is also how long the host retries a subscription that
// fails to open with a transient error. The default is 30 s.
func WithConnectLimit(d time.Duration) Option {
	return Option{name: "WithConnectLimit", location: caller(), set: func(o *options) *problem {
		o.connectLimit = d
		return atLeast(d, 1)
	}}
}

// WithPublishMiddleware wraps all publishers and requests with ms, the first
// outermost. [To] builds a chain for each publisher, and [New] builds one for all
// requests. Retry copies, dead letters, replies and messages sent by [Forward]
// bypass it.
func WithPublishMiddleware(ms ...func(PublishNext) PublishNext) Option {
	return Option{name: "WithPublishMiddleware", location: caller(), set: func(o *options) *problem {
		o.middleware = ms
		_, c := publishChain(ms)
		return c
	}}
}

// WithPlugins lets tests substitute transports without changing a service's setup
// code. replace receives the arguments of each [Host.Endpoint] call and returns the
// plugin and settings to use instead. Of the originals, only the presence of
// Plugin.Name is validated. Package hosttest uses this option to provide an
// in-memory transport. If it is given more than once, each function receives the
// result of the one before.
func WithPlugins(replace func(endpoint string, p Plugin, settings any) (Plugin, any)) Option {
	return Option{name: "WithPlugins", location: caller(), repeatable: true, set: func(o *options) *problem {
		if replace == nil {
			return &problem{"is nil", "pass a function, or omit the option"}
		}
		earlier := o.plugins
		o.plugins = func(endpoint string, p Plugin, settings any) (Plugin, any) {
			if earlier != nil {
				p, settings = earlier(endpoint, p, settings)
			}
			return replace(endpoint, p, settings)
		}
		return nil
	}}
}

// apply applies opts, fills in defaults and returns any findings.
func (o *options) apply(opts []Option) []Finding {
	var found []Finding
	given := make(map[string]location, len(opts))
	set := func(opt Option) {
		given[opt.name] = opt.location
		if c := opt.set(o); c != nil {
			found = append(found, Finding{Option: opt.name, Message: c.message, Fix: c.fix, Places: locationStrings(opt.location)})
		}
	}
	for _, opt := range opts {
		if opt.set == nil {
			continue
		}
		if first, twice := given[opt.name]; twice && !opt.repeatable {
			found = append(found, Finding{
				Option: opt.name, Message: "given twice", Fix: "keep one of them", Places: locationStrings(first, opt.location),
			})
			continue
		}
		set(opt)
	}
	for _, opt := range o.fallbacks {
		if _, overridden := given[opt.name]; opt.set != nil && !overridden {
			set(opt)
		}
	}
	found = append(found, o.findings...)
	if o.logger == nil {
		o.logger = slog.Default()
	}
	o.logger = lograte.Bounded(o.logger)
	if o.meter != nil {
		o.meter.log = o.logger
	}
	if o.startTimeout <= 0 {
		o.startTimeout = defaultStartTimeout
	}
	if o.connectLimit <= 0 {
		o.connectLimit = defaultConnectLimit
	}
	return found
}

const defaultStartTimeout = 10 * time.Second

func atLeast[N int | int64 | time.Duration](v, least N) *problem {
	if v < least {
		return &problem{fmt.Sprintf("%v is below %v", v, least), fmt.Sprintf("use %v or more, or omit the option", least)}
	}
	return nil
}

// argAtLeast is like atLeast, but names the argument in its message. It suits options with several arguments.
func argAtLeast[N int | int64 | time.Duration](name string, v, least N) *problem {
	c := atLeast(v, least)
	if c != nil {
		c.message = name + " " + c.message
		c.fix = fmt.Sprintf("use %v or more for %s", least, name)
	}
	return c
}

// joinProblems combines the non-nil problems into one, or returns nil.
func joinProblems(cs ...*problem) *problem {
	var all *problem
	for _, c := range cs {
		switch {
		case c == nil:
		case all == nil:
			all = &problem{c.message, c.fix}
		default:
			all.message += ", and " + c.message
			if c.fix != all.fix {
				all.fix += "; " + c.fix
			}
		}
	}
	return all
}

func require(ok bool, message, fix string) *problem {
	if ok {
		return nil
	}
	return &problem{message, fix}
}
