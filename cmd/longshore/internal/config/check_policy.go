// SPDX-License-Identifier: Apache-2.0

package config

func (c *checker) checkDefaults(path string, d *Defaults) {
	if d != nil {
		c.checkPolicy(path, &d.Policy)
	}
}

// checkPolicy checks the policy of a subscription or of a defaults section.
func (c *checker) checkPolicy(path string, p *Policy) {
	if p.DeadLetter != nil {
		c.checkDeadLetter(path+".dead_letter", p.DeadLetter)
	}
	if p.Backoff != nil {
		c.checkBackoff(path+".backoff", p.Backoff)
	}
	if p.ByKey != "" && p.ByTopic != nil && *p.ByTopic {
		c.fail(path+".by_topic", "keep one of them", "contradicts by_key")
	}
	if p.Window != nil {
		c.checkWindow(path + ".window")
	}
	b := p.CircuitBreaker
	if b != nil && b.Pause > 0 && b.Longest > 0 && b.Longest < b.Pause {
		c.fail(path+".circuit_breaker.longest", "use at least "+b.Pause.String(), "is shorter than pause")
	}
	if s := p.Snooze; s != nil && s.Delay > 0 && s.Total > 0 && s.Total < s.Delay {
		c.fail(path+".snooze.total", "use at least "+s.Delay.String(), "is shorter than delay")
	}
}

// backoffFields lists the fields that each kind of backoff requires.
var backoffFields = map[string][]string{
	BackoffConstant:    {"first"},
	BackoffLinear:      {"first", "max"},
	BackoffExponential: {"first", "max"},
	BackoffDelays:      {"delays"},
}

// checkBackoff checks that a backoff has the fields of its kind and no others.
func (c *checker) checkBackoff(path string, b *Backoff) {
	kind := b.KindOrDefault()
	if b.Kind == "" && (c.has(path+".kind") || c.has(path+".delays")) && b.Delays == nil {
		return // the decoder has already reported the invalid field
	}
	needs := backoffFields[kind]
	for _, name := range []string{"first", "max", "delays"} {
		needed := false
		for _, n := range needs {
			needed = needed || n == name
		}
		switch given := c.has(path + "." + name); {
		case needed && !given:
			c.fail(path+"."+name, "add it: "+backoffFieldDocs[name], "is missing")
		case !needed && given:
			c.fail(path+"."+name, "remove it or change kind", "does not apply to %s", kind)
		}
	}
	if b.First > 0 && b.Max > 0 && b.Max < b.First {
		c.fail(path+".max", "use at least "+b.First.String(), "is shorter than first")
	}
	if kind != BackoffDelays || b.Delays == nil {
		return
	}
	for _, d := range b.Delays {
		if d > 0 {
			return
		}
	}
	fix := "add a delay above 0s, or remove backoff to retry immediately"
	if c.file.Journal != nil {
		fix = "add a delay above 0s, such as 1ms"
	}
	c.fail(path+".delays", fix, "lists no delay")
}

var backoffFieldDocs = map[string]string{
	"first": "the delay before the second attempt", "max": "the maximum delay", "delays": "the list of retry delays",
}

// checkSnoozeDelay checks that a snooze delay is set if on_exit maps a status to snooze.
func (c *checker) checkSnoozeDelay(path string, r Route) {
	if c.file.SnoozeOf(r.Subscription) != nil || c.has(path+".snooze") {
		return
	}
	checkExits := func(path string, exits map[string]string) {
		for status, outcome := range exits {
			if at := path + ".exec.on_exit." + status; outcome == OutcomeSnooze && !c.reported[at] {
				c.reported[at] = true
				c.fail(at, "add snooze: {delay: 30s}", "snooze has no delay")
			}
		}
	}
	checkExits(r.path(path), r.Exec.OnExit)
	c.file.eachDefaults(r.Subscription, func(path string, d *Defaults) {
		if d.Exec != nil {
			checkExits(path, d.Exec.OnExit)
		}
	})
}
