// SPDX-License-Identifier: Apache-2.0

package faulty

import (
	"strings"
	"time"

	pb "github.com/longshore-go/longshore/internal/wire/transportpb"
)

// storeDelay is how long some defects wait between confirming a message and storing it.
// It is long enough that a busy machine cannot hide the defect.
const storeDelay = 3 * time.Second

func editStored(change func(o *pb.Outgoing)) func(c *Behavior) {
	return func(c *Behavior) {
		c.Store = func(o *pb.Outgoing) *pb.Outgoing {
			change(o)
			return o
		}
	}
}

func publishDefects() []Defect {
	return []Defect{
		{Name: "drops-header", Description: "loses the last header of each message", Case: "publish/headers-bytes",
			apply: editStored(func(o *pb.Outgoing) { o.Headers = o.GetHeaders()[:max(0, len(o.GetHeaders())-1)] })},
		{Name: "swaps-headers", Description: "changes the order of the first two headers", Case: "publish/headers-empty",
			apply: editStored(func(o *pb.Outgoing) {
				if hs := o.GetHeaders(); len(hs) > 1 {
					hs[0], hs[1] = hs[1], hs[0]
				}
			})},
		{Name: "spoils-payload", Description: "changes the last byte of payloads of 1 KiB or more", Case: "credit/bytes",
			apply: editStored(func(o *pb.Outgoing) {
				if p := o.GetPayload(); len(p) >= 1<<10 {
					p[len(p)-1] ^= 1
				}
			})},
		{Name: "first-of-frame", Description: "stores the first message of a frame and confirms all", Case: "publish/receipts",
			apply: func(c *Behavior) { c.StoresFirstOnly = true }},
		{Name: "reorders-published", Description: "does not deliver in publish order", Case: "publish/order",
			apply: func(c *Behavior) { c.Reorders = true }},
		{Name: "loses-some", Description: "confirms every 500th message and drops it", Case: "settle/burst",
			apply: func(c *Behavior) {
				n := 0
				c.Store = func(o *pb.Outgoing) *pb.Outgoing {
					n++
					if n%500 == 0 {
						return nil
					}
					return o
				}
			}},
		{Name: "crosses", Description: "sometimes stores a message in the previous message's queue", Case: "settle/beside",
			apply: func(c *Behavior) {
				last := ""
				c.Store = func(o *pb.Outgoing) *pb.Outgoing {
					if name := o.GetName(); name != last && last != "" {
						o.Name, last = last, name
					} else {
						last = name
					}
					return o
				}
			}},
		{Name: "joins-repeats", Description: "joins headers of one name with a comma", Case: "publish/headers-repeats",
			apply: editStored(func(o *pb.Outgoing) { o.Headers = mergeHeaders(o.GetHeaders(), true) })},
		{Name: "hides-repeats", Description: "keeps one of several headers of one name", Case: "publish/headers-repeats",
			apply: editStored(func(o *pb.Outgoing) { o.Headers = mergeHeaders(o.GetHeaders(), false) })},
		{Name: "lowercases-headers", Description: "changes the case of header names", Case: "publish/headers-names",
			apply: editStored(func(o *pb.Outgoing) {
				for _, h := range o.GetHeaders() {
					h.Name = strings.ToLower(h.GetName())
				}
			})},
		{Name: "text-headers", Description: "replaces invalid UTF-8 in header values", Case: "publish/headers-bytes",
			apply: editStored(func(o *pb.Outgoing) {
				for _, h := range o.GetHeaders() {
					h.Value = []byte(strings.ToValidUTF8(string(h.GetValue()), "?"))
				}
			})},
		{Name: "truncates-payload", Description: "truncates payloads to 1 MiB", Case: "publish/payload-5mib",
			apply: editStored(func(o *pb.Outgoing) { o.Payload = o.GetPayload()[:min(len(o.GetPayload()), 1<<20)] })},
		{Name: "text-payloads", Description: "replaces invalid UTF-8 in payloads", Case: "publish/payload-1",
			apply: editStored(func(o *pb.Outgoing) { o.Payload = []byte(strings.ToValidUTF8(string(o.GetPayload()), "?")) })},
		{Name: "drops-largest", Description: "confirms and drops messages of 7 MiB or more, below its limit", Case: "publish/payload-max",
			apply: func(c *Behavior) {
				c.Store = func(o *pb.Outgoing) *pb.Outgoing {
					if len(o.GetPayload()) >= 7<<20 {
						return nil
					}
					return o
				}
			}},
		{Name: "drops-copies", Description: "confirms and drops dead letters", Case: "copy/carry",
			apply: func(c *Behavior) {
				c.Store = func(o *pb.Outgoing) *pb.Outgoing {
					if o.GetPurpose() == pb.Purpose_PURPOSE_DEAD_LETTER {
						return nil
					}
					return o
				}
			}},
		{Name: "needs-purpose", Description: "misroutes messages with an unspecified purpose", Case: "copy/carry",
			apply: editStored(func(o *pb.Outgoing) {
				if o.GetPurpose() == pb.Purpose_PURPOSE_UNSPECIFIED {
					o.Name = "nowhere"
				}
			})},
		{Name: "null-as-empty", Description: "turns a null value into an empty one", Case: "publish/payload-null",
			apply: editStored(func(o *pb.Outgoing) { o.Headers = nil })},
		{Name: "empty-as-null", Description: "turns an empty value into a null one", Case: "publish/payload-null",
			apply: editStored(func(o *pb.Outgoing) { o.Headers = []*pb.Header{{Name: "null-value", Value: []byte("true")}} })},
		{Name: "long-name-disconnects", Description: "loses its connection when it publishes to a long name", Case: "publish/invalid-name",
			apply: func(c *Behavior) { c.LongNameDisconnects = true }},
		{Name: "long-name-fails-frame", Description: "refuses the valid messages next to an invalid one", Case: "publish/invalid-name",
			apply: func(c *Behavior) {
				failed := false
				c.Store = func(o *pb.Outgoing) *pb.Outgoing {
					failed = failed || len(o.GetName()) > 255
					return o
				}
				c.Receipts = func(rs []*pb.Receipt) []*pb.Receipt {
					if failed {
						for _, r := range rs {
							r.Status = pb.ReceiptStatus_RECEIPT_STATUS_REFUSED
						}
					}
					failed = false
					return rs
				}
			}},
		{Name: "waits-for-readers", Description: "blocks publishes to a queue that nobody reads", Case: "publish/unread",
			apply: func(c *Behavior) { c.BlocksWhenUnread = true }},
		{Name: "hangs-half", Description: "keeps the publish stream open after the host's half-close", Case: "publish/half-close",
			apply: func(c *Behavior) { c.IgnoresHalfClose = true }},
		{Name: "loses-at-leash", Description: "loses confirmed messages when its host is gone", Case: "publish/leash-flush",
			apply: func(c *Behavior) { c.StoreDelay, c.LosesPending = storeDelay, true }},
		{Name: "drops-empty", Description: "loses messages without payload", Case: "publish/payload-0",
			apply: func(c *Behavior) {
				c.Store = func(o *pb.Outgoing) *pb.Outgoing {
					if len(o.GetPayload()) == 0 {
						return nil
					}
					return o
				}
			}},
		{Name: "takes-too-large", Description: "confirms and drops messages that exceed its limits", Case: "publish/headers-many",
			apply: func(c *Behavior) { c.NoLimits = true }},
		{Name: "deliver-after-early", Description: "ignores deliver_after", Case: "publish/deliver-after",
			apply: func(c *Behavior) { c.NoDelays = true }},
		{Name: "no-dedup", Description: "ignores dedup_id", Case: "publish/dedup",
			apply: func(c *Behavior) { c.NoDedup = true }},
		{Name: "ignores-chains", Description: "declares chains, but stores a message after a gap", Case: "publish/chains",
			apply: func(c *Behavior) { c.IgnoresChains = true }},
		{Name: "delivers-twice", Description: "delivers each message twice", Case: "settle/ack",
			apply: func(c *Behavior) { c.Duplicates = 1 }},
		{Name: "confirms-before-storing", Description: "confirms seconds before a message is stored", Case: "publish/confirms",
			apply: func(c *Behavior) { c.StoreDelay = storeDelay }},
		{Name: "loses-last-frame", Description: "confirms the last messages before the end and loses them", Case: "publish/flush",
			apply: func(c *Behavior) { c.StoreDelay, c.LosesPending = storeDelay, true }},
		{Name: "stalls-all", Description: "blocks all destinations when one stalls", Case: "publish/stalled",
			apply: func(c *Behavior) { c.StallsAll = true }},
		{Name: "second-receipt", Description: "answers each message twice", Case: "publish/receipts",
			apply: func(c *Behavior) {
				c.Receipts = func(rs []*pb.Receipt) []*pb.Receipt { return append(rs, rs...) }
			}},
		{Name: "no-receipt", Description: "does not answer every third message", Case: "publish/receipts",
			apply: func(c *Behavior) { c.Receipts = filterReceipts(func(r *pb.Receipt) bool { return r.GetId()%3 != 0 }) }},
		{Name: "swallows-refusal", Description: "sends no receipt for a refused message", Case: "publish/payload-over",
			apply: func(c *Behavior) {
				c.Receipts = filterReceipts(func(r *pb.Receipt) bool { return r.GetStatus() != pb.ReceiptStatus_RECEIPT_STATUS_REFUSED })
			}},
	}
}

func filterReceipts(f func(r *pb.Receipt) bool) func(rs []*pb.Receipt) []*pb.Receipt {
	return func(rs []*pb.Receipt) []*pb.Receipt {
		var out []*pb.Receipt
		for _, r := range rs {
			if f(r) {
				out = append(out, r)
			}
		}
		return out
	}
}

// mergeHeaders keeps one header per name. If join is set, it joins that name's values with commas.
// Otherwise it keeps only the last value.
func mergeHeaders(hs []*pb.Header, join bool) []*pb.Header {
	var out []*pb.Header
	byName := map[string]*pb.Header{}
	for _, h := range hs {
		first, ok := byName[h.GetName()]
		switch {
		case !ok:
			byName[h.GetName()] = h
			out = append(out, h)
		case join:
			first.Value = append(append(first.GetValue(), ','), h.GetValue()...)
		default:
			first.Value = h.GetValue()
		}
	}
	return out
}
