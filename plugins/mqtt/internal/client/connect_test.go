// SPDX-License-Identifier: Apache-2.0

package client

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/eclipse/paho.golang/packets"
	"github.com/eclipse/paho.golang/paho"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/freeport"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/packet"
)

// decodeConnect decodes a CONNECT packet with Paho.
func decodeConnect(t *testing.T, p packet.Frame) *packets.Connect {
	t.Helper()
	c := &packets.Connect{Properties: &packets.Properties{}}
	if err := c.Unpack(bytes.NewBuffer(p.Body())); err != nil {
		t.Fatal(err)
	}
	return c
}

// With a session expiry, only the first connection asks for a clean start, and later ones resume the
// session. Without an expiry, every connection sends the configured flag.
func TestCleanStart(t *testing.T) {
	for _, c := range []struct {
		clean  bool
		expiry uint32
		want   []bool
	}{
		{true, 0, []bool{true, true, true}},
		{true, 60, []bool{true, false, false}},
		{false, 60, []bool{false, false, false}},
		{false, 0, []bool{false, false, false}},
	} {
		t.Run(fmt.Sprintf("clean %v, expiry %d", c.clean, c.expiry), func(t *testing.T) {
			srv := serve(t)
			s := newSubject(t, Config{Addresses: []Address{srv.address()}, Connect: paho.Connect{CleanStart: c.clean, Properties: &paho.ConnectProperties{SessionExpiryInterval: &c.expiry}, KeepAlive: 60}})
			started := s.start(t)
			for i, want := range c.want {
				p := srv.accept()
				got := decodeConnect(t, p.expect(packets.CONNECT))
				if got.CleanStart != want || got.ClientID != "subject" || got.KeepAlive != 60 {
					t.Errorf("CONNECT %d: clean start %v, want %v, of %q, keep alive %d", i, got.CleanStart, want, got.ClientID, got.KeepAlive)
				}
				if i == 0 {
					p.writeRaw(refusal(packet.CodeBusy)) // a refused attempt does not count as the first connection
					p = srv.accept()
					if got := decodeConnect(t, p.expect(packets.CONNECT)); got.CleanStart != want {
						t.Errorf("CONNECT after a refusal: clean start %v", got.CleanStart)
					}
				}
				p.writeRaw(connack)
				waittest.Receive(t, s.ups)
				p.nc.Close()
			}
			if err := waittest.Receive(t, started); err != nil {
				t.Fatal(err)
			}
		})
	}
}

// retryableCodes are the CONNACK reason codes after which Start tries again.
var retryableCodes = map[byte]bool{0x88: true, 0x89: true, 0x97: true, 0x9C: true, 0x9F: true}

// A permanent refusal fails Start with a readable reason and no further attempt. Other refusals are retried.
func TestRefusals(t *testing.T) {
	for code := 0x80; code <= 0xA2; code++ {
		if strings.HasPrefix(packet.Describe(byte(code)), "unknown") {
			continue
		}
		t.Run(packet.Describe(byte(code)), func(t *testing.T) {
			srv := serve(t)
			s := newSubject(t, Config{Addresses: []Address{srv.address()}})
			started := s.start(t)
			p := srv.accept()
			p.expect(packets.CONNECT)
			p.writeRaw(refusal(byte(code)))
			if retryableCodes[byte(code)] {
				srv.welcome()
				if err := waittest.Receive(t, started); err != nil {
					t.Error(err)
				}
				return
			}
			err := waittest.Receive(t, started)
			f, ok := errors.AsType[*core.Fault](err)
			if !ok || f.Transient || f.Code == core.FaultInternal || f.Code == core.FaultUnspecified {
				t.Fatalf("Start returned %v", err)
			}
			for _, want := range []string{packet.Describe(byte(code)), "subject", srv.address().String()} {
				if !strings.Contains(f.Message, want) {
					t.Errorf("%q is missing in %s", want, f.Message)
				}
			}
			if len(f.Diagnostics) == 0 || f.Diagnostics[0].Fix == "" {
				t.Errorf("the fault has no fix: %v", f)
			}
			if _, ok := p.next(); ok {
				t.Error("got a packet after the refusal")
			}
			waittest.Receive(t, s.done)
			srv.expectNoConnection()
			if len(s.fatals) != 0 {
				t.Error("Fatal is called for an error that Start returns")
			}
		})
	}
}

// fatalDisconnects lists the DISCONNECT reason codes after which the client gives up, each with its fault code.
var fatalDisconnects = map[byte]core.FaultCode{
	0x8E: core.FaultConflict,
	0x9E: core.FaultUnsupported, 0xA1: core.FaultUnsupported, 0xA2: core.FaultUnsupported,
}

// The client reconnects after a DISCONNECT, unless its session was taken over or the next connection
// would fail in the same way.
func TestDisconnectFromServer(t *testing.T) {
	for code := range 0xA3 {
		if strings.HasPrefix(packet.Describe(byte(code)), "unknown") || code > 0 && code < 0x80 {
			continue
		}
		t.Run(packet.Describe(byte(code)), func(t *testing.T) {
			srv := serve(t)
			s := newSubject(t, Config{Addresses: []Address{srv.address()}})
			started := s.start(t)
			p := srv.welcome()
			if err := waittest.Receive(t, started); err != nil {
				t.Fatal(err)
			}
			waittest.Receive(t, s.ups)
			p.writeRaw(publish + disconnectPacket(byte(code)))
			if err := waittest.Receive(t, s.downs); !strings.Contains(err.Error(), packet.Describe(byte(code))) {
				t.Errorf("the link ended with %v", err)
			}
			if q := waittest.Receive(t, s.packets); q.body != "hi" {
				t.Errorf("%v", q)
			}
			if want, fatal := fatalDisconnects[byte(code)]; fatal {
				expectFault(t, waittest.Receive(t, s.fatals), want, packet.Describe(byte(code)), "subject", srv.address().String())
				waittest.Receive(t, s.done)
				srv.expectNoConnection()
				return
			}
			srv.welcome()
			if l := waittest.Receive(t, s.ups); l.Number() != 2 {
				t.Errorf("got link number %d, want 2", l.Number())
			}
		})
	}
}

func TestTakeoverFaultNamesTheFix(t *testing.T) {
	srv := serve(t)
	s := newSubject(t, Config{Addresses: []Address{srv.address()}, Connect: paho.Connect{ClientID: "press-4"}})
	started := s.start(t)
	p := srv.welcome()
	waittest.Receive(t, started)
	p.writeRaw("\xe0\x0e\x8e\x0c\x1f\x00\x09elsewhere")
	expectFault(t, waittest.Receive(t, s.fatals), core.FaultConflict, "press-4", "session taken over (0x8E)", "elsewhere", "client_id", "each instance its own")
}

// If the answer to the first CONNECT is not valid MQTT 5, Start fails without another attempt.
func TestStartFailsIfServerIsNotMQTT5(t *testing.T) {
	for name, c := range map[string]struct {
		answer string
		words  []string
	}{
		"HTTP":                             {"HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\n", []string{"PUBACK", "flags", "MQTT 5", "mqtts://"}},
		"SSH":                              {"SSH-2.0-OpenSSH_9.6\r\n", []string{"MQTT 5"}},
		"a TLS alert":                      {"\x15\x03\x03\x00\x02\x02\x50", []string{"mqtts://"}},
		"zeros":                            {strings.Repeat("\x00", 64), []string{"type 0"}},
		"ones":                             {strings.Repeat("\xff", 64), []string{"flags"}},
		"3.1.1, refused":                   {"\x20\x02\x00\x01", []string{"unsupported protocol version", "MQTT 5"}},
		"3.1.1, accepted":                  {"\x20\x02\x00\x00", []string{"unsupported protocol version"}},
		"PUBLISH first":                    {publish, []string{"PUBLISH"}},
		"authentication method":            {"\x20\x07\x00\x00\x04\x15\x00\x01x", []string{"authentication method"}},
		"AUTH":                             {"\xf0\x00", []string{"AUTH"}},
		"CONNECT":                          {"\x10\x10\x00\x04MQTT\x05\x00\x00\x00\x00\x00\x03abc", []string{"CONNECT"}},
		"an empty CONNACK":                 {"\x20\x00", []string{"CONNACK"}},
		"a CONNACK with flags":             {"\x2f\x03\x00\x00\x00", []string{"CONNACK"}},
		"a truncated property":             {"\x20\x04\x00\x00\x7f\x21", []string{"CONNACK"}},
		"a session where a new one begins": {resumed, []string{"session"}},
		"a packet beyond the limit":        {"\x20\xff\xff\xff\x7f", []string{"limit is 1048576"}},
	} {
		t.Run(name, func(t *testing.T) {
			srv := serve(t)
			s := newSubject(t, Config{Addresses: []Address{srv.address()}, Connect: paho.Connect{CleanStart: true, Properties: &paho.ConnectProperties{MaximumPacketSize: new(uint32(1 << 20))}}})
			started := s.start(t)
			p := srv.accept()
			p.expect(packets.CONNECT)
			p.writeRaw(c.answer)
			expectFault(t, waittest.Receive(t, started), core.FaultUnsupported, append(c.words, "subject", srv.address().String())...)
			waittest.Receive(t, s.done)
			srv.expectNoConnection()
		})
	}
}

// Once the client has connected, it retries after a non-MQTT response, which a load balancer may have sent.
func TestReconnectSurvivesWrongProtocol(t *testing.T) {
	srv := serve(t)
	s := newSubject(t, Config{Addresses: []Address{srv.address()}})
	started := s.start(t)
	p := srv.welcome()
	if err := waittest.Receive(t, started); err != nil {
		t.Fatal(err)
	}
	for _, answer := range []string{"HTTP/1.1 503 Service Unavailable\r\n\r\n", "\x20\x02\x00\x00"} {
		p.nc.Close()
		p = srv.accept()
		p.expect(packets.CONNECT)
		p.writeRaw(answer)
	}
	p.nc.Close()
	srv.welcome()
	waittest.Receive(t, s.ups)
	waittest.Receive(t, s.ups)
	if len(s.fatals) > 0 {
		t.Errorf("the client gave up: %v", <-s.fatals)
	}
}

func TestStartRetriesTransientFailures(t *testing.T) {
	for name, meet := range map[string]func(p *peer){
		"hangs up at once":           func(p *peer) {},
		"hangs up after CONNECT":     func(p *peer) { p.expect(packets.CONNECT) },
		"hangs up within CONNACK":    func(p *peer) { p.expect(packets.CONNECT); p.writeRaw(connack[:3]) },
		"resets":                     func(p *peer) { p.nc.(*net.TCPConn).SetLinger(0) },
		"shuts down instead":         func(p *peer) { p.expect(packets.CONNECT); p.writeRaw(disconnectPacket(packet.CodeShuttingDown)) },
		"busy, with a reason string": func(p *peer) { p.expect(packets.CONNECT); p.writeRaw("\x20\x08\x00\x89\x05\x1f\x00\x02no") },
	} {
		t.Run(name, func(t *testing.T) {
			srv := serve(t)
			s := newSubject(t, Config{Addresses: []Address{srv.address()}})
			started := s.start(t)
			for range 3 {
				p := srv.accept()
				meet(p)
				p.nc.Close()
			}
			srv.welcome()
			if err := waittest.Receive(t, started); err != nil {
				t.Error(err)
			}
			if n := strings.Count(s.log.String(), "connection failed"); n != 1 {
				t.Errorf("%d lines about three attempts, want one:\n%s", n, s.log)
			}
		})
	}
}

// When its context ends, Start returns the reason why the last attempt failed.
func TestStartGivesUp(t *testing.T) {
	t.Run("refused for now", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			s, peers := piped(t, paho.Connect{})
			ctx, cancel := context.WithCancel(t.Context())
			result := make(chan error, 1)
			go func() { result <- s.Start(ctx) }()
			for range 3 {
				(<-peers).admit(refusal(packet.CodeUnavailable))
			}
			synctest.Wait()
			cancel()
			expectFault(t, <-result, core.FaultUnavailable, "server unavailable (0x88)", "subject")
		})
	})
	t.Run("each attempt times out", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			s, peers := piped(t, paho.Connect{})
			ctx, cancel := context.WithCancel(t.Context())
			result := make(chan error, 1)
			go func() { result <- s.Start(ctx) }()
			for range 3 {
				p, began := <-peers, time.Now()
				p.drain()
				if took := time.Since(began); took != 30*time.Second {
					t.Errorf("the attempt ended after %v, want 30s", took)
				}
			}
			cancel()
			expectFault(t, <-result, core.FaultUnavailable, "not connected within 30s", "subject")
		})
	})
	t.Run("nobody listens", func(t *testing.T) {
		s := newSubject(t, Config{Addresses: []Address{{Host: "127.0.0.1", Port: uint16(freeport.Hold(t))}}})
		expectFault(t, s.startUntilFailure(t), core.FaultUnavailable, "refused")
	})
	address := Address{Host: "broker", Port: 1883}
	t.Run("reports the cause before the deadline", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			s := newSubject(t, Config{Addresses: []Address{address}, Dial: func(context.Context) (net.Conn, error) { return nil, syscall.ECONNREFUSED }})
			ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
			defer cancel()
			expectFault(t, s.Start(ctx), core.FaultUnavailable, "connection refused")
			if ctx.Err() != nil {
				t.Error("Start returned after the deadline")
			}
		})
	})
	t.Run("silent at first", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			s := newSubject(t, Config{Addresses: []Address{address}, Dial: func(context.Context) (net.Conn, error) {
				a, b := net.Pipe()
				peerOf(t, b)
				return a, nil
			}})
			ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
			defer cancel()
			expectFault(t, s.Start(ctx), core.FaultTimeout, "no answer yet", address.String())
		})
	})
}

// startUntilFailure runs Start until a failed attempt is logged, then cancels it and returns its error.
func (s *subject) startUntilFailure(t *testing.T) error {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	result := make(chan error, 1)
	go func() { result <- s.Start(ctx) }()
	waittest.Until(t, "an attempt has failed", func() bool { return strings.Contains(s.log.String(), "connection failed") })
	cancel()
	return waittest.Receive(t, result)
}

// drain discards packets until the client closes the connection.
func (p *peer) drain() {
	p.t.Helper()
	for there := true; there; {
		_, there = p.next()
	}
}

// The CONNACK and the two packets after it arrive one byte at a time.
func TestSlowHandshake(t *testing.T) {
	srv := serve(t)
	s := newSubject(t, Config{Addresses: []Address{srv.address()}})
	s.onUp = func(l *Link) { l.Ack(puback); l.Flush() }
	started := s.start(t)
	p := srv.accept()
	p.expect(packets.CONNECT)
	all := "\x20\x13\x00\x00\x10\x21\x00\x07\x24\x01\x25\x00\x27\x00\x00\x10\x00\x28\x00\x29\x00" + publish + publish
	for i := range len(all) {
		p.writeRaw(all[i : i+1])
	}
	if err := waittest.Receive(t, started); err != nil {
		t.Fatal(err)
	}
	l := waittest.Receive(t, s.ups)
	want := Limits{ReceiveMaximum: 7, MaximumQoS: 1, MaxPacket: 4096, Shared: true}
	if got := l.Server(); got != want {
		t.Errorf("the limits are %+v, want %+v", got, want)
	}
	p.expect(packets.PUBACK) // the ack that s.onUp sent when the link came up
	for range 2 {
		if q := waittest.Receive(t, s.packets); q.body != "hi" {
			t.Errorf("%+v", q)
		}
	}
}

// Packets that arrive in the same read as the CONNACK are delivered without waiting for more input.
func TestPacketsInSameReadAsConnack(t *testing.T) {
	srv := serve(t)
	s := newSubject(t, Config{Addresses: []Address{srv.address()}})
	s.start(t)
	p := srv.accept()
	p.expect(packets.CONNECT)
	p.writeRaw(connack + publish + publish[:3])
	if q := waittest.Receive(t, s.packets); q.body != "hi" {
		t.Errorf("%+v", q)
	}
	p.writeRaw(publish[3:])
	if q := waittest.Receive(t, s.packets); q.body != "hi" {
		t.Errorf("%+v", q)
	}
}

func TestProxyEnvironmentVariablesAreIgnored(t *testing.T) {
	trap := serve(t)
	for _, name := range []string{"all_proxy", "http_proxy", "https_proxy", "mqtt_proxy", "socks_proxy"} {
		t.Setenv(name, "socks5://"+trap.ln.Addr().String())
		t.Setenv(strings.ToUpper(name), "socks5://"+trap.ln.Addr().String())
	}
	t.Setenv("no_proxy", "")
	srv := serve(t)
	s := newSubject(t, Config{Addresses: []Address{srv.address()}})
	started := s.start(t)
	srv.welcome()
	if err := waittest.Receive(t, started); err != nil {
		t.Fatal(err)
	}
	trap.expectNoConnection()
}

func TestReconnectSurvivesRefusals(t *testing.T) {
	srv := serve(t)
	s, _, p := startConnected(t, srv, Config{})
	p.writeRaw("\xe0\x00") // a DISCONNECT without a reason code
	for code := packet.CodeError; code <= packet.CodeWildcardsUnsupported; code++ {
		if _, fatal := fatalDisconnects[code]; !fatal {
			srv.accept().admit(refusal(code))
			s.awaitRetry(t, packet.Describe(code))
		}
	}
	srv.welcome()
	waittest.Receive(t, s.ups)
}

func TestRepeatedFailureIsLoggedOnce(t *testing.T) {
	srv := serve(t)
	s, _, p := startConnected(t, srv, Config{})
	began := time.Now()
	p.nc.Close()
	for range 3 {
		srv.accept().admit(refusal(packet.CodeCredentials))
	}
	srv.welcome()
	waittest.Receive(t, s.ups)
	if n := strings.Count(s.log.String(), "check the username and password"); n == 0 || n > 1+int(time.Since(began)/warnInterval) {
		t.Errorf("got %d warnings:\n%s", n, s.log)
	}
}

func TestFailover(t *testing.T) {
	a, b := serve(t), serve(t)
	s := newSubject(t, Config{Addresses: []Address{a.address(), b.address()}})
	s.start(t)
	a.accept().admit(refusal(packet.CodeMoved))
	b.welcome().writeRaw(disconnectPacket(packet.CodeUseAnother))
	a.welcome().writeRaw(disconnectPacket(packet.CodeTakenOver))
	expectFault(t, waittest.Receive(t, s.fatals), core.FaultConflict, a.address().String())
	b.expectNoConnection()
}

func TestStartupFailsWhenEveryBrokerRefuses(t *testing.T) {
	a, b := serve(t), serve(t)
	started := newSubject(t, Config{Addresses: []Address{a.address(), b.address()}}).start(t)
	a.accept().admit(refusal(packet.CodeBanned))
	b.accept().admit(refusal(packet.CodeBanned))
	expectFault(t, waittest.Receive(t, started), core.FaultDenied, "banned", b.address().String())
}

func TestWhiteSpaceAroundARefusedPasswordIsNamed(t *testing.T) {
	for _, code := range []byte{packet.CodeCredentials, packet.CodeNotAuthorized} {
		srv := serve(t)
		config := Config{Addresses: []Address{srv.address()}, PasswordFile: filepath.Join(t.TempDir(), "password")}
		os.WriteFile(config.PasswordFile, []byte("hunter2 \n"), 0o600)
		started := newSubject(t, config).start(t)
		p := srv.accept()
		if got := string(decodeConnect(t, p.expect(packets.CONNECT)).Password); got != "hunter2 " {
			t.Errorf("got password %q, want it with its space", got)
		}
		p.writeRaw(refusal(code))
		expectFault(t, waittest.Receive(t, started), core.FaultDenied, "white space")
	}
}

func TestPasswordFileIsReadAtEachConnect(t *testing.T) {
	srv := serve(t)
	config := Config{Addresses: []Address{srv.address()}, PasswordFile: filepath.Join(t.TempDir(), "password")}
	expectFault(t, newSubject(t, config).Start(t.Context()), core.FaultInvalid, "password_file", noSuchFile())

	os.WriteFile(config.PasswordFile, make([]byte, packet.MaxString+1), 0o600)
	expectFault(t, newSubject(t, config).Start(t.Context()), core.FaultInvalid, "password_file", "65535")

	os.WriteFile(config.PasswordFile, []byte("hunter0\n"), 0o600)
	s := newSubject(t, config)
	s.start(t)
	for i, response := range []string{connack + disconnectPacket(packet.CodeNotAuthorized), refusal(packet.CodeCredentials), connack} {
		p := srv.accept()
		if got, want := string(decodeConnect(t, p.expect(packets.CONNECT)).Password), fmt.Sprint("hunter", i); got != want {
			t.Errorf("got password %q, want %q", got, want)
		}
		os.WriteFile(config.PasswordFile, fmt.Appendf(nil, "\uFEFFhunter%d\r\n", i+1), 0o600)
		p.writeRaw(response)
	}
	if strings.Contains(s.log.String(), "hunter") {
		t.Errorf("the log contains the password:\n%s", s.log)
	}
}

func TestWillKeepsItsProperties(t *testing.T) {
	srv := serve(t)
	sent := paho.Connect{
		Username: "ann", WillMessage: &paho.WillMessage{Topic: "gone", Payload: []byte("bye")},
		WillProperties: &paho.WillProperties{WillDelayInterval: new(uint32(3)), MessageExpiry: new(uint32(7)), PayloadFormat: new(byte(1)), ContentType: strings.Repeat("x", 200)},
	}
	newSubject(t, Config{Addresses: []Address{srv.address()}, Connect: sent}).start(t)
	got := decodeConnect(t, srv.accept().expect(packets.CONNECT))
	if got.WillProperties.String() != sent.Packet().WillProperties.String() || string(got.WillMessage) != "bye" || got.Username != "ann" {
		t.Errorf("got %v", got)
	}
}
