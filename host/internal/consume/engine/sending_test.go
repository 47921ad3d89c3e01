// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"fmt"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/pluginio/publish"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// receiptChan receives the receipt of one publish.
type receiptChan chan frame.Receipt

func (a receiptChan) Receive(_ uint64, r frame.Receipt) { a <- r }

// send sends o and waits for its receipt, as the host does.
func send(ctx context.Context, b *publish.Window, o frame.Outgoing) (frame.Receipt, error) {
	canceled := &core.Fault{Code: core.FaultCanceled, Message: "given up", Transient: true}
	if err := ctx.Err(); err != nil {
		return frame.Receipt{Status: frame.ReceiptRefused, Fault: canceled}, err
	}
	to := make(receiptChan, 1)
	s := &publish.Item{Out: o, Receiver: to}
	b.Send(s)
	select {
	case r := <-to:
		if b.Down(r) {
			return r, fmt.Errorf("publish: %w", publish.ErrDown)
		}
		return r, nil
	case <-ctx.Done():
	}
	if b.Cancel(s) {
		return frame.Receipt{Status: frame.ReceiptRefused, Fault: canceled}, ctx.Err()
	}
	select {
	case r := <-to:
		return r, nil
	default:
		return frame.Receipt{Status: frame.ReceiptUnknown, Fault: canceled}, ctx.Err()
	}
}
