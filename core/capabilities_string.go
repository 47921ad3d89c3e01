// SPDX-License-Identifier: Apache-2.0

package core

import (
	"fmt"
	"strings"

	"github.com/longshore-go/longshore/internal/text/term"
)

// String describes the capabilities in English.
func (c Capabilities) String() string {
	if c.Ack == AckNone {
		words := []string{"no acks"}
		return strings.Join(append(words, c.phrasesUnrelatedToAcks()...), ", ")
	}
	words := []string{c.Ack.String() + " acks"}
	switch c.Requeue {
	case RequeueNone:
		words = append(words, "cannot requeue")
	case RequeueDelayed:
		w := "can delay a requeue"
		if c.MaxDelay > 0 {
			w += " by less than " + term.ShortDuration(c.MaxDelay)
		}
		words = append(words, w)
	case RequeueNow:
		words = append(words, "requeues immediately")
	default:
	}
	switch {
	case c.Rewinds && c.Unsettled == UnsettledOnTimeout:
		words = append(words, "a requeue or ack timeout rewinds the partition")
	case c.Rewinds:
		words = append(words, "a requeue rewinds the partition")
	}
	switch c.Reject {
	case RejectDrops:
		words = append(words, "a reject discards the message")
	case RejectDeadLetters:
		words = append(words, "a reject dead-letters the message")
	default:
	}
	if c.Counts == CountNative {
		w := "counts deliveries"
		if c.Recounts {
			w += " in memory only"
		}
		if c.Overcounts {
			w += " including prefetched ones"
		}
		if c.MaxDeliveries > 0 {
			w += fmt.Sprintf(", discards a message after %d", c.MaxDeliveries)
		}
		words = append(words, w)
	}
	if c.MaxHold > 0 {
		w := "ack timeout " + term.ShortDuration(c.MaxHold)
		if c.Extend {
			w += ", extendable"
		}
		words = append(words, w)
	}
	return strings.Join(append(words, c.phrasesUnrelatedToAcks()...), ", ")
}

// phrasesUnrelatedToAcks returns the phrases of [Capabilities.String] that apply
// whether or not the source has acks.
func (c Capabilities) phrasesUnrelatedToAcks() []string {
	var words []string
	if c.Unsettled == UnsettledLost {
		words = append(words, "unsettled deliveries are lost")
	} else {
		w := "unsettled deliveries are redelivered " + strings.ReplaceAll(c.Unsettled.String(), "-", " ")
		if !c.Durable {
			w += " unless the source itself restarts"
		}
		words = append(words, w)
	}
	switch c.Order {
	case OrderPerScope:
		words = append(words, "ordered per partition or session")
	case OrderTotal:
		words = append(words, "totally ordered")
	default:
	}
	if c.OrdersKeys {
		words = append(words, "ordered per key")
	}
	if c.Address != "" {
		words = append(words, "own address "+c.Address)
	}
	if c.FansOut {
		words = append(words, "a copy would reach other consumer groups")
	}
	return words
}
