// SPDX-License-Identifier: Apache-2.0

// Package config reads and validates service files.
//
// [Load] parses the YAML, expands variable references, decodes the result into a
// [File], and then checks the rules that involve several fields. Unknown fields are
// errors. Each [Problem] gives a line, a field path and a fix.
//
// # Struct tags
//
// The decoder, the JSON Schema and the spelling suggestions all come from these tags:
//
//	json      the field's name
//	doc       a one-line description
//	required  "true" if the field must be set
//	unless    a field that can be set instead of this required one
//	format    "size" accepts 10MB for an integer; "command" accepts a string for a list
//	env       "true" to expand references such as ${env:NAME} in the field's strings
//	enum      the allowed values, separated by commas
//	min, max  the range of a number; min also applies to durations
//	without   describes an integer's default in errors
//	like      a regexp for a string, a list's strings, or a map's keys
//	as        describes the like or enum constraint in errors
//
// Tags that pluginapi.SchemaOf also supports have the same meaning there.
package config
