// SPDX-License-Identifier: Apache-2.0

package host

import (
	"fmt"
	"log/slog"
	"time"

	"github.com/longshore-go/longshore/internal/lockfile"
)

// Option configures a host; see [New]. Invalid values are reported at startup.
type Option struct {
	name  string
	place place
	many  bool // it may be given several times
	set   func(*options) *problem
}

// options are a host's options, resolved. Zero numbers are the defaults of
// those who use them.
type options struct {
	logger        *slog.Logger
	journal       Journal
	retention     time.Duration // of stored dead letters
	lock          *lockfile.File
	lockErr       error // from reading it
	drainLimit    time.Duration
	publishLimit  time.Duration
	waitMessages  int
	waitBytes     int64
	windowCount   int
	windowBytes   int64
	stayUp        bool
	defaults      []Rule
	backoffFirst  time.Duration
	backoffMax    time.Duration
	crashes       int
	crashesWithin time.Duration
	heartbeat     time.Duration
	missed        int
	startLimit    time.Duration
	connectLimit  time.Duration
	meter         *guardedMeter // nil = nobody is told
	tracer        Tracer
	plugins       func(endpoint string, p Plugin, settings any) (Plugin, any)
	codecs        codecs
	middleware    []func(PublishNext) PublishNext

	found []Finding // what options found beside what set returned
}

// defaultConnectLimit allows for DNS, TLS and a slow broker, while still reporting
// a hung startup promptly.
const defaultConnectLimit = 30 * time.Second

// WithLogger sets the host's logger. The default is slog.Default().
func WithLogger(l *slog.Logger) Option {
	return Option{name: "WithLogger", place: caller(), set: func(o *options) *problem {
		if l == nil || l.Handler() == nil {
			return &problem{"is nil, or has no handler", "pass a logger created with slog.New, or omit the option"}
		}
		o.logger = l
		return nil
	}}
}

// WithJournal stores delayed retries, delayed publishes (see [WithDelay]) and
// unpublishable copies in j, so that they survive a crash. A retry is stored before its
// delivery is acked, and shutdown does not wait for it. Create j with journal.Open, and
// close it after Run returns. By default there is no journal.
//
// With a [BatchJournal], such as that of journal.Open:
//   - Messages wait on disk, so [WithWaitingLimits] does not limit them.
//   - A message that cannot be published is parked, and tried again after a delay that
//     grows from 5 s to 5 minutes.
//   - A failed write is tried again every second. Meanwhile its delivery stays unacked
//     and the host is not ready.
func WithJournal(j Journal) Option {
	return Option{name: "WithJournal", place: caller(), set: func(o *options) *problem {
		o.journal = j
		if j == nil {
			return &problem{"is nil", "pass a journal, or omit the option"}
		}
		return nil
	}}
}

// WithDrainLimit sets the shutdown timeout: the total time allowed for running
// handlers and delayed retries to finish. Handler contexts are cancelled a tenth of
// d before the deadline, or one second before it if that is later. The default, 0,
// means no timeout.
//
// Retries in a journal do not delay shutdown. Without a journal, waiting retries are
// published early, shortly before the deadline, if their destination keeps messages
// after this process exits. The others are lost.
//
// Run returns within 2 s of the deadline even if a plugin is frozen. The plugin is killed,
// or left behind if it is in-process, and listed in an [*AbandonedError].
func WithDrainLimit(d time.Duration) Option {
	return Option{name: "WithDrainLimit", place: caller(), set: func(o *options) *problem {
		o.drainLimit = d
		return atLeast(d, 0)
	}}
}

// WithPublishLimit sets how long the host keeps trying to publish a retry copy or
// dead letter after transient failures. The default is 60 s.
func WithPublishLimit(d time.Duration) Option {
	return Option{name: "WithPublishLimit", place: caller(), set: func(o *options) *problem {
		o.publishLimit = d
		return atLeast(d, 1)
	}}
}

// WithWaitingLimits limits the delayed retries held in memory, by count and by
// bytes. Beyond either limit a delivery stays unsettled instead. The defaults are
// 100,000 messages and 256 MiB. Messages that wait in a [BatchJournal] do not count.
//
// Each retry counts as its payload and headers, plus an eighth for allocator
// rounding, plus about 500 B. Add 600 B if a hook or meter observes it, and 1 KiB while
// it is being published. The garbage collector may need as much memory again.
func WithWaitingLimits(messages int, bytes int64) Option {
	return Option{name: "WithWaitingLimits", place: caller(), set: func(o *options) *problem {
		o.waitMessages, o.waitBytes = messages, bytes
		return allOf(number("messages", messages, 1), number("bytes", bytes, 1))
	}}
}

// WithPublishWindow limits each endpoint's unconfirmed publishes, by count and by
// bytes. A quarter is reserved for retry copies and dead letters, so both values
// must be at least 4. The defaults are 1024 messages and 8 MiB.
func WithPublishWindow(messages int, bytes int64) Option {
	return Option{name: "WithPublishWindow", place: caller(), set: func(o *options) *problem {
		o.windowCount, o.windowBytes = messages, bytes
		return allOf(number("messages", messages, 4), number("bytes", bytes, 4))
	}}
}

// StayUp keeps the host running after all subscriptions have ended or caught up. By
// default it shuts down at that point.
func StayUp() Option {
	return Option{name: "StayUp", place: caller(), set: func(o *options) *problem {
		o.stayUp = true
		return nil
	}}
}

// WithRestartBackoff sets the delay before a crashed plugin is restarted. The delay
// starts at first and doubles with each crash, with jitter, up to longest. The
// defaults are 250 ms and 30 s.
func WithRestartBackoff(first, longest time.Duration) Option {
	return Option{name: "WithRestartBackoff", place: caller(), set: func(o *options) *problem {
		o.backoffFirst, o.backoffMax = first, longest
		return allOf(number("first", first, 1), number("longest", longest, max(first, 1)))
	}}
}

// WithBreaker shuts down the host when one plugin crashes the given number of times
// within the given period. For an optional endpoint the host keeps running but is
// not ready. The default is 5 crashes in 2 minutes. A restarted plugin that cannot reach its
// broker, or whose credentials are refused, has not crashed: it is tried until it connects.
func WithBreaker(crashes int, within time.Duration) Option {
	return Option{name: "WithBreaker", place: caller(), set: func(o *options) *problem {
		o.crashes, o.crashesWithin = crashes, within
		return allOf(number("crashes", crashes, 1), number("within", within, 1))
	}}
}

// WithHeartbeat sets the interval between plugin health checks, and how many a
// plugin may miss before it is considered hung and killed. The defaults are 1 s and
// 5.
func WithHeartbeat(every time.Duration, missed int) Option {
	return Option{name: "WithHeartbeat", place: caller(), set: func(o *options) *problem {
		o.heartbeat, o.missed = every, missed
		return allOf(number("every", every, time.Millisecond), number("missed", missed, 1))
	}}
}

// WithStartLimit sets the timeout for a plugin to start and describe itself. The
// same timeout then applies to configuring it. The default is 10 s.
func WithStartLimit(d time.Duration) Option {
	return Option{name: "WithStartLimit", place: caller(), set: func(o *options) *problem {
		o.startLimit = d
		return atLeast(d, 1)
	}}
}

// WithConnectLimit sets the timeout for each attempt to connect an endpoint or open
// a subscription. The default is 30 s.
func WithConnectLimit(d time.Duration) Option {
	return Option{name: "WithConnectLimit", place: caller(), set: func(o *options) *problem {
		o.connectLimit = d
		return atLeast(d, 1)
	}}
}

// WithPublishMiddleware wraps all publishers and requests with ms, the first
// outermost. [To] builds a chain for each publisher, and [New] builds one for all
// requests. Retry copies, dead letters, replies and messages sent by [Forward]
// bypass it.
func WithPublishMiddleware(ms ...func(PublishNext) PublishNext) Option {
	return Option{name: "WithPublishMiddleware", place: caller(), set: func(o *options) *problem {
		o.middleware = ms
		_, c := publishChain(ms)
		return c
	}}
}

// WithPlugins lets tests substitute transports without changing a service's setup
// code. replace receives the arguments of each [Host.Endpoint] call and returns the
// plugin and settings to use instead. Of the originals, only the presence of
// Plugin.Name is validated. Package hosttest uses this option to provide an
// in-memory transport.
func WithPlugins(replace func(endpoint string, p Plugin, settings any) (Plugin, any)) Option {
	return Option{name: "WithPlugins", place: caller(), set: func(o *options) *problem {
		o.plugins = replace
		if replace == nil {
			return &problem{"is nil", "pass a function, or omit the option"}
		}
		return nil
	}}
}

// apply sets the options and returns what is wrong with them.
func (o *options) apply(opts []Option) []Finding {
	var found []Finding
	given := make(map[string]place, len(opts))
	for _, opt := range opts {
		if opt.set == nil {
			continue
		}
		if first, twice := given[opt.name]; twice && !opt.many {
			found = append(found, Finding{
				Option: opt.name, Message: "given twice", Fix: "keep one of them", Places: places(first, opt.place),
			})
			continue
		}
		given[opt.name] = opt.place
		if c := opt.set(o); c != nil {
			found = append(found, Finding{Option: opt.name, Message: c.message, Fix: c.fix, Places: places(opt.place)})
		}
	}
	found = append(found, o.found...)
	if o.logger == nil {
		o.logger = slog.Default()
	}
	if o.meter != nil {
		o.meter.log = o.logger
	}
	if o.startLimit <= 0 {
		o.startLimit = defaultStartLimit
	}
	if o.connectLimit <= 0 {
		o.connectLimit = defaultConnectLimit
	}
	return found
}

// defaultStartLimit is the limit of one plugin's start.
const defaultStartLimit = 10 * time.Second

// atLeast reports a value below least.
func atLeast[N int | int64 | time.Duration](v, least N) *problem {
	if v < least {
		return &problem{fmt.Sprintf("%v is below %v", v, least), fmt.Sprintf("use %v or more, or omit the option", least)}
	}
	return nil
}

// number reports one of several numbers below least.
func number[N int | int64 | time.Duration](what string, v, least N) *problem {
	c := atLeast(v, least)
	if c != nil {
		c.message = what + " " + c.message
		c.fix = fmt.Sprintf("use %v or more for %s", least, what)
	}
	return c
}

// allOf combines the non-nil problems into one, or returns nil.
func allOf(cs ...*problem) *problem {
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

// unless returns a problem if holds is false.
func unless(holds bool, message, fix string) *problem {
	if holds {
		return nil
	}
	return &problem{message, fix}
}
