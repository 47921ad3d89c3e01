// SPDX-License-Identifier: Apache-2.0

// Package settings holds the settings of the file transport and the options of
// its subscriptions.
package settings

import "github.com/longshore-go/longshore/core"

// The values of Fsync.
const (
	FsyncNone     = "none"     // sync only when the endpoint is closed
	FsyncInterval = "interval" // sync periodically if there are new records
	FsyncEach     = "each"     // sync before confirming; concurrent publishes share a sync
)

// The values of TornTail.
const (
	TornTailCut    = "cut"
	TornTailRefuse = "refuse"
)

// Settings are the file transport's settings. Path is required, everything else
// has a default.
type Settings struct {
	// Path is the stream file. A missing file is created, but its directory must exist. A leading
	// ~/ is not expanded in Go.
	Path string `json:"path" required:"true" min:"1" doc:"The stream file; its directory must exist."`
	// ExistingOnly makes a missing file an error. For a reader, rotated files are enough.
	ExistingOnly bool `json:"existing_only,omitempty" doc:"Fail if the file is missing instead of creating it."`
	// EndWithEOS writes an end-of-stream marker when the endpoint closes. Live
	// subscriptions end at the marker.
	EndWithEOS bool `json:"end_with_eos,omitempty" doc:"Write an end-of-stream marker on close, which ends live subscriptions."`
	// BeaconInterval is the number of bytes between beacons, the index entries used
	// for seeking. It must be a multiple of 1024 and applies only to new files.
	// Default 1 MiB.
	BeaconInterval int64 `json:"beacon_interval,omitempty" default:"1048576" doc:"Bytes between beacons of a new file, a multiple of 1024."`
	// MaxBytes is the maximum file size. A publish that would exceed it fails, as
	// do all later ones. Default 16 GiB.
	MaxBytes int64 `json:"max_bytes,omitempty" default:"17179869184" min:"1024" doc:"Maximum file size in bytes; publishing beyond it fails."`
	// Fsync selects when records are synced to disk: FsyncEach (the default),
	// FsyncInterval or FsyncNone. With the last two, a power failure loses confirmed records.
	Fsync string `json:"fsync,omitempty" default:"each" enum:"none,interval,each" doc:"When to sync to disk: none (on close), interval, or each (before confirming a publish)."`
	// FsyncInterval is the time between syncs in interval mode. Default 1 s.
	FsyncInterval core.Duration `json:"fsync_interval,omitempty" default:"1s" min:"1ms" doc:"Time between syncs when fsync is interval."`
	// TornTail selects how a writer handles an incomplete last record left by a
	// crash. TornTailCut (the default) truncates it. TornTailRefuse fails with an
	// error that gives the offset.
	TornTail string `json:"torn_tail,omitempty" default:"cut" enum:"cut,refuse" doc:"How a writer handles an incomplete last record: cut (truncate it) or refuse (fail)."`
	// Rotate starts a new file by size or age. It is off by default.
	Rotate Rotate `json:"rotate,omitempty" doc:"When to start a new file, and how many old files to keep."`
	// Groups is the directory for group positions. Default: the path with ".groups" appended. Each
	// stream file needs its own.
	Groups string `json:"groups,omitempty" doc:"Directory for group positions; defaults to the path plus .groups."`
	// MaxKeys limits distinct keys, because the writer keeps each key's sequence in memory. Keys in
	// rotated files count too.
	MaxKeys int `json:"max_keys,omitempty" default:"1048576" min:"1" doc:"Maximum number of distinct keys; publishing to further keys fails."`
}

// Rotate configures rotation. At the size or age limit, whichever comes first,
// orders.ss is renamed to orders.000001.ss (and so on) and a new file is
// started. Zero means no limit. Readers follow rotations.
type Rotate struct {
	Bytes int64         `json:"bytes,omitempty" min:"1024" doc:"Rotate when the file reaches this size."`
	Age   core.Duration `json:"age,omitempty" min:"1s" doc:"Rotate when the file reaches this age."`
	Keep  int           `json:"keep,omitempty" min:"0" doc:"Number of rotated files to keep; 0 keeps all."`
}

// Subscription holds the options of one subscription. The subscription name is
// a stream key, a prefix followed by "*", or "*" for all keys. Set at least one of
// Group, Start and Replay.
type Subscription struct {
	// Replay stops at the end of the file. By default a subscription is live and
	// waits for new records.
	Replay bool `json:"replay,omitempty" doc:"Stop at the end of the file instead of waiting for new records."`
	// Start is the position to read from at each startup. It defaults to the
	// beginning for a replay or a group. A group's saved position takes precedence.
	Start Start `json:"start,omitempty" doc:"Where to begin: beginning, end, \"sequence 7\", or \"timestamp 2026-11-30T00:00:00Z\" (or milliseconds)."`
	// Group names a consumer group, whose position is saved on disk. It enables acks and redelivery
	// of unacked records. Only one subscription can use a position at a time.
	//
	// To read one key as two groups in a service, use two endpoints.
	//
	// A graceful shutdown uses an attempt only for records that reached a handler and were not
	// snoozed. A stop caused by fail_fast uses one too. A crash uses one for the whole window, but
	// with a journal it never dead-letters a record that no handler has started.
	Group string `json:"group,omitempty" min:"1" max:"249" doc:"Consumer group name; acks are saved, so a restart resumes with the unacked records."`
}
