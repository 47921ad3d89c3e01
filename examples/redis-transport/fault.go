// SPDX-License-Identifier: Apache-2.0

package main

import (
	"errors"
	"net"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/longshore-go/longshore/core"
)

// code returns the Redis error prefix, or "" if the server did not reply.
func code(err error) string {
	answer, ok := errors.AsType[redis.Error](err)
	if !ok {
		return ""
	}
	word, _, _ := strings.Cut(answer.Error(), " ")
	return word
}

// fault classifies an error after a successful Connect. The settings worked once, so a
// refusal is now an outage, even for bad credentials. Only a key of another type is
// permanent.
func (c *conn) fault(err error) *core.Fault {
	f := c.endpoint.fault(err)
	f.Transient = f.Code != core.FaultConflict
	return f
}

// fault classifies an error for the host, which adds the operation's name.
func (e *endpoint) fault(err error) *core.Fault {
	f := &core.Fault{Message: "redis at " + e.settings.Address + ": " + err.Error()}
	switch code(err) {
	case "": // no answer
		f.Code, f.Transient = core.FaultUnavailable, true
	case "LOADING", "BUSY", "MASTERDOWN", "CLUSTERDOWN", "UNBLOCKED", "TRYAGAIN", "READONLY", "NOREPLICAS", "MISCONF":
		f.Code, f.Transient = core.FaultUnavailable, true
	case "OOM":
		f.Code, f.Transient = core.FaultExhausted, true
	case "NOGROUP": // resubscribing recreates the group
		f.Code, f.Transient = core.FaultNotFound, true
	case "NOAUTH", "WRONGPASS", "NOPERM":
		f.Code = core.FaultDenied
	case "WRONGTYPE":
		f.Code = core.FaultConflict
	default:
		f.Code = core.FaultInternal
	}
	return f
}

// sent reports whether a command may have reached the server although there is no
// answer.
func sent(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return code(err) == "" && (!ok || op.Op != "dial")
}
