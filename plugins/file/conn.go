// SPDX-License-Identifier: Apache-2.0

package file

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/file/internal/reader"
	"github.com/longshore-go/longshore/plugins/file/settings"
	"github.com/longshore-go/longshore/plugins/internal/fault"
)

// conn is the connected endpoint.
type conn struct {
	path      string // absolute path of the stream, with symbolic links resolved
	groupsDir string // directory of the group position files
	noNotify  bool
	log       *slog.Logger
	lost      *pluginapi.LossCounter
	output    *output
	resume    *resumeState
	replays   replayGroupSet

	reader atomic.Pointer[reader.Reader] // the shared reader; nil until sharedReader first opens it

	mu     sync.Mutex // held while the reader is opened
	closed bool
}

// sharedReader lazily opens the reader that all subscriptions share.
func (c *conn) sharedReader() (*reader.Reader, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil, fault.Closed("subscribe")
	}
	if r := c.reader.Load(); r != nil {
		return r, nil
	}
	r, err := reader.New(c.path, reader.Options{Logger: c.log, NoNotify: c.noNotify})
	if err != nil {
		return nil, faultOf("open "+c.path+" to read", err)
	}
	c.reader.Store(r)
	return r, nil
}

// notifyReader wakes this endpoint's subscriptions after a write, so that they need not
// wait for a file system notification.
func (c *conn) notifyReader() {
	if r := c.reader.Load(); r != nil {
		r.Notify()
	}
}

// Subscribe opens a subscription to a key or pattern.
func (c *conn) Subscribe(ctx context.Context, r pluginapi.Registration) (pluginapi.Subscription, error) {
	if message, fix := checkPattern(r.Name); message != "" {
		return nil, keyFault("subscribe", message, fix)
	}
	var o settings.Subscription
	if err := r.Options.Bind(&o); err != nil {
		return nil, err
	}
	rd, err := c.sharedReader()
	if err != nil {
		return nil, err
	}
	if o.Group != "" {
		return c.subscribeGroup(ctx, rd, &r, o)
	}
	return c.subscribe(rd, &r, o)
}

// Publish appends messages in order. A receipt is confirmed when the write returns or,
// with fsync set to "each", when the record is on disk.
func (c *conn) Publish(ctx context.Context, msgs []pluginapi.Outgoing, done func(i int, r pluginapi.Receipt)) {
	c.output.publish(ctx, msgs, c.replays.wakeOnRetryReceipts(msgs, done))
}

// ReportResume registers save to receive the subscriptions' positions as they change.
func (c *conn) ReportResume(save func([]byte)) { c.resume.setSaver(save) }

// Close finishes pending writes, releases the write lock on the file and stops the
// reader. It returns the subscriptions' final positions, encoded for the host to store.
func (c *conn) Close(ctx context.Context) ([]byte, error) {
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	err := c.output.close(ctx, c.log)
	if r := c.reader.Load(); r != nil {
		if c.output.copyPublished.Swap(false) {
			c.logUnreadCopies(ctx, r)
		}
		err = errors.Join(err, r.Close(ctx))
	}
	if err != nil {
		err = faultOf("close "+c.path, err)
	}
	return c.resume.close(), err
}
