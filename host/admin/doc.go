// SPDX-License-Identifier: Apache-2.0

// Package admin serves a host's health checks, metrics, JSON API and web console.
// It opens no port: pass the result of [New] to an [http.Server].
//
// The routes are listed in docs/reference/console.md. To serve them under a path prefix, use
// [http.StripPrefix].
//
// # Limits
//
// A request's body can have 64 KiB, an edit's 1 MiB and an import's 64 MiB. Requests time out
// after 2 minutes, and imports and exports after 10. A search of dead letters returns the
// newest first, and stops if the client disconnects. Pause and resume return 503 if a shared
// journal is down.
//
// # Messages
//
// A response shows up to 100 headers and 64 KiB of payload, with binary data as hex. A dead
// letter has "type", "origin" and "key" if they are known, and "original" if it was edited. If
// it holds a key, it has "held_key" and the number of "held" messages. Each entry of
// /held-keys names its "retry" or "dead_letter". A tombstone has "null": true.
//
// A retry or held key with "awaits" continues once that endpoint or topic accepts publishes,
// whatever its "due" says.
//
// A schema registry's payload adds "frame", with a "schema_id", a readable "body" and a
// "format" of text, protobuf or binary. In responses and edits, "payload" includes the frame.
//
// Under [Options.Redact], a hidden value has the "encoding" redacted and no data or size, and a
// hidden error or type is the string "[redacted]". A frame is left out with its payload. The
// x-longshore- headers are hidden with any part, because they can quote errors and messages.
// The API's own errors are not redacted.
//
// # Browsers
//
// The console keeps its token for one tab, without cookies, so other sites cannot call the
// API. Its static files need no token. Health checks and metrics accept any host name, unless
// the request arrives over loopback.
//
// To protect another person's edit, send the dead letter's "edited" field with yours, or "" if it
// has none. The response is 409 if the letter has been edited since, even if your edit is empty. If the
// letter has your changes already, the response has "changed": 0 instead, so you can repeat a request.
//
// A search with "q" also finds a stored message by its "id". It may also have "message_id", and
// then finds the matches of both. A search for text with JSON's punctuation ignores white space.
package admin
