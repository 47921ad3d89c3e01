// SPDX-License-Identifier: Apache-2.0

package driver

import (
	"errors"
	"log/slog"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/guard"
	"github.com/longshore-go/longshore/pluginapi"
)

// ErrStale reports from [Session.Settle] that a delivery was already settled or given to
// another consumer.
var ErrStale = errors.New("delivery is no longer outstanding")

// Receipt returns the receipt for the result of a publish. nil confirms the message, and a
// [*pluginapi.Fault] says that it was not sent. After a timeout or a plain error it may have
// been sent.
//
// A plain error reconnects the whole endpoint, as does any unknown receipt with FaultUnavailable.
// Use a fault for a problem of one message or destination; see [pluginapi.Receipt] for the codes.
func Receipt(err error) pluginapi.Receipt {
	switch {
	case err == nil:
		return pluginapi.Confirmed()
	case isRefusal(err):
		return pluginapi.Refused(toFault(err))
	}
	return pluginapi.Unknown(toFault(err))
}

// isRefusal reports whether err says that an operation certainly had no effect.
func isRefusal(err error) bool {
	f, ok := errors.AsType[*core.Fault](err)
	return ok && f.Code != core.FaultTimeout
}

func isFault(err error) bool {
	_, ok := errors.AsType[*core.Fault](err)
	return ok
}

// toFault returns a copy of the fault in err, or a transient fault for a plain error.
func toFault(err error) *core.Fault {
	if f, ok := errors.AsType[*core.Fault](err); ok {
		c := *f
		if len(c.Diagnostics) == 0 {
			c.Message = err.Error() // include the text of errors that wrap the fault
		}
		return &c
	}
	return &core.Fault{Code: core.FaultUnavailable, Message: err.Error(), Transient: true}
}

// invalidFault returns the fault for an error from a Check function.
func invalidFault(err error) *core.Fault {
	if isFault(err) {
		return toFault(err)
	}
	return &core.Fault{Code: core.FaultInvalid, Message: err.Error()}
}

// callDriver calls a method of the driver, and returns its error or its panic as a fault.
func callDriver(log *slog.Logger, method string, call func() error) (err error) {
	if fault := guard.Transport(log, method, func() { err = call() }); fault != nil {
		return fault
	}
	return err
}
