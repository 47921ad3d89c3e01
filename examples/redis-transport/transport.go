// SPDX-License-Identifier: Apache-2.0

package main

import (
	"log/slog"
	"net"
	"strings"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
)

// maxMessage limits payload plus headers. Redis accepts more, but blocks while copying
// it.
const maxMessage = 16 << 20

// settings configures an endpoint.
type settings struct {
	Address     string        `json:"address" doc:"Server address: host:port or unix:/path." default:"127.0.0.1:6379"`
	TLS         bool          `json:"tls" doc:"Use TLS and verify the server's certificate."`
	Username    string        `json:"username" doc:"ACL user name."`
	Password    core.Secret   `json:"password" doc:"Password."`
	DB          int           `json:"db" doc:"Database number." default:"0" min:"0"`
	Group       string        `json:"group" doc:"Default consumer group." default:"longshore" min:"1"`
	Hold        core.Duration `json:"hold" doc:"Idle time after which an unacked entry is redelivered." default:"30s" min:"100ms" max:"24h"`
	Timeout     core.Duration `json:"timeout" doc:"Timeout for server replies." default:"5s" min:"100ms" max:"1m"`
	Durable     bool          `json:"durable" doc:"Declare that the server uses an append-only file."`
	DeleteAcked bool          `json:"delete_acked" doc:"Delete acked entries. Safe only if one group reads the stream."`
}

// options configures a subscription.
type options struct {
	Group string `json:"group" doc:"Consumer group, overriding the endpoint's."`
	Start string `json:"start" doc:"Start position of a new group." enum:"beginning,end" default:"beginning"`
}

// transport is Redis Streams. It has no state.
type transport struct{}

// Describe reports the widest capabilities that any settings allow.
func (transport) Describe() pluginapi.Spec {
	ceiling := capabilities("the stream", 24*time.Hour, true)
	return pluginapi.Spec{
		Name:         "redis",
		Version:      "0.1.0",
		Settings:     pluginapi.SchemaOf[settings](),
		Subscription: pluginapi.SchemaOf[options](),
		Ceilings:     []core.Capabilities{ceiling},
		Publishing:   publishing,
		LinkStates:   true,
	}
}

// capabilities returns a stream's capabilities:
//
//   - Requeue, MaxDelay: setting the idle time to hold-d makes an entry due after d.
//   - MaxHold, Unsettled: any consumer can claim an entry that was idle for hold.
//   - Extend: resets the idle time.
//   - Counts: the group counts the deliveries of each pending entry.
//   - No Reject: only an ack removes a pending entry.
//   - No Order: consumers take turns, and redeliveries arrive late.
//   - Durable: from the settings, if the server confirms it (see conn.go).
func capabilities(stream string, hold time.Duration, durable bool) core.Capabilities {
	return core.Capabilities{
		Ack:       core.AckSingle,
		Requeue:   core.RequeueDelayed,
		MaxDelay:  hold,
		MaxHold:   hold,
		Extend:    true,
		Counts:    core.CountNative,
		Address:   stream,
		Unsettled: core.UnsettledOnTimeout,
		Durable:   durable,
	}
}

// publishing describes every stream. XADD replies once the entry is stored. Whether it
// survives a crash depends on the server's persistence settings.
var publishing = core.Publishing{
	Confirms: core.ConfirmStored,
	Retains:  core.RetainTransport,
	Headers:  core.HeadersNativeBytes,
	Repeats:  true,
	MaxBytes: maxMessage,
}

// Configure binds the settings and runs the checks that the schema cannot express.
func (transport) Configure(s pluginapi.Settings) (pluginapi.Endpoint, error) {
	e := &endpoint{log: s.Logger}
	if e.log == nil {
		e.log = slog.New(slog.DiscardHandler)
	}
	if err := s.Bind(&e.settings); err != nil {
		return nil, err
	}
	if !validAddress(e.settings.Address) {
		return nil, &core.Fault{
			Code: core.FaultInvalid, Message: "configure redis",
			Diagnostics: []core.Diagnostic{{
				Path: "address", Message: "is neither host:port nor unix:/path", Fix: `use an address such as "127.0.0.1:6379"`,
			}},
		}
	}
	return e, nil
}

// validAddress does not look the host up: Configure does no I/O.
func validAddress(address string) bool {
	if path, ok := strings.CutPrefix(address, "unix:"); ok {
		return path != ""
	}
	_, port, err := net.SplitHostPort(address)
	return err == nil && port != ""
}
