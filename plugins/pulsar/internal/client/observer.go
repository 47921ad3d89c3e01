// SPDX-License-Identifier: Apache-2.0

package client

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	liblog "github.com/apache/pulsar-client-go/pulsar/log"
	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/topic"
	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

// observer handles the events that the library reveals only to its logger. It
// depends on the library's wording, so see testedVersions before an upgrade.
type observer struct {
	settings *settings.Settings
	log      *slog.Logger
	link     *Link
	guard    guard
	sockets  sockets
	frozen   frozenBrokers
	tokens   *tokenSource // the source of OAuth2 tokens; nil without OAuth2

	maxMessageSize  atomic.Int32
	listing         atomic.Pointer[listing]
	denials         sync.Map // maps a topic to the reason its producer could not reconnect; see Client.ProducerRefusal
	producers       sync.Map // maps each open producer's ID to its topic
	consumers       sync.Map // the set of *consumerWatch; see Client.OnDisconnect
	closedConsumers sync.Map // the IDs of consumers that a broker has closed; onDisconnect removes them
	cursorQueries   sync.Map // the set of *cursorQuery; see Client.MarkDeletePosition
	onForbidden     atomic.Pointer[func(topic.Name, *core.Fault)]
}

func (o *observer) observe(text string, fields liblog.Fields) {
	const consumerClosed = "Broker notification of Closed consumer: "
	switch {
	case o.guard.observe(text, fields):
	case text == "Connection is ready":
		_, host, _ := strings.Cut(fmt.Sprint(fields["remote_addr"]), "://")
		o.frozen.remove(host)
		o.link.connected(host)
	case text == "TCP connection established":
		o.link.dialed()
		o.onDialed(fields)
	case hasPrefix(text, "Failed to connect to broker", "Failed to configure TLS"):
		o.link.dialed()
		fallthrough
	case hasPrefix(text, "Failed to load auth credentials", "Failed to perform initial handshake", "Failed to establish connection"):
		o.onConnectFailure(text, fields)
	case hasPrefix(text, "Failed to reconnect to broker"):
		err, _ := fields["error"].(error)
		if n, bad := topic.ParseListed(fmt.Sprint(fields["topic"])); bad == nil && err != nil {
			if why := Explain("reconnect producer", err); why.Code == core.FaultDenied {
				o.denials.Store(n.Base(), why)
			}
		}
	case hasPrefix(text, consumerClosed):
		o.closedConsumers.Store(strings.TrimPrefix(text, consumerClosed), nil)
	case text == "Consumer with ID not found while closing consumer":
		o.closedConsumers.Delete(fmt.Sprint(fields["consumerID"]))
	case text == "Created producer":
		if n, err := topic.ParseListed(fmt.Sprint(fields["topic"])); err == nil {
			o.producers.Store(fields["producerID"], n.Base())
		}
	case text == "Closing producer":
		o.producers.Delete(fields["producerID"])
	case hasPrefix(text, "Received send error from server"):
		o.log.Warn("Pulsar broker rejected a message", "error", oneLine(text))
	case hasPrefix(text, "recovered from panic"):
		reason, stack, _ := strings.Cut(text, "\n")
		o.log.Error("Pulsar connection was closed after a panic", "error", oneLine(reason), "stack", stack, "fix", "report this as a bug")
	case o.log.Enabled(context.Background(), slog.LevelDebug):
		o.log.Debug("pulsar-client-go: "+oneLine(text), "topic", fields["topic"], "error", fields["error"])
	}
}

// onDialed records a new connection. If it leads to a frozen broker while another is up, onDialed closes it.
func (o *observer) onDialed(fields liblog.Fields) {
	local, _ := fields["local_addr"].(*net.TCPAddr)
	remote, _ := fields["remote_addr"].(*url.URL)
	if local == nil || remote == nil {
		return
	}
	o.sockets.add(local, remote, func() bool { return o.frozen.avoids(remote.Host) && o.link.Up() })
}

func (o *observer) onConnectFailure(text string, fields liblog.Fields) {
	err, ok := fields["error"].(error)
	if !ok {
		err = errors.New(text)
	}
	if hasPrefix(text, "Failed to configure TLS") {
		err = tlsFault(err)
	}
	remote, _ := fields["remote_addr"].(*url.URL)
	if remote != nil && hasPrefix(text, "Failed to perform initial handshake") && strings.HasSuffix(err.Error(), "i/o timeout") {
		o.frozen.add(remote.Host)
		o.log.Warn("Pulsar broker accepts connections but does not answer", "host", remote.Host)
	}
	f := connectFault(err, o.settings)
	if f.Code == core.FaultDenied && o.tokens != nil {
		o.tokens.forget() // a token can be revoked before it expires
	}
	o.link.failed(f)
}

// consumerWatch holds the callback to run when a consumer disconnects.
type consumerWatch struct {
	topic, subscription, name string
	disconnected              func(byBroker bool)
}

func (o *observer) onDisconnect(fields liblog.Fields) {
	_, byBroker := o.closedConsumers.LoadAndDelete(fmt.Sprint(fields["consumerID"]))
	for key := range o.consumers.Range {
		w := key.(*consumerWatch)
		if fields["topic"] == w.topic && fields["subscription"] == w.subscription && fields["name"] == w.name {
			w.disconnected(byBroker)
		}
	}
}

// sendError is the broker's response to a message that it did not store.
type sendError interface {
	GetProducerId() uint64
	GetMessage() string
}

// onSendError reports a message that a topic policy forbids. The library reconnects after other errors.
func (o *observer) onSendError(e sendError) {
	n, known := o.producers.Load(e.GetProducerId())
	report := o.onForbidden.Load()
	if !known || report == nil || !strings.Contains(fmt.Sprint(e), "NotAllowedError") {
		return
	}
	// Forget the topic's producers, so that their further errors are not blamed on a later message.
	for id, its := range o.producers.Range {
		if its == n {
			o.producers.Delete(id)
		}
	}
	(*report)(n.(topic.Name), Explain("send", errors.New("NotAllowedError: "+e.GetMessage())))
}

func hasPrefix(s string, prefixes ...string) bool {
	return slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(s, p) })
}

// logger implements the library's logger. Debug lines contain payloads, so they are never logged.
type logger struct {
	*observer
	fields liblog.Fields
}

func (l *logger) SubLogger(fields liblog.Fields) liblog.Logger {
	all := liblog.Fields{}
	maps.Copy(all, l.fields)
	maps.Copy(all, fields)
	return &logger{l.observer, all}
}

func (l *logger) Debug(args ...any) {
	if len(args) == 1 && args[0] == "connection closed and send to connectClosedCh" {
		l.onDisconnect(l.fields)
	}
	if len(args) != 2 {
		return
	}
	switch args[0] {
	case "Got MaxMessageSize from handshake response:", "No MaxMessageSize from handshake response, use default: ":
		if size, err := strconv.ParseInt(fmt.Sprint(args[1]), 10, 32); err == nil {
			l.maxMessageSize.Store(max(int32(size), l.maxMessageSize.Load()))
		}
	}
}

func (l *logger) Debugf(format string, args ...any) {
	if format != "Received command: %s -- payload: %v" {
		return
	}
	command, ok := args[0].(proto.Message)
	if !ok {
		return
	}
	if entry, ok := args[1].(buffer); ok {
		l.guard.onEntry(command, entry)
	} else if e, ok := subcommand(command, "send_error").(sendError); ok {
		l.onSendError(e)
	} else if answer, ok := subcommand(command, "getLastMessageIdResponse").(proto.Message); ok {
		l.onLastMessageID(answer)
	} else if listing := l.listing.Load(); listing != nil {
		listing.observe(command)
	}
}

// subcommand returns a field of a command from the broker, or nil. The library's protocol
// types are internal.
func subcommand(command proto.Message, name protoreflect.Name) any {
	m := command.ProtoReflect()
	field := m.Descriptor().Fields().ByName(name)
	if field == nil || !m.Has(field) {
		return nil
	}
	return m.Get(field).Message().Interface()
}

func (l *logger) WithFields(f liblog.Fields) liblog.Entry { return l.SubLogger(f) }
func (l *logger) WithField(k string, v any) liblog.Entry  { return l.SubLogger(liblog.Fields{k: v}) }
func (l *logger) WithError(err error) liblog.Entry        { return l.WithField("error", err) }
func (l *logger) Info(args ...any)                        { l.observe(fmt.Sprint(args...), l.fields) }
func (l *logger) Warn(args ...any)                        { l.Info(args...) }
func (l *logger) Error(args ...any)                       { l.Info(args...) }
func (l *logger) Infof(format string, args ...any)        { l.Info(fmt.Sprintf(format, args...)) }
func (l *logger) Warnf(format string, args ...any)        { l.Infof(format, args...) }
func (l *logger) Errorf(format string, args ...any)       { l.Infof(format, args...) }

// closeHook is a metrics registry that intercepts the library's counter of closed connections.
// That counter is the only way to learn of a disconnect.
type closeHook struct {
	prometheus.Counter
	closed func()
}

func (h closeHook) Register(c prometheus.Collector) error {
	if counter, ok := c.(prometheus.Counter); ok && strings.Contains(counter.Desc().String(), `"pulsar_client_connections_closed"`) {
		return prometheus.AlreadyRegisteredError{ExistingCollector: closeHook{counter, h.closed}}
	}
	return nil
}

func (h closeHook) Inc()                               { h.closed() }
func (closeHook) MustRegister(...prometheus.Collector) {}
func (closeHook) Unregister(prometheus.Collector) bool { return false }
