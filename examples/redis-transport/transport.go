// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"net"
	"strings"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/driver"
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

// transport declares the widest capabilities that any settings allow:
//
//   - Requeue, MaxDelay: setting the idle time to hold-d makes an entry due after d.
//   - MaxHold, Unsettled: any consumer can claim an entry that was idle for hold.
//   - Extend: resets the idle time.
//   - Counts, Overcounts: the group counts every delivery of an entry, handled or not.
//   - No Reject: only an ack removes a pending entry.
//   - No Order: consumers take turns, and redeliveries arrive late.
var transport = driver.Driver[settings]{
	Name:    "redis",
	Version: "0.1.0",
	Capabilities: core.Capabilities{
		Ack: core.AckSingle, Requeue: core.RequeueDelayed, MaxDelay: 24 * time.Hour,
		MaxHold: 24 * time.Hour, Extend: true, Unsettled: core.UnsettledOnTimeout,
		Counts: core.CountNative, Overcounts: true, Address: "the stream", Durable: true,
	},
	// XADD replies once the entry is stored. Whether it survives a crash depends on the
	// server's persistence settings.
	Publishing: core.Publishing{
		Confirms: core.ConfirmStored, Retains: core.RetainTransport, MaxBytes: maxMessage,
		Headers: core.HeadersNativeBytes, Repeats: true, HeaderOrder: true,
	},
	ListsQueues:         true,
	ChangesQueues:       true,
	SubscriptionOptions: pluginapi.SchemaOf[options](),
	CheckSettings:       checkSettings,
	CheckSource:         checkSource,
	Dial:                dial,
}

// checkSettings checks the form of the address. It does not resolve the host, because it must not do I/O.
func checkSettings(s *settings) error {
	path, unix := strings.CutPrefix(s.Address, "unix:")
	if _, port, _ := net.SplitHostPort(s.Address); unix && path != "" || !unix && port != "" {
		return nil
	}
	return &core.Fault{Code: core.FaultInvalid, Message: "configure redis", Diagnostics: []core.Diagnostic{{
		Path: "address", Message: "is neither host:port nor unix:/path", Fix: `use an address such as "127.0.0.1:6379"`,
	}}}
}

// checkSource narrows the capabilities to the settings. Any stream name is valid.
func checkSource(s *settings, r pluginapi.Registration, source *driver.Source) error {
	o, err := s.options(r)
	source.Group = o.Group
	c := &source.Capabilities
	c.MaxDelay, c.MaxHold, c.Durable = time.Duration(s.Hold), time.Duration(s.Hold), s.Durable
	return err
}

// options returns a subscription's options, with defaults from the endpoint.
func (s *settings) options(r pluginapi.Registration) (o options, err error) {
	err = r.Options.Bind(&o)
	o.Group = cmp.Or(o.Group, s.Group)
	return o, err
}
