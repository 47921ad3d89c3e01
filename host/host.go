// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/internal/plugin/process"
)

// Host runs a service's endpoints, subscriptions and publishers. Create one with
// [New]; methods panic on a nil or zero Host.
//
// Register everything from a single goroutine, then call [Host.Run] once. All other
// methods are safe for concurrent use.
type Host struct {
	options       options
	endpoints     []*Endpoint
	byName        map[string]*Endpoint
	publishers    []*publisher
	findings      []Finding   // problems found during registration
	registrations int         // number of registration calls
	mergedAt      int         // value of registrations when mergeDefaults last ran
	mergeFindings []Finding   // cached result of mergeDefaults
	requestChain  PublishNext // middleware and tracing for requests; nil without either

	mu        sync.Mutex
	runCalled bool
	abortCtx  context.Context // cancelled by Abort
	abort     context.CancelFunc
	run       atomic.Pointer[run] // set after startup, and cleared when Run returns

	signalTimeout atomic.Int64 // a time.Duration; see shutdownTimeout

	state      State // reported by Health
	since      time.Time
	reason     string
	cause      error // the error that the field reason describes
	shutdownAt time.Time
	builtRun   *run // the run that Health reports on; nil until startup has built the engine

	link    linkState
	changed broadcast // notified when readiness may have changed
}

// New returns a host without endpoints. Most programs should use package service instead, or
// pass [WithJournal]. Without a journal, each subscription needs another place for its dead letters,
// such as [DeadLetterTo], or startup refuses it.
func New(opts ...Option) *Host {
	h := &Host{byName: make(map[string]*Endpoint), state: StateNew, since: time.Now()}
	h.abortCtx, h.abort = context.WithCancel(context.Background())
	h.findings = h.options.apply(opts)
	if err := process.CheckNotLinkedChild(); err != nil {
		h.addFinding(Finding{Option: "LinkTransports", Message: err.Error(), Err: err})
	}
	if h.options.outboxAcrossNames { // apply this option now, because PublishTx can use the journal before Run
		h.options.journal.UseKeyLanes()
	}
	next, _ := publishChain(h.options.middleware)
	h.requestChain = h.options.tracedPublish(next)
	h.bindMeter()
	return h
}

// beginRegistration counts a registration call. It panics after Run, when the call
// would silently have no effect.
func (h *Host) beginRegistration(method string) {
	h.mustExist(method)
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.runCalled {
		panic("longshore: " + method + " after Run; register everything before Run is called")
	}
	h.registrations++
}

func (h *Host) mustExist(method string) {
	if h == nil || h.byName == nil {
		panic("longshore: " + method + " called on an uninitialized Host; create it with New")
	}
}

func (h *Host) addFinding(f Finding) { h.findings = append(h.findings, f) }

// Abort stops the host immediately, without waiting for or settling in-flight
// messages. Run returns once all plugins have exited. Further calls have no effect.
func (h *Host) Abort() {
	h.mustExist("Abort")
	h.abort()
}
