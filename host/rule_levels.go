// SPDX-License-Identifier: Apache-2.0

package host

// contradictions are pairs of rules that exclude each other.
var contradictions = [...]struct{ a, b, fix string }{
	{"RetryTo", "RetryToFunc", "keep one of them"},
	{"LocalRetries", "RetryTo", "keep one of them: local retries publish nothing"},
	{"LocalRetries", "RetryToFunc", "keep one of them: local retries publish nothing"},
	{"KeepOrder", "RetryTo", "keep one of them: order is kept with local retries, which publish nothing"},
	{"KeepOrder", "RetryToFunc", "keep one of them: order is kept with local retries, which publish nothing"},
	{"KeepOrder", "AllowReordering", "keep one of them"},
	{"DeadLetterTo", "StoreDeadLetters", "keep one of them"},
	{"ByKey", "ByKeyFunc", "keep one of them"},
	{"TypeHeader", "TypeField", "keep one of them"},
	{"TypeHeader", "TypeFunc", "keep one of them"},
	{"TypeField", "TypeFunc", "keep one of them"},
}

// accumulates reports whether a rule is appended to the defaults of the same name
// instead of replacing them.
func accumulates(name string) bool { return name == "OnError" || name == "Middleware" }

// WithDefaults sets default rules for every subscription of the host. The same rule
// or a conflicting one in [Endpoint.Defaults] or on a handler overrides a default,
// and [NoDefaults] disables them all. Defaults that do not apply to a kind of
// handler, such as [ReplyTo] with [Handle], are ignored there.
//
// [OnError] and [Middleware] accumulate instead. The host's middleware is
// outermost, and the handler's error matches are tried first.
func WithDefaults(rules ...Rule) Option {
	return Option{"WithDefaults", caller(), false, func(o *options) *problem {
		o.defaults = rules
		return nil
	}}
}

// Defaults sets default rules for every subscription of the endpoint, including
// those already declared. They override [WithDefaults] and are overridden by a
// handler's own rules. Repeated calls add to the same list. Defaults panics if Run
// has been called.
func (e *Endpoint) Defaults(rules ...Rule) {
	e.beginRegistration("Endpoint.Defaults")
	e.defaults = append(e.defaults, rules...)
}

// NoDefaults makes a handler ignore [WithDefaults] and [Endpoint.Defaults]. Passed to
// Endpoint.Defaults, it makes the endpoint ignore those of the host. The rules of
// [WithServiceDefaults] still apply; only [Lossy] turns those off.
func NoDefaults() Rule {
	return Rule{"NoDefaults", caller(), func(*ruleSet) *problem { return nil }}
}

// resolveRules applies the defaults, outermost first, and then the handler's own rules, which it also
// validates. The optional callback selects which defaults apply.
func resolveRules(own []Rule, applies func(Rule) bool, defaults ...[]Rule) (ruleSet, []Finding) {
	set := ruleSet{
		onPanic: AsRetry, onUndecodable: AsDrop, maxSnoozes: defaultSnoozes, maxSnoozeTime: defaultSnoozeTime,
		given: make(map[string]location, len(own)), defaulted: make(map[string]bool),
	}
	for i, level := range defaults {
		inner := append(defaults[i+1:len(defaults):len(defaults)], own)
		set.applyLevel(level, func(r Rule) bool {
			if overridden(r.name, inner) || r.name == "NoDefaults" || applies != nil && !applies(r) {
				return false
			}
			set.defaulted[r.name] = true
			return true
		})
	}
	found := set.applyLevel(own, func(r Rule) bool {
		delete(set.defaulted, r.name)
		return true
	})
	return set, found
}

// overridden reports whether a rule in a more specific level overrides the named
// default.
func overridden(name string, inner [][]Rule) bool {
	for _, level := range inner {
		for _, r := range level {
			switch {
			case r.set == nil:
			case r.name == "NoDefaults", r.name == name && !accumulates(name):
				return true
			}
			for _, c := range contradictions {
				if c.a == name && c.b == r.name || c.b == name && c.a == r.name {
					return true
				}
			}
		}
	}
	return false
}

// applyLevel applies and validates the rules of one level: the host, an endpoint or a
// handler. It skips rules for which the callback returns false.
func (s *ruleSet) applyLevel(rules []Rule, use func(Rule) bool) []Finding {
	var found []Finding
	here := make(map[string]location, len(rules))
	outer := s.errorRules
	s.errorRules = nil
	for _, r := range rules {
		if r.set == nil || !use(r) {
			continue
		}
		if first, twice := here[r.name]; twice && r.name != "OnError" {
			found = append(found, Finding{
				Option: r.name, Message: "given twice", Fix: "keep one of them", Places: locationStrings(first, r.location),
			})
			continue
		}
		here[r.name], s.given[r.name] = r.location, r.location
		if c := r.set(s); c != nil {
			found = append(found, Finding{Option: r.name, Message: c.message, Fix: c.fix, Places: locationStrings(r.location)})
		}
	}
	found = append(found, duplicateMatches(s.errorRules)...)
	s.errorRules = append(s.errorRules, outer...)
	for _, c := range contradictions {
		a, hasA := here[c.a]
		b, hasB := here[c.b]
		if hasA && hasB {
			found = append(found, Finding{
				Option: c.a, Message: "contradicts " + c.b, Fix: c.fix, Places: locationStrings(a, b),
			})
		}
	}
	return found
}

// mergeDefaults merges the defaults into every handler's rules and validates them. It
// returns a cached result unless something new was registered, so it never rewrites
// rules that a running host is reading.
func (h *Host) mergeDefaults() []Finding {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.mergedAt == h.registrations && h.mergedAt > 0 {
		return h.mergeFindings
	}
	h.mergedAt = h.registrations
	found := checkDefaults(h.options.defaults, "")
	for _, r := range h.options.defaults {
		if r.set != nil && r.name == "NoDefaults" {
			found = append(found, Finding{
				Option: r.name, Message: "has no effect in WithDefaults", Fix: "remove it", Places: locationStrings(r.location),
			})
		}
	}
	for _, e := range h.endpoints {
		found = append(found, checkDefaults(e.defaults, e.name)...)
		for _, s := range e.subs {
			if s.handler != nil {
				found = append(found, s.handler.mergeDefaults(s, h.options.defaults, e.defaults)...)
			}
		}
	}
	if !h.options.drainLimitChosen {
		h.options.drainLimit = h.defaultDrainLimit()
	}
	h.mergeFindings = found
	return found
}

// checkDefaults validates the defaults of a host or an endpoint in isolation.
func checkDefaults(rules []Rule, endpoint string) []Finding {
	_, found := resolveRules(rules, nil)
	for i := range found {
		found[i].Endpoint = endpoint
	}
	return found
}
