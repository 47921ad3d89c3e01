// SPDX-License-Identifier: Apache-2.0

package rabbitmq

import (
	"slices"
	"strings"
)

const (
	// maxShortString is AMQP's limit, in bytes, on names and on most message properties.
	maxShortString = 255
	// directReplyTo is the prefix of RabbitMQ's direct reply-to addresses. Such an address can
	// contain slashes, so it must not be parsed as exchange/key.
	directReplyTo = "amq.rabbitmq.reply-to"
)

// route is a name split into an exchange and a routing key. If exchange is empty, key is the name
// of a queue.
type route struct{ exchange, key string }

func parseName(name string) route {
	exchange, key, found := strings.Cut(name, "/")
	if !found || strings.HasPrefix(name, directReplyTo) {
		return route{key: name}
	}
	return route{exchange, key}
}

// String returns the name that parseName turns into r.
func (r route) String() string {
	if r.exchange == "" && !strings.Contains(r.key, "/") {
		return r.key
	}
	return r.exchange + "/" + r.key
}

// checkName returns an error if name is empty or cannot be sent to the broker intact. path is the
// name of the field to report in the error.
func checkName(path, name string) error {
	switch r := parseName(name); {
	case r == route{}:
		return invalid(path, "names no queue or exchange", "use a queue such as orders, or exchange/key")
	case len(r.exchange) > maxShortString || len(r.key) > maxShortString:
		return invalid(path, "is too long", "use at most 255 bytes for a queue, exchange or routing key")
	case strings.ContainsAny(name, "\r\n"): // the broker strips line breaks from the name of a new queue
		return invalid(path, "contains a line break", "remove it")
	}
	return nil
}

// matches reports whether r, as a binding on a topic exchange, matches messages published to the given route.
func (r route) matches(to route) bool {
	if r.exchange != to.exchange {
		return false
	}
	var words []string
	if to.key != "" {
		words = strings.Split(to.key, ".")
	}
	// matched[i] says whether the pattern so far matches the first i words.
	matched := make([]bool, len(words)+1)
	matched[0] = true
	for part := range strings.SplitSeq(r.key, ".") {
		first := slices.Index(matched, true)
		for i := len(words); i >= 0; i-- {
			if part == "#" {
				matched[i] = first >= 0 && i >= first
			} else {
				matched[i] = i > 0 && matched[i-1] && (part == "*" || part == words[i-1])
			}
		}
	}
	return matched[len(words)] || r.key == to.key
}
