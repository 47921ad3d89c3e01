// SPDX-License-Identifier: Apache-2.0

package file

import (
	"encoding/json"
	"log/slog"
	"sync"
	"time"

	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/file/internal/reader"
)

// These constants limit how often a resumeState is sent to the host. The minimum time
// between saves is resumeMinInterval, and grows by that amount for every
// resumeBytesPerInterval bytes of state. A state larger than maxResumeBytes is not
// saved.
const (
	resumeMinInterval      = time.Millisecond
	resumeBytesPerInterval = 1 << 10
	maxResumeBytes         = 1 << 20
)

// resumePoint is the position of one subscription.
type resumePoint struct {
	Name    string `json:"name"`
	Options string `json:"options"`
	Created int64  `json:"created"`
	Offset  int64  `json:"offset"`
	Caught  bool   `json:"caught_up,omitempty"` // the subscription is a replay that reached the end, and must not read later records
}

// resumeState tracks the positions of subscriptions without a group, by registration
// id. The host stores it, so that a restarted plugin continues where the crashed one
// stopped. The start option therefore applies only at service startup.
type resumeState struct {
	log *slog.Logger

	mu         sync.Mutex
	points     map[uint32]resumePoint
	save       func([]byte)
	lastSave   time.Time
	interval   time.Duration // minimum time between saves
	timer      *time.Timer   // calls runPostponedSave; nil if no save is postponed
	closed     bool
	sizeWarned bool // whether the warning about exceeding maxResumeBytes has been logged
}

// newResumeState decodes the state that the previous plugin process saved.
func newResumeState(resume []byte, log *slog.Logger) *resumeState {
	rs := &resumeState{log: log, points: make(map[uint32]resumePoint), interval: resumeMinInterval}
	if len(resume) > 0 {
		var saved map[uint32]resumePoint
		if err := json.Unmarshal(resume, &saved); err != nil {
			log.Warn("cannot read saved subscription positions; using the configured starts", "error", err)
		} else if saved != nil {
			rs.points = saved
		}
	}
	return rs
}

// lookup returns the saved position of r, if its name and options are unchanged.
func (rs *resumeState) lookup(r *pluginapi.Registration) (resumePoint, bool) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	at, ok := rs.points[r.ID]
	return at, ok && at.Name == r.Name && at.Options == string(r.Options.JSON())
}

// finishedReplays returns the final position of each subscription that has the replay
// option and has reached the end of the file.
func (rs *resumeState) finishedReplays() (ends []resumePoint) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	for _, at := range rs.points {
		if at.Caught {
			ends = append(ends, at)
		}
	}
	return ends
}

// update records the position of r and saves the state, now or after a delay. options
// is r's options as JSON.
func (rs *resumeState) update(r *pluginapi.Registration, options string, at reader.Place, caughtUp bool) {
	rs.mu.Lock()
	rs.points[r.ID] = resumePoint{Name: r.Name, Options: options, Created: at.Created, Offset: at.Offset, Caught: caughtUp}
	var data []byte
	save := rs.save
	switch wait := rs.interval - time.Since(rs.lastSave); {
	case save == nil || rs.timer != nil || rs.closed:
	case wait > 0:
		rs.timer = time.AfterFunc(wait, rs.runPostponedSave)
	default:
		data = rs.encode()
	}
	rs.mu.Unlock()
	if data != nil {
		save(data)
	}
}

// runPostponedSave saves the state when rs.timer fires. [resumeState.update] starts
// that timer if the previous save was too recent.
func (rs *resumeState) runPostponedSave() {
	rs.mu.Lock()
	rs.timer = nil
	var data []byte
	if !rs.closed {
		data = rs.encode()
	}
	save := rs.save
	rs.mu.Unlock()
	if data != nil {
		save(data)
	}
}

// encode returns the state as JSON, or nil if it is too large. It also sets the time of
// the next save. The caller holds rs.mu.
func (rs *resumeState) encode() []byte {
	b, err := json.Marshal(rs.points)
	rs.lastSave, rs.interval = time.Now(), resumeMinInterval*time.Duration(1+len(b)/resumeBytesPerInterval)
	if err == nil && len(b) <= maxResumeBytes {
		return b
	}
	if !rs.sizeWarned {
		rs.sizeWarned = true
		rs.log.Warn("too many subscriptions to save their positions; after a plugin crash they use their configured starts", "bytes", len(b), "limit", maxResumeBytes)
	}
	return nil
}

// setSaver sets the callback that sends the state to the host, and saves once.
func (rs *resumeState) setSaver(save func([]byte)) {
	rs.mu.Lock()
	rs.save = save
	var data []byte
	if len(rs.points) > 0 {
		data = rs.encode()
	}
	rs.mu.Unlock()
	if data != nil {
		save(data)
	}
}

// close stops further saves and returns the final state.
func (rs *resumeState) close() []byte {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	rs.closed = true
	if rs.timer != nil {
		rs.timer.Stop()
		rs.timer = nil
	}
	if len(rs.points) == 0 {
		return nil
	}
	return rs.encode()
}
