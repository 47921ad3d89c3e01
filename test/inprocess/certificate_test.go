// SPDX-License-Identifier: Apache-2.0

package inprocess

import (
	"crypto/tls"
	"errors"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/certtest"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/kafka"
	"github.com/longshore-go/longshore/plugins/mqtt"
	"github.com/longshore-go/longshore/plugins/nats"
	"github.com/longshore-go/longshore/plugins/postgres"
	"github.com/longshore-go/longshore/plugins/pulsar"
	"github.com/longshore-go/longshore/plugins/rabbitmq"
	"github.com/longshore-go/longshore/plugins/sqs"
)

// tlsServer performs TLS handshakes, and then hangs up.
type tlsServer struct {
	address     string
	certificate atomic.Pointer[certtest.Certificate]
	trusted     atomic.Bool // a client has completed a handshake
}

func newTLSServer(t *testing.T, certificate certtest.Certificate) *tlsServer {
	t.Helper()
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := &tlsServer{address: listener.Addr().String()}
	s.certificate.Store(&certificate)
	var serving sync.WaitGroup
	serving.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			config := &tls.Config{Certificates: []tls.Certificate{s.certificate.Load().Certificate}}
			if tls.Server(conn, config).HandshakeContext(t.Context()) == nil {
				s.trusted.Store(true)
			}
			conn.Close()
		}
	})
	t.Cleanup(func() {
		listener.Close()
		serving.Wait()
	})
	return s
}

// service returns a service with one endpoint, which connects to s.
func (s *tlsServer) service(t *testing.T, p host.Plugin, caFile string) *servicetest.Service {
	t.Helper()
	settings := map[string]map[string]any{
		"kafka":    {"brokers": s.address, "tls_ca": caFile},
		"mqtt":     {"url": "mqtts://" + s.address, "tls_ca": caFile, "client_id": "gateway"},
		"nats":     {"url": "tls://" + s.address, "tls_ca": caFile, "tls_first": true},
		"postgres": {"url": "postgres://gateway@" + s.address + "?sslmode=verify-full&sslnegotiation=direct&sslrootcert=" + caFile},
		"pulsar":   {"url": "pulsar+ssl://" + s.address, "tls_ca": caFile},
		"rabbitmq": {"url": "amqps://" + s.address, "tls_ca": caFile},
		"sqs":      {"endpoint": "https://" + s.address, "region": "us-east-1", "access_key_id": "test", "secret_access_key": "test"},
	}
	service := servicetest.New(t)
	service.Endpoint("uplink", p, settings[p.InProcess.Describe().Name])
	return service
}

func TestOnlyAnOptionalEndpointWaitsForACertificateToBecomeValid(t *testing.T) {
	const cause = "not yet valid"
	ca := certtest.NewAuthority()
	caFile := filepath.Join(t.TempDir(), "ca.pem")
	if err := ca.Write(caFile, ""); err != nil {
		t.Fatal(err)
	}
	t.Setenv("AWS_CA_BUNDLE", caFile)
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	for _, transport := range []pluginapi.Transport{kafka.New(), mqtt.New(), nats.New(), postgres.New(), pulsar.New(), rabbitmq.New(), sqs.New()} {
		t.Run(transport.Describe().Name, func(t *testing.T) {
			server := newTLSServer(t, ca.IssueFrom(time.Now().Add(time.Hour), "127.0.0.1"))
			required := server.service(t, host.Plugin{InProcess: transport}, caFile)
			required.Launch()
			if err := required.Wait(); !errors.As(err, new(*host.StartError)) || !strings.Contains(err.Error(), cause) {
				t.Errorf("required endpoint: got %v, want a startup error about the certificate", err)
			}

			optional := server.service(t, host.Plugin{InProcess: transport, Optional: true}, caFile)
			optional.Launch()
			optional.Eventually("the host is serving", func() bool { return optional.Health().State == host.StateServing })
			optional.Eventually("health names the cause", func() bool {
				reason := optional.Health().Endpoints[0].Reason
				return strings.Contains(reason, cause) && strings.Contains(reason, "clock")
			})
			if server.trusted.Load() {
				t.Error("the invalid certificate was accepted")
			}
			server.certificate.Store(new(ca.Issue("127.0.0.1")))
			optional.Eventually("the client accepts the valid certificate", server.trusted.Load)
			optional.Stop()
		})
	}
}
