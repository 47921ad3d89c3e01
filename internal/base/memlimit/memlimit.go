// SPDX-License-Identifier: Apache-2.0

// Package memlimit decides how much memory a service may use, and splits that between its messages
// and its processes.
package memlimit

import (
	"context"
	"math"
	"os"
)

// Variable is the environment variable that limits each Go process.
const Variable = "GOMEMLIMIT"

const (
	mebibyte = 1 << 20
	// processBytes is the approximate memory use of an idle process.
	processBytes = 16 * mebibyte
	// copiesPerMessage is the memory used per byte of a message. A client library, gRPC and a decoder each
	// copy it, and uncollected garbage doubles that. Large messages also overshoot a byte limit.
	copiesPerMessage = 16
	// copiesUnderGoLimit replaces copiesPerMessage if Variable keeps the processes within the budget. Go then
	// collects the garbage before it uses up the budget.
	copiesUnderGoLimit = 7
	// copiesInHost is the part of copiesUnderGoLimit that must fit within the Go limit of the host's own process.
	copiesInHost = 4
	// copiesWhileStuck replaces copiesPerMessage for messages whose handlers hang, since those make little garbage.
	copiesWhileStuck = 5
	// goPercent leaves room for memory that Go does not count, such as code and SQLite's cache.
	goPercent = 85
	// minGoLimit keeps a busy process from spending its time on garbage collection.
	minGoLimit = 48 * mebibyte
)

// Environment has the limits that a process was started with, in bytes. 0 means no limit.
type Environment struct {
	Container  int64
	PerProcess int64 // the limit for each process, from GOMEMLIMIT
}

// Budget is the memory limit that a host and its plugins share.
type Budget struct {
	Total     int64  // the limit in bytes; 0 if there is no budget
	Source    string // describes where a default Total came from
	Processes int

	perProcess int64 // the limit from Variable; 0 unless the processes' limits together fit in Total
}

type environmentKey struct{}

// WithEnvironment returns a context from which a host takes its default budget.
func WithEnvironment(ctx context.Context, e Environment) context.Context {
	return context.WithValue(ctx, environmentKey{}, e)
}

// Choose returns the budget of a host with the given number of plugin processes. If setting is nil,
// the total comes from ctx's Environment.
func Choose(ctx context.Context, setting *int64, plugins int) Budget {
	e, _ := ctx.Value(environmentKey{}).(Environment)
	b := Budget{Processes: 1 + plugins}
	n := int64(b.Processes)
	switch {
	case setting != nil:
		b.Total = *setting
	case e.Container > 0:
		b.Total, b.Source = e.Container, "the container's limit"
	case e.PerProcess > 0 && e.PerProcess < math.MaxInt64/n:
		b.Total, b.Source = e.PerProcess*n, Variable+" for each process"
	}
	if e.PerProcess <= b.Total/n {
		b.perProcess = e.PerProcess
	}
	return b
}

// Idle returns the approximate memory use of the processes when they hold no messages.
func (b Budget) Idle() int64 { return processBytes * int64(b.Processes) }

// Messages returns the total size of the messages that the host may hold, or 0 if there is no limit.
func (b Budget) Messages() int64 {
	if b.Total == 0 {
		return 0
	}
	underGoLimit := min(b.spare()/copiesUnderGoLimit, b.perProcess/copiesInHost)
	n := max(b.spare()/copiesPerMessage, underGoLimit, 1)
	if n > mebibyte {
		n -= n % mebibyte // round down to whole MiB for display
	}
	return n
}

// StuckMessages returns the total size of the messages that still fit in the budget if their handlers hang.
func (b Budget) StuckMessages() int64 { return b.spare() / copiesWhileStuck }

// GoLimit returns the Go memory limit to set for each process. It is 0 if there is no budget, or if
// the user has set Variable.
func (b Budget) GoLimit() int64 {
	if b.Total == 0 || os.Getenv(Variable) != "" {
		return 0
	}
	return max(b.Total/100*goPercent/int64(b.Processes), minGoLimit)
}

// spare returns the memory that the idle processes leave. It is at least a quarter, because Idle is only an estimate.
func (b Budget) spare() int64 { return max(b.Total-b.Idle(), b.Total/4) }
