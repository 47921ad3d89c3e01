// SPDX-License-Identifier: Apache-2.0

package main

import (
	"errors"
	"fmt"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/longshore-go/longshore/core"
)

// code returns the Redis error prefix, or "" if the server did not reply.
func code(err error) string {
	reply, ok := errors.AsType[redis.Error](err)
	if !ok {
		return ""
	}
	word, _, _ := strings.Cut(reply.Error(), " ")
	return word
}

// classify turns the server's error replies into faults. Other errors stay plain, so that they
// cause a reconnect. Once Dial has succeeded, only a key of another type is permanent.
func (s *session) classify(err error) error {
	if err == nil {
		return nil
	}
	f := &core.Fault{Code: core.FaultInternal, Transient: s.connected, Message: "redis at " + s.settings.Address + ": " + err.Error()}
	switch code(err) {
	case "":
		return fmt.Errorf("redis at %s: %w", s.settings.Address, err)
	case "LOADING", "BUSY", "MASTERDOWN", "CLUSTERDOWN", "UNBLOCKED", "TRYAGAIN", "READONLY", "NOREPLICAS", "MISCONF":
		f.Code, f.Transient = core.FaultUnavailable, true
	case "OOM":
		f.Code, f.Transient = core.FaultExhausted, true
	case "NOGROUP": // the next Read recreates the group
		f.Code = core.FaultNotFound
	case "NOAUTH", "WRONGPASS", "NOPERM":
		f.Code = core.FaultDenied
	case "SHARED": // queue.lua returns this error for a stream with several groups
		f.Code, f.Transient = core.FaultUnsupported, false
	case "WRONGTYPE":
		f.Code, f.Transient = core.FaultConflict, false
	}
	return f
}
