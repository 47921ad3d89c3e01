// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/driver"
	"github.com/longshore-go/longshore/plugins/internal/abortive"
	"github.com/longshore-go/longshore/plugins/internal/certdate"
	"github.com/longshore-go/longshore/plugins/kafka/internal/login"
	"github.com/longshore-go/longshore/plugins/kafka/settings"
)

const (
	// dialTimeout is the timeout for connecting to one broker. It is short enough that Ping can
	// also try the bootstrap servers within its ten-second timeout.
	dialTimeout = 5 * time.Second
	// retryStep is the delay before the first retry of a request. The delay grows by retryStep with
	// each failure, up to ten times retryStep.
	retryStep = 100 * time.Millisecond
	// metadataAge is how long it can take a client to notice new partitions.
	metadataAge = 10 * time.Second
)

// session is a connection to a Kafka cluster. It has one client for admin requests, one for
// publishing and one for large records. Each subscription creates another client, because a client
// can act as only one group member.
//
// The clients reconnect by themselves. A session therefore returns only faults, never plain errors,
// which would make the driver package replace it.
type session struct {
	settings   *settings.Settings
	brokers    brokerList
	login      login.Login
	log        *slog.Logger
	instanceID string
	lost       *pluginapi.LossCounter
	client     *kgo.Client
	admin      *kadm.Client // uses client
	producers  atomic.Pointer[producers]
	timeouts   roundTimeouts
	pinger     pinger // used only by Ping

	ctx    context.Context //nolint:containedctx // canceled by Close
	cancel context.CancelFunc
	queue  *driver.SendQueue[string, publish] // holds the records waiting to be sent, by topic

	mu           sync.Mutex
	destinations map[string]*destination // the publishing state of each topic
	firstIDs     map[uint32][16]byte     // the topic ID that each registration's first Read saw
}

func dial(ctx context.Context, e driver.Endpoint[settings.Settings], iam login.IAMSource) (driver.Session, error) {
	s := &session{
		settings: e.Settings, log: e.Logger, instanceID: e.InstanceID, lost: e.Lost,
		destinations: make(map[string]*destination), firstIDs: make(map[uint32][16]byte),
	}
	s.queue = driver.NewSendQueue(s.sendRound)
	s.brokers, _ = parseBrokers(s.settings.Brokers) // already validated by checkSettings
	_, tlsErr := s.settings.Load()
	var err error
	s.login, err = login.New(s.settings, iam, s.log)
	if err = errors.Join(tlsErr, err); err != nil {
		return nil, err
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	hook := new(answerHook)
	if s.client, err = s.newClient(s.ctx, kgo.WithHooks(hook)); err != nil {
		s.cancel()
		return nil, err
	}
	s.producers.Store(s.newProducers())
	s.admin = kadm.NewClient(s.client)
	if err := s.client.Ping(ctx); err != nil {
		_ = s.Close(ctx) // never fails
		return nil, s.dialFault(err, hook.answered.Load())
	}
	if s.login.Exposes != "" && !s.brokers.encrypts(s.settings) {
		s.log.Warn("the " + s.login.Exposes + " is sent unencrypted; set tls: true")
	}
	return s, nil
}

// dialFault explains why the first connection failed. The argument answered reports whether a broker
// had responded to any request by then.
func (s *session) dialFault(err error, answered bool) *core.Fault {
	// A broker that requires SASL answers the ApiVersions request and then disconnects. A proxy
	// with no broker behind it disconnects without answering anything.
	if _, hungUp := errors.AsType[*kgo.ErrFirstReadEOF](err); hungUp && answered && s.login.Mechanism == nil {
		return &core.Fault{Code: core.FaultDenied, Message: "the broker closed the connection after its first answer, as it does if it requires a login; set sasl and its credentials"}
	}
	action := "log in to " + s.settings.Brokers
	switch failed, ok := errors.AsType[*login.Error](err); {
	case ok && failed.Denied:
		return &core.Fault{Code: core.FaultDenied, Message: action + ": " + failed.Message}
	case ok:
		return fault(action, err)
	}
	f := s.pingFault("reach "+s.settings.Brokers, err)
	f.Transient = f.Transient || certdate.Invalid(err)
	return f
}

// pingFault is like the function fault, but if the login was refused, it suggests a fix for the SASL mechanism.
func (s *session) pingFault(action string, err error) *core.Fault {
	if !errors.Is(err, kerr.SaslAuthenticationFailed) {
		return fault(action, err)
	}
	reason := strings.TrimSuffix(err.Error(), ".")
	fix := s.login.Fix + login.PasswordHint(s.settings)
	return &core.Fault{Code: core.FaultDenied, Message: fmt.Sprintf("log in to %s: %s; %s", s.settings.Brokers, reason, fix)}
}

// answerHook is a [kgo.HookBrokerE2E] that records whether a broker has answered any request.
type answerHook struct{ answered atomic.Bool }

func (h *answerHook) OnBrokerE2E(_ kgo.BrokerMetadata, _ int16, e kgo.BrokerE2E) {
	if e.Err() == nil {
		h.answered.Store(true)
	}
}

// newClient returns a client whose requests are canceled when ctx is done.
func (s *session) newClient(ctx context.Context, options ...kgo.Opt) (*kgo.Client, error) {
	options = append(options,
		kgo.WithContext(ctx), kgo.SeedBrokers(s.brokers.addresses...), kgo.Dialer(s.connect), kgo.ClientID(s.settings.ClientID), kgo.DisableClientMetrics(),
		kgo.MetadataMinAge(retryStep), kgo.MetadataMaxAge(metadataAge),
		kgo.RetryBackoffFn(func(failures int) time.Duration { return retryStep * time.Duration(min(max(failures, 1), 10)) }),
	)
	if s.login.Mechanism != nil {
		options = append(options, kgo.SASL(s.login.Mechanism))
	}
	client, err := kgo.NewClient(options...)
	if err != nil {
		return nil, &core.Fault{Code: core.FaultInvalid, Message: "create a Kafka client: " + err.Error()}
	}
	return client, nil
}

// connect opens one connection. It rereads the TLS files, so that users can rotate them.
func (s *session) connect(ctx context.Context, network, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	if !s.brokers.encrypts(s.settings) {
		return abortive.Dial(ctx, address)
	}
	config, err := s.settings.Load()
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: network, Err: err} // the client retries after dial errors
	}
	return abortive.DialTLS(ctx, address, config)
}

func (s *session) Close(context.Context) error {
	s.cancel()
	s.client.Close()
	s.producers.Load().close()
	s.queue.Close()
	return nil
}
