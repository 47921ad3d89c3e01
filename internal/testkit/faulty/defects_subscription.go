// SPDX-License-Identifier: Apache-2.0

package faulty

import (
	"math"
	"time"

	pb "github.com/longshore-go/longshore/internal/wire/transportpb"
)

func deliveryDefects() []Defect {
	return []Defect{
		{Name: "ignores-credit", Description: "sends everything at the first credit", Case: "credit/messages",
			apply: func(c *Behavior) {
				c.Window = func(*pb.Credit) *pb.Credit { return &pb.Credit{Messages: math.MaxInt64, Bytes: math.MaxInt64} }
			}},
		{Name: "ignores-byte-credit", Description: "ignores byte credit", Case: "credit/bytes",
			apply: func(c *Behavior) {
				c.Window = func(w *pb.Credit) *pb.Credit { return &pb.Credit{Messages: w.GetMessages(), Bytes: math.MaxInt64} }
			}},
		{Name: "ignores-shrink", Description: "keeps the largest window that it ever had", Case: "credit/shrink",
			apply: func(c *Behavior) {
				largest := &pb.Credit{}
				c.Window = func(w *pb.Credit) *pb.Credit {
					largest = &pb.Credit{Messages: max(largest.GetMessages(), w.GetMessages()), Bytes: max(largest.GetBytes(), w.GetBytes())}
					return largest
				}
			}},
		{Name: "starves", Description: "holds back a message that exceeds the remaining byte credit", Case: "credit/bytes",
			apply: func(c *Behavior) { c.StrictByteCredit = true }},
		{Name: "one-at-a-time", Description: "delivers nothing before the last delivery is settled", Case: "settle/parallel",
			apply: func(c *Behavior) {
				c.Window = func(w *pb.Credit) *pb.Credit {
					return &pb.Credit{Messages: min(w.GetMessages(), 1), Bytes: w.GetBytes()}
				}
			}},
		{Name: "stops-all", Description: "stops all subscriptions when one is stopped", Case: "settle/beside",
			apply: func(c *Behavior) { c.StopsAll = true }},
		{Name: "caught-up-early", Description: "sends CaughtUp after every frame", Case: "settle/caught-up",
			apply: func(c *Behavior) { c.AlwaysCaughtUp = true }},
		{Name: "doubles-cancelled", Description: "redelivers the unsettled messages of a cancelled stream twice", Case: "unsettled/after-cancel",
			apply: func(c *Behavior) { c.DuplicatesOnCancel = true }},
		{Name: "ignores-pause", Description: "keeps delivering when the window is 0", Case: "credit/pause",
			apply: func(c *Behavior) {
				c.Window = func(w *pb.Credit) *pb.Credit {
					return &pb.Credit{Messages: max(w.GetMessages(), 1), Bytes: max(w.GetBytes(), 1)}
				}
			}},
		{Name: "sends-before-credit", Description: "sends a delivery before there is a window", Case: "credit/none-before",
			apply: func(c *Behavior) { c.SendsBeforeCredit = true }},
		{Name: "sends-after-stop", Description: "sends deliveries after Ended", Case: "stop/under-load",
			apply: func(c *Behavior) { c.SendsAfterStop = true }},
		{Name: "ended-fault", Description: "reports a fault after a normal stop", Case: "stop/idle",
			apply: func(c *Behavior) { c.EndedFault = true }},
		{Name: "opens-once", Description: "cannot reopen a registration", Case: "stop/reopen",
			apply: func(c *Behavior) { c.OpensOnce = true }},
		{Name: "hangs-on-long-name", Description: "neither opens nor refuses a subscription with a long name", Case: "process/long-log-line",
			apply: func(c *Behavior) { c.HangsOnLongName = true }},
		{Name: "spends-cancelled", Description: "cannot reopen a registration whose stream was cancelled", Case: "stop/during-subscribe",
			apply: func(c *Behavior) { c.NoReopenAfterCancel = true }},
		{Name: "seconds", Description: "reports publish times in seconds", Case: "settle/published-at",
			apply: func(c *Behavior) { c.Deliver = func(d *pb.Delivery) { d.PublishedAt /= int64(time.Second) } }},
		{Name: "ended-missing", Description: "never sends Ended", Case: "stop/under-load",
			apply: func(c *Behavior) { c.NoEnded = true }},
		{Name: "reuses-ids", Description: "uses ids of settled deliveries again", Case: "settle/ack",
			apply: func(c *Behavior) {
				c.ID = func(next uint64, unsettled int) uint64 {
					if unsettled == 0 {
						return 1
					}
					return next
				}
			}},
		{Name: "skips-ids", Description: "leaves every other id out", Case: "settle/ack",
			apply: func(c *Behavior) { c.ID = func(next uint64, _ int) uint64 { return next + next%2 } }},
		{Name: "big-frames", Description: "sends more than 256 messages per frame", Case: "settle/order",
			apply: func(c *Behavior) { c.FrameSize = 1 << 10 }},
		{Name: "counts-from-zero", Description: "counts attempts from 0", Case: "settle/requeue",
			apply: func(c *Behavior) { c.Attempt = func(n uint32) uint32 { return n - 1 } }},
		{Name: "counts-from-two", Description: "counts attempts from 2", Case: "settle/requeue",
			apply: func(c *Behavior) { c.Attempt = func(n uint32) uint32 { return n + 1 } }},
		{Name: "reorders", Description: "sometimes swaps two messages", Case: "settle/order",
			apply: func(c *Behavior) { c.Reorders = true }},
		{Name: "new-identity", Description: "gives each delivery of a message another identity", Case: "settle/identity",
			apply: func(c *Behavior) {
				c.Deliver = func(d *pb.Delivery) { d.Identity = append([]byte{byte(d.GetAttempt())}, d.GetIdentity()...) }
			}},
		{Name: "wrong-profile", Description: "names a profile that does not exist", Case: "settle/ack",
			apply: func(c *Behavior) { c.Deliver = func(d *pb.Delivery) { d.Profile = 7 } }},
		{Name: "renumbers-on-restart", Description: "resets delivery counts at a restart", Case: "unsettled/count-after-restart",
			apply: func(c *Behavior) { c.ResetsCounts = true }},
		{Name: "redelivers-acked", Description: "redelivers settled messages after a restart", Case: "unsettled/settled-stay-gone",
			apply: func(c *Behavior) { c.ForgetsAcks = true }},
		{Name: "loses-unsettled", Description: "loses unsettled messages when it exits", Case: "unsettled/after-kill",
			apply: func(c *Behavior) { c.LosesUnsettled = true }},
	}
}

func replaceVerdict(kind, replacement pb.VerdictKind) func(c *Behavior) {
	return func(c *Behavior) {
		c.Effect = func(k pb.VerdictKind) pb.VerdictKind {
			if k == kind {
				return replacement
			}
			return k
		}
	}
}

func settleDefects() []Defect {
	const (
		ack     = pb.VerdictKind_VERDICT_KIND_ACK
		requeue = pb.VerdictKind_VERDICT_KIND_REQUEUE
		reject  = pb.VerdictKind_VERDICT_KIND_REJECT
		release = pb.VerdictKind_VERDICT_KIND_RELEASE

		done  = pb.SettleStatus_SETTLE_STATUS_DONE
		stale = pb.SettleStatus_SETTLE_STATUS_STALE
	)
	return []Defect{
		{Name: "acks-twice", Description: "answers DONE to the second ack of a delivery", Case: "settle/twice-stale",
			apply: func(c *Behavior) {
				c.StaleStatus = func(k pb.VerdictKind) pb.SettleStatus {
					if k == ack {
						return done
					}
					return stale
				}
			}},
		{Name: "acks-next", Description: "also acks the next unsettled delivery", Case: "settle/ack",
			apply: func(c *Behavior) { c.AcksNext = true }},
		{Name: "claims-done", Description: "answers DONE to unsupported verdicts", Case: "honesty/extend",
			apply: func(c *Behavior) {
				c.Status = func(_ *pb.VerdictRun, s pb.SettleStatus) pb.SettleStatus {
					if s == stale {
						return s
					}
					return done
				}
			}},
		{Name: "swallows-verdict", Description: "does not answer unsupported verdicts", Case: "honesty/unknown-verdict",
			apply: func(c *Behavior) {
				c.Status = func(_ *pb.VerdictRun, s pb.SettleStatus) pb.SettleStatus {
					if s == pb.SettleStatus_SETTLE_STATUS_UNSUPPORTED {
						return pb.SettleStatus_SETTLE_STATUS_UNSPECIFIED
					}
					return s
				}
			}},
		{Name: "unknown-done", Description: "answers DONE to a reject of an unknown delivery", Case: "settle/unknown-stale",
			apply: func(c *Behavior) {
				c.Status = func(r *pb.VerdictRun, s pb.SettleStatus) pb.SettleStatus {
					if s == stale && r.GetKind() == reject {
						return done
					}
					return s
				}
			}},
		{Name: "acks-in-order", Description: "ignores out-of-order acks", Case: "settle/random-order",
			apply: func(c *Behavior) { c.AcksInOrderOnly = true }},
		{Name: "unasked-done", Description: "sends DONE when no result was requested", Case: "settle/results-unasked",
			apply: func(c *Behavior) { c.AlwaysSendsDone = true }},
		{Name: "silent-done", Description: "omits DONE when a result was requested", Case: "settle/ack",
			apply: func(c *Behavior) {
				c.Status = func(_ *pb.VerdictRun, s pb.SettleStatus) pb.SettleStatus {
					if s == done {
						return pb.SettleStatus_SETTLE_STATUS_UNSPECIFIED
					}
					return s
				}
			}},
		{Name: "reverses-results", Description: "answers verdicts in reverse order", Case: "settle/results-in-order",
			apply: func(c *Behavior) { c.ReversesResults = true }},
		{Name: "blocks-settle", Description: "applies no verdicts while it waits for messages", Case: "settle/while-idle",
			apply: func(c *Behavior) { c.DefersVerdicts = true }},
		{Name: "release-keeps-credit", Description: "returns no credit for RELEASE", Case: "credit/release",
			apply: func(c *Behavior) { c.ReleaseKeepsCredit = true }},
		{Name: "release-acks", Description: "treats RELEASE as an ack", Case: "settle/release", apply: replaceVerdict(release, ack)},
		{Name: "release-requeues", Description: "treats RELEASE as a requeue", Case: "settle/release", apply: replaceVerdict(release, requeue)},
		{Name: "reject-returns", Description: "redelivers a rejected message", Case: "settle/reject", apply: replaceVerdict(reject, requeue)},
		{Name: "ack-returns", Description: "redelivers an acked message", Case: "settle/ack", apply: replaceVerdict(ack, requeue)},
		{Name: "requeue-lost", Description: "loses a requeued message", Case: "settle/requeue", apply: replaceVerdict(requeue, ack)},
		{Name: "requeue-early", Description: "ignores the delay of REQUEUE", Case: "settle/requeue-delayed",
			apply: func(c *Behavior) { c.NoDelay = true }},
		{Name: "requeue-late", Description: "reads the delay of REQUEUE in the wrong unit", Case: "settle/requeue-delayed",
			apply: func(c *Behavior) { c.DelayFactor = 1000 }},
		{Name: "startup-loses-retries", Description: "deletes waiting retries at startup", Case: "settle/requeue-delayed",
			apply: func(c *Behavior) { c.LosesRetries = true }},
		{Name: "startup-loses-delayed", Description: "deletes delayed messages at startup", Case: "publish/deliver-after",
			apply: func(c *Behavior) { c.LosesDelayed = true }},
		{Name: "settles-former", Description: "applies acks to the deliveries of a cancelled stream", Case: "unsettled/after-cancel",
			apply: func(c *Behavior) { c.AcksCancelledStream = true }},
		{Name: "drops-last-verdicts", Description: "answers DONE to verdicts after Ended but ignores them", Case: "stop/verdicts-after",
			apply: func(c *Behavior) { c.IgnoresAfterEnded = true }},
		{Name: "unsupported-acks", Description: "settles the message of a verdict that it answers UNSUPPORTED", Case: "honesty/forgets",
			apply: func(c *Behavior) { c.AcksUnknown = true }},
		{Name: "count-not-raised", Description: "does not raise the delivery count after a requeue", Case: "settle/requeue",
			apply: func(c *Behavior) { c.SameCount = true }},
		{Name: "close-acks", Description: "acks unsettled messages at a clean shutdown", Case: "stop/close-settles-nothing",
			apply: func(c *Behavior) { c.VerdictOnClose = ack }},
		{Name: "settles-on-close", Description: "requeues unsettled messages with a delay at a clean shutdown", Case: "stop/close-settles-nothing",
			apply: func(c *Behavior) { c.VerdictOnClose = requeue }},
	}
}

func voidDefects() []Defect {
	return []Defect{
		{Name: "no-void", Description: "sends no Void after a disconnect", Case: "unsettled/disconnect", NeedsDisconnect: true,
			apply: func(c *Behavior) { c.Void = func(*pb.Void) *pb.Void { return nil } }},
		{Name: "void-loses", Description: "promises to redeliver voided messages but loses them", Case: "unsettled/void", NeedsDisconnect: true,
			apply: func(c *Behavior) { c.LosesVoid = true }},
		{Name: "void-gives-up", Description: "reports voided messages as lost but redelivers them", Case: "unsettled/disconnect", NeedsDisconnect: true,
			apply: func(c *Behavior) {
				c.Void = func(v *pb.Void) *pb.Void {
					v.Returns = false
					return v
				}
			}},
		{Name: "void-keeps-credit", Description: "returns no credit for voided deliveries", Case: "unsettled/void", NeedsDisconnect: true,
			apply: func(c *Behavior) { c.VoidKeepsCredit = true }},
		{Name: "late-void", Description: "sends Void after the redeliveries", Case: "unsettled/void", NeedsDisconnect: true,
			apply: func(c *Behavior) { c.VoidDelay = 300 * time.Millisecond }},
	}
}
