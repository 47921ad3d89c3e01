// SPDX-License-Identifier: Apache-2.0

package pipe

import "github.com/longshore-go/longshore/core"

// brokenPipeFault returns the fault for an output whose reader has closed it.
func brokenPipeFault() *core.Fault {
	return &core.Fault{
		Code:    core.FaultClosed,
		Message: "write standard output: the next stage has closed its end",
		Diagnostics: []core.Diagnostic{{
			Fix: "keep the program that reads this output running until the input has ended",
		}},
	}
}

// writeFault returns the fault for any other write error. The writer does not try again, so the output is closed.
func writeFault(err error) *core.Fault {
	return &core.Fault{
		Code:        core.FaultClosed,
		Message:     err.Error(),
		Diagnostics: []core.Diagnostic{{Fix: "make the output writable and restart"}},
	}
}
