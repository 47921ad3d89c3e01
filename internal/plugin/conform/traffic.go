// SPDX-License-Identifier: Apache-2.0

package conform

// traffic keeps a plugin busy while a case tests something else. It uses deliveries,
// publishes or both, depending on what the plugin supports.
type traffic struct {
	t         *Trial
	p         *Process
	sub       *Sub // nil if the plugin cannot subscribe or the suite cannot feed it
	collector *Collector
}

// startTraffic opens the subscription, if the suite can feed it.
func (t *Trial) startTraffic(p *Process) *traffic {
	tr := &traffic{t: t, p: p}
	if p.stdio != nil && t.Subject.Collect != nil {
		tr.collector = t.Collect(p) // the plugin would block on an unread pipe
	}
	if t.Info.whyCannotSubscribe() == "" && t.Info.whyCannotFeed() == "" {
		tr.sub = p.Subscribe()
	}
	return tr
}

// send gives the plugin n messages to deliver or publish, and waits only for receipts.
// It returns the keys to expect on the subscription.
func (tr *traffic) send(n int) []string {
	var keys []string
	if tr.sub != nil {
		keys = tr.t.Feed(tr.p, n)
	}
	if tr.t.Info.Publishing != nil && (tr.sub == nil || tr.t.Subject.Inject != nil) {
		tr.p.Publisher().MustPublish(Outgoing(tr.t.Messages(tr.t.Destination(), n, 0)...)...)
	}
	return keys
}

func (tr *traffic) roundTrip(n int) { tr.receive(tr.send(n)) }

// receive waits until every key is delivered and settles the deliveries.
func (tr *traffic) receive(keys []string) {
	if tr.sub == nil {
		return
	}
	first, more := tr.sub.TakeKeys(keys)
	for _, d := range first {
		more = append(more, d)
	}
	tr.sub.Finish(more...)
}

func (tr *traffic) stop() {
	if tr.sub != nil {
		tr.sub.End()
	}
	if tr.collector != nil {
		tr.collector.Stop()
	}
}
