// SPDX-License-Identifier: Apache-2.0

package conform

import "github.com/longshore-go/longshore/internal/wire/frame"

func ifChains(info *PluginInfo) string {
	if !info.Publishing.Chains {
		return "the transport does not declare chains"
	}
	return ""
}

// caseChains publishes a chain with one message missing, as happens when a plugin restarts in mid-chain.
func caseChains(t *Trial) {
	const total, missing = 6, 3
	p := t.StartConnected()
	c := t.Collect(p)
	pub := p.Publisher()
	ms := t.Messages(t.Destination(), total, 0)
	out := Outgoing(ms...)
	for i := range out {
		out[i].Chain, out[i].ChainIndex = 1, uint64(i)
	}
	pub.MustPublish(out[:missing]...)
	for _, s := range pub.PublishAndWait(out[missing+1:]...) {
		if s.Receipt.Status != frame.ReceiptRefused {
			t.Fatalf("a message after a gap in its chain got the receipt %s, want REFUSED", receiptName(s.Receipt.Status))
		}
	}
	rest := out[missing:]
	for i := range rest {
		rest[i].Chain, rest[i].ChainIndex = 2, uint64(i)
	}
	pub.MustPublish(rest...)
	if _, duplicates := c.Await(Keys(ms)); duplicates > 0 {
		t.Errorf("%d messages arrived twice, although their first publish was refused", duplicates)
	}
	c.Stop()
	p.Close()
}
