// SPDX-License-Identifier: Apache-2.0

package topic

// Matches reports whether a filter matches a topic. A leading wildcard does not match
// topics that start with $ (section 4.7.2).
func Matches[T ~string | ~[]byte](filter string, topic T) bool {
	if len(topic) > 0 && topic[0] == '$' && filter != "" && (filter[0] == '+' || filter[0] == '#') {
		return false
	}
	f, t := 0, 0
	for {
		if f < len(filter) && filter[f] == '#' {
			return true
		}
		fe := end(filter, f)
		te := end(topic, t)
		if level := filter[f:fe]; level != "+" && level != string(topic[t:te]) {
			return false
		}
		switch {
		case te == len(topic):
			return fe == len(filter) || filter[fe:] == "/#" // a/# also matches a
		case fe == len(filter):
			return false
		}
		f, t = fe+1, te+1
	}
}

// end returns the offset at which a topic level ends, given the offset at which it starts.
func end[T ~string | ~[]byte](s T, from int) int {
	for from < len(s) && s[from] != '/' {
		from++
	}
	return from
}

// Overlap reports whether some topic matches both filters.
func Overlap(a, b string) bool {
	if special(a) != special(b) && (leadingWildcard(a) || leadingWildcard(b)) {
		return false
	}
	i, j := 0, 0
	for {
		if a[i:] == "#" || b[j:] == "#" {
			return true
		}
		ie, je := end(a, i), end(b, j)
		x, y := a[i:ie], b[j:je]
		if x != y && x != "+" && y != "+" {
			return false
		}
		switch {
		case ie == len(a) && je == len(b):
			return true
		case ie == len(a), je == len(b):
			empty := i == 0 && (x == "" || y == "") // the empty string is not a topic
			return a[ie:]+b[je:] == "/#" && !empty
		}
		i, j = ie+1, je+1
	}
}

func special(f string) bool { return f != "" && f[0] == '$' }

func leadingWildcard(f string) bool { return f != "" && (f[0] == '+' || f[0] == '#') }
