// SPDX-License-Identifier: Apache-2.0

package copies

import (
	"context"
	"errors"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// Delayer is the publish.Delayer of one endpoint. It stores the application's delayed
// publishes as records, which are then published like retries.
type Delayer struct {
	Scheduler *Scheduler // must have a Store
	Endpoint  string
}

// Store implements publish.Delayer.
func (d *Delayer) Store(out frame.Outgoing, retains core.Retention, done func(frame.Receipt)) {
	s := d.Scheduler
	r := &Record{
		Sender: s.Sender(d.Endpoint, ""), Endpoint: d.Endpoint, Out: out, Due: time.Now().Add(out.DeliverAfter),
		Retains: retains, ResendUnknown: true,
	}
	if out.Schedule != nil {
		r.Due = out.Schedule.At
	}
	r.Out.DeliverAfter, r.Out.Schedule = 0, nil
	s.o.Store.Save(r, func(_ string, err error) { done(storeReceipt(err)) })
}

func storeReceipt(err error) frame.Receipt {
	if err == nil {
		return frame.Receipt{Status: frame.ReceiptConfirmed}
	}
	status := frame.ReceiptRefused
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) || errors.Is(err, shared.ErrUnavailable) { // the write may have been committed despite the error
		status = frame.ReceiptUnknown
	}
	return frame.Receipt{Status: status, Fault: &core.Fault{
		Code: core.FaultUnavailable, Transient: true, Message: "store delayed message in the journal: " + err.Error(),
	}}
}
