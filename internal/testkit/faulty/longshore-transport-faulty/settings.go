// SPDX-License-Identifier: Apache-2.0

//go:build unix

package main

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/longshore-go/longshore/internal/testkit/faulty"
	pb "github.com/longshore-go/longshore/internal/wire/transportpb"
)

type settings struct {
	dir                string // directory of the queues
	defect             string // defect to simulate; if empty, the file "defect" beside the executable names it
	stalledDestination string // name of the destination whose publishes get no receipt
	leaseDuration      string // the lease as a duration string; empty means unlimited
	requeueMode        string // "rewinds" makes a requeue void all later deliveries
	disconnectFile     string // each change of this file's size simulates a disconnect
	token              string // an unused secret, for testing redaction
}

const settingsSchema = `{
  "$schema": "https://json-schema.org/draft/2020-12/schema",
  "type": "object",
  "additionalProperties": false,
  "required": ["dir"],
  "properties": {
    "dir": {"type": "string", "minLength": 1, "description": "folder that the queues are kept in; made where it is missing"},
    "defect": {"type": "string", "default": "", "description": "name of the defect to simulate"},
    "stalled": {"type": "string", "default": "", "description": "destination that never answers"},
    "hold": {"type": "string", "default": "", "description": "how long a delivery may stay unsettled, as 1500ms; for ever without it"},
    "requeue": {"type": "string", "enum": ["", "rewinds"], "default": "", "description": "rewinds: what was delivered from behind it is void and comes again"},
    "disconnect_file": {"type": "string", "default": "", "description": "file whose every change of size cuts the connection to the queues"},
    "token": {"type": "string", "default": "", "writeOnly": true, "x-longshore-secret": true, "description": "secret that is asked for nowhere"}
  }
}`

const noOptions = `{
  "$schema": "https://json-schema.org/draft/2020-12/schema",
  "type": "object",
  "additionalProperties": false,
  "properties": {}
}`

func parseSettings(text []byte) (settings, []*pb.Diagnostic) {
	var s settings
	fields := map[string]*string{"dir": &s.dir, "defect": &s.defect, "stalled": &s.stalledDestination, "hold": &s.leaseDuration, "requeue": &s.requeueMode, "disconnect_file": &s.disconnectFile, "token": &s.token}
	given, problem := parseObject(text)
	if problem != nil {
		return s, []*pb.Diagnostic{problem}
	}
	var problems []*pb.Diagnostic
	for _, name := range slices.Sorted(maps.Keys(given)) {
		field, ok := fields[name]
		if !ok {
			problems = append(problems, unknownField(name, slices.Sorted(maps.Keys(fields))))
			continue
		}
		var value any
		_ = json.Unmarshal(given[name], &value) // parseObject has validated the JSON
		if text, ok := value.(string); ok {
			*field = text
			continue
		}
		problems = append(problems, &pb.Diagnostic{Path: name, Message: "is no string", Fix: "write it in quotes"})
	}
	if _, ok := given["dir"]; !ok {
		problems = append(problems, &pb.Diagnostic{Path: "dir", Message: "is missing", Fix: "name the folder that the queues are kept in"})
	} else if s.dir == "" && !slices.ContainsFunc(problems, func(d *pb.Diagnostic) bool { return d.GetPath() == "dir" }) {
		problems = append(problems, &pb.Diagnostic{Path: "dir", Message: "is empty", Fix: "name the folder that the queues are kept in"})
	}
	if d, err := time.ParseDuration(s.leaseDuration); s.leaseDuration != "" && (err != nil || d <= 0 || d >= maxHold) {
		problems = append(problems, &pb.Diagnostic{Path: "hold", Message: "is no time between 0 and " + maxHold.String(), Fix: "write it as 1500ms"})
	}
	if s.requeueMode != "" && s.requeueMode != requeueRewinds {
		problems = append(problems, &pb.Diagnostic{Path: "requeue", Message: fmt.Sprintf("there is no %q", s.requeueMode), Fix: "write " + requeueRewinds + ", or leave it out"})
	}
	if _, ok := faulty.Find(s.defect); !ok {
		problems = append(problems, &pb.Diagnostic{Path: "defect", Message: fmt.Sprintf("unknown defect %q", s.defect), Fix: "leave it out for a correct plugin"})
	}
	return s, problems
}

// checkOptions reports every option as unknown, because the plugin has none.
func checkOptions(text []byte) []*pb.Diagnostic {
	given, problem := parseObject(text)
	if problem != nil {
		return []*pb.Diagnostic{problem}
	}
	var problems []*pb.Diagnostic
	for _, name := range slices.Sorted(maps.Keys(given)) {
		problems = append(problems, unknownField(name, nil))
	}
	return problems
}

// parseObject parses a JSON object. Empty input counts as an empty object.
func parseObject(text []byte) (map[string]json.RawMessage, *pb.Diagnostic) {
	if len(text) == 0 {
		return nil, nil
	}
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(text, &fields); err != nil {
		return nil, &pb.Diagnostic{Message: "is no JSON object", Fix: "give one object with a member for each field"}
	}
	return fields, nil
}

func unknownField(name string, known []string) *pb.Diagnostic {
	fix := "leave it out, there are no options"
	if len(known) > 0 {
		fix = "the fields are " + strings.Join(known, ", ")
	}
	return &pb.Diagnostic{Path: name, Message: "there is no such field", Fix: fix}
}
