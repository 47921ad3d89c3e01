// SPDX-License-Identifier: Apache-2.0

package serve

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"os"
	"runtime/debug"

	cgroup "github.com/KimMachineGun/automemlimit/memlimit"

	"github.com/longshore-go/longshore/internal/base/memlimit"
)

// WithMemoryLimits returns a context in which a host's memory budget defaults to the limits of this
// process.
func WithMemoryLimits(ctx context.Context, log *slog.Logger) context.Context {
	var e memlimit.Environment
	switch limit, err := cgroup.FromCgroup(); {
	case err == nil:
		e.Container = int64(min(limit, math.MaxInt64))
	case errors.Is(err, cgroup.ErrNoLimit), errors.Is(err, cgroup.ErrNoCgroup), errors.Is(err, cgroup.ErrCgroupsNotSupported):
	default:
		log.Info("cannot read the container's memory limit; if there is one, set the memory budget to it", "error", err)
	}
	if os.Getenv(memlimit.Variable) != "" {
		e.PerProcess = debug.SetMemoryLimit(-1) // -1 only reads the limit, as parsed from GOMEMLIMIT
	}
	return memlimit.WithEnvironment(ctx, e)
}
