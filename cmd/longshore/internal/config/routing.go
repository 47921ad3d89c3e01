// SPDX-License-Identifier: Apache-2.0

package config

import (
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

var typesPath = regexp.MustCompile(`^subscriptions\[[0-9]+\]\.types$`)

// Routing configures where to find a message's type, and which handler gets each type.
type Routing struct {
	CloudEvents bool   `json:"cloudevents" doc:"Read each message as a CloudEvent. Handlers get its data, and its attributes as ce- headers."`
	TypeHeader  string `json:"type_header" doc:"The header that holds a message's type. Requires types." like:"^[!-~]+$" as:"the name of a header"`
	TypeField   string `json:"type_field" doc:"The JSON field that holds a message's type, such as meta.type. Requires types." like:"." as:"the name of a field, such as meta.type"`

	Types              map[string]*Handler `json:"types" doc:"Handlers by message type. Tombstones have the type null. Requires cloudevents, type_header or type_field." like:"^[^\\x00-\\x1f\\x7f]+$" as:"a type name without control characters"`
	IgnoreUnknownTypes bool                `json:"ignore_unknown_types" doc:"Ack messages whose type is not in types, instead of dead-lettering them."`
}

// Route is one of a subscription's handlers.
type Route struct {
	Handler
	Subscription *Subscription
	Type         string // the message type that the handler gets; empty for all messages
}

// Routes returns a route for each type, sorted by name. A subscription without types has one route.
func (s *Subscription) Routes() (routes []Route) {
	if s.Types == nil {
		return []Route{{Handler: s.Handler, Subscription: s}}
	}
	for _, name := range slices.Sorted(maps.Keys(s.Types)) {
		routes = append(routes, Route{Handler: *s.Types[name], Subscription: s, Type: name})
	}
	return routes
}

// Field returns the path of a handler's field, such as http.url, within the subscription.
func (r Route) Field(name string) string { return strings.TrimPrefix(r.path("")+"."+name, ".") }

// path returns the field path of the route's handler. subscription is the field path of its subscription.
func (r Route) path(subscription string) string {
	if r.Type == "" {
		return subscription
	}
	return subscription + ".types" + typeStep(r.Type)
}

// typeStep returns the element of a field path for a message type. It is quoted, because types often have dots.
func typeStep(name string) string { return "[" + strconv.Quote(name) + "]" }

// isNullType reports whether key names a message type "null", which YAML would otherwise read as a null key.
func isNullType(path string, key *yaml.Node) bool {
	return typesPath.MatchString(path) && strings.EqualFold(key.Value, "null")
}

// checkRouting checks a subscription's handlers, and the fields that select among them.
func (c *checker) checkRouting(path string, s *Subscription) {
	if c.has(path + ".types") {
		c.checkTypes(path, s)
		return
	}
	for name, set := range map[string]bool{"type_header": s.TypeHeader != "", "type_field": s.TypeField != "", "ignore_unknown_types": s.IgnoreUnknownTypes} {
		if set {
			c.fail(path+"."+name, "add types, or remove it", "has no effect without types")
		}
	}
	c.checkHandler(path, s.Routes()[0])
}

func (c *checker) checkTypes(path string, s *Subscription) {
	switch header, field := c.has(path+".type_header"), c.has(path+".type_field"); {
	case header && field:
		c.fail(path+".type_field", "remove one of them", "cannot be combined with type_header")
	case !header && !field && !s.CloudEvents:
		c.fail(path+".types", "add cloudevents: true, type_header or type_field", "nothing says where a message's type is")
	}
	for _, name := range []string{"exec", "http"} {
		if c.has(path + "." + name) {
			c.fail(path+"."+name, "move it under a type", "cannot be combined with types")
		}
	}
	if s.Types == nil {
		return // the decoder has already reported the problem
	}
	for _, r := range s.Routes() {
		c.checkHandler(path, r)
		if strings.Contains(r.Type, "*") || strings.Contains(r.Type, "${") {
			c.warn(r.path(path), "list each type by its exact name", "wildcards and references are not expanded in type names")
		}
	}
}
