// SPDX-License-Identifier: Apache-2.0

//go:build integration

package client

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/eclipse/paho.golang/paho"

	"github.com/longshore-go/longshore/internal/testkit/mosquitto"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto/proxy"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

var shared mosquitto.Shared

func init() { atExit = append(atExit, shared.Close) }

// mustParseURL returns the address and credentials in url.
func mustParseURL(t *testing.T, url string) (Address, Credentials) {
	t.Helper()
	a, c, err := ParseURLs(url)
	if err != nil {
		t.Fatal(err)
	}
	return a[0], c
}

// Mosquitto closes a taken-over connection without a DISCONNECT. The client logs that it suspects a
// duplicate client id, but not on every reconnect.
func TestSilentTakeoverIsLoggedAtIntervals(t *testing.T) {
	b := shared.For(t)
	a, _ := mustParseURL(t, b.URL())
	config := Config{Addresses: []Address{a}, Connect: paho.Connect{ClientID: b.Name("subject")}}
	first, second := newSubject(t, config), newSubject(t, config)
	for _, s := range []*subject{first, second} {
		if err := waittest.Receive(t, s.start(t)); err != nil {
			t.Fatal(err)
		}
	}
	const question = "is another client connected under this client_id?"
	began := time.Now()
	for n := 0; n < 20 || !strings.Contains(first.log.String(), question); n++ {
		waittest.Receive(t, first.downs)
	}
	text := first.log.String()
	most := 1 + int(time.Since(began)/warnInterval)
	if n := strings.Count(text, question); n > most || !strings.Contains(text, "client_id="+b.Name("subject")) {
		t.Errorf("%d lines: %s", n, text)
	}
	if n := strings.Count(text, "level=WARN"); n > 6*most {
		t.Errorf("%d warnings of 20 links:\n%s", n, text)
	}
}

// A client that closes before CONNACK still sends DISCONNECT, so only CloseWithWill triggers the will.
func TestWillWhenClosingBeforeConnack(t *testing.T) {
	b := shared.For(t)
	sub := b.Subscribe(1, []string{"#"})
	for name, closed := range map[string]func(*Client, context.Context) error{"without": (*Client).Close, "with": (*Client).CloseWithWill} {
		p := proxy.Start(t, b.Address())
		p.Stall(proxy.ToClient)
		target, _ := mustParseURL(t, "mqtt://"+p.Address())
		s := newSubject(t, Config{Addresses: []Address{target}, Connect: paho.Connect{
			ClientID: b.Name(name), CleanStart: true, WillMessage: &paho.WillMessage{Topic: b.Name("gone"), Payload: []byte(name), QoS: 1},
		}}, func(c *Client) { c.times.abort = waittest.Timeout })
		started := s.start(t)
		p.Await(proxy.ToServer, proxy.Connect, 1)
		if err := closed(s.Client, t.Context()); err != nil {
			t.Error(err)
		}
		if err := waittest.Receive(t, started); !errors.Is(err, ErrClosed) {
			t.Errorf("Start returned %v", err)
		}
		b.Await(1, "Received DISCONNECT from "+name)
	}
	b.Publish(mosquitto.Message{Topic: "last", Payload: []byte("x"), QoS: 1})
	if got := sub.Strings(2); !slices.Equal(got, []string{"gone with", "last x"}) {
		t.Errorf("the wills are %q", got)
	}
}

// Every publish that is buffered when Close is called reaches the broker before the DISCONNECT.
func TestCloseLosesNothing(t *testing.T) {
	b := shared.For(t)
	sub := b.Subscribe(0, []string{"n"})
	a, _ := mustParseURL(t, b.URL())
	for round := range 2 {
		s := newSubject(t, Config{Addresses: []Address{a}, Connect: paho.Connect{ClientID: b.Name("subject"), CleanStart: true}})
		if err := waittest.Receive(t, s.start(t)); err != nil {
			t.Fatal(err)
		}
		l := waittest.Receive(t, s.ups)
		const n = 500
		for i := range n {
			p := outgoing([]byte{byte(round), byte(i >> 8), byte(i), '.'})
			p.Topic = b.Name(p.Topic)
			l.Publish(p)
		}
		s.mustClose(t)
		for i, m := range sub.Messages(n) {
			if want := []byte{byte(round), byte(i >> 8), byte(i), '.'}; !bytes.Equal(m.Payload, want) {
				t.Fatalf("round %d: message %d is %v", round, i, m.Payload)
			}
		}
	}
	b.Await(2, "Received DISCONNECT from subject")
}
