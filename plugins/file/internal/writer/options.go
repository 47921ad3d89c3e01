// SPDX-License-Identifier: Apache-2.0

package writer

import (
	"fmt"
	"log/slog"
	"time"

	"github.com/longshore-go/longshore/plugins/file/internal/format"
)

// Sync selects when the writer syncs records to disk.
type Sync int

const (
	// SyncNone syncs only on Close. Confirmed records survive a process crash, but a
	// power failure can lose them.
	SyncNone Sync = iota
	// SyncInterval syncs new records every Options.SyncEvery. Records are confirmed
	// before the sync, so a power failure can lose the last interval.
	SyncInterval
	// SyncEach confirms a record only when it is on disk. One sync confirms all records
	// written before it began.
	SyncEach
)

// The defaults of Options.
const (
	DefaultMaxBytes  = 16 << 30
	DefaultSyncEvery = time.Second
)

// Options configures a Writer. The zero value is valid.
type Options struct {
	Existing bool   // do not create a missing file
	EndMark  bool   // make Close write the record that ends the stream
	Interval uint32 // bytes between index entries in new files, a multiple of 1024; default format.DefaultInterval

	MaxBytes int64 // maximum file size, excluding the end-of-stream record; default DefaultMaxBytes
	MaxKeys  int   // maximum number of distinct keys in the stream; 0 = no limit

	Sync      Sync
	SyncEvery time.Duration // time between syncs with SyncInterval; default DefaultSyncEvery

	RotateBytes int64         // rotate before a file would exceed this size; 0 = never
	RotateAge   time.Duration // rotate on the first append after a file reaches this age; 0 = never
	Keep        int           // how many rotated files are kept; 0 = all

	RefuseTorn bool // make Open fail on an incomplete last record instead of truncating it

	Owner   string           // name recorded in the lock file
	Now     func() time.Time // source of timestamps; default time.Now
	Logger  *slog.Logger     // by default, logs are discarded
	OnWrite func()           // called after each write, to wake readers; must not block
}

func (o *Options) setDefaults() error {
	switch {
	case o.Interval%format.IntervalUnit != 0:
		return fmt.Errorf("beacon_interval %d: not a multiple of %d", o.Interval, format.IntervalUnit)
	case o.Sync < SyncNone || o.Sync > SyncEach:
		return fmt.Errorf("fsync: unknown mode %d", o.Sync)
	case o.MaxBytes < 0 || o.SyncEvery < 0 || o.RotateBytes < 0 || o.RotateAge < 0 || o.Keep < 0:
		return fmt.Errorf("max_bytes %d, fsync_interval %v, rotate %d, %v, %d: none may be negative",
			o.MaxBytes, o.SyncEvery, o.RotateBytes, o.RotateAge, o.Keep)
	}
	if o.Interval == 0 {
		o.Interval = format.DefaultInterval
	}
	if o.MaxBytes == 0 {
		o.MaxBytes = DefaultMaxBytes
	}
	if o.SyncEvery == 0 {
		o.SyncEvery = DefaultSyncEvery
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	return nil
}

// rotates reports whether rotation is enabled.
func (o *Options) rotates() bool { return o.RotateBytes > 0 || o.RotateAge > 0 }
