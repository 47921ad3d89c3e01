// SPDX-License-Identifier: Apache-2.0

package client

import (
	"errors"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

func TestLinkIsUpWhileAnyBrokerIsConnected(t *testing.T) {
	l := newLink(slog.New(slog.DiscardHandler), func(err error) { t.Error(err) })
	var got []bool
	l.Watch(func(s pluginapi.LinkState) { got = append(got, s.Up) })
	l.dialed()
	l.connected("broker:6650")
	l.dialed()
	l.connected("broker:6650")
	l.closed()
	l.dialed()
	l.failed(&core.Fault{Transient: true})
	l.closed()
	if !l.Up() {
		t.Error("the link is down with one connection left")
	}
	l.closed()
	if want := []bool{false, true, false}; !slices.Equal(got, want) {
		t.Errorf("got states %v, want %v", got, want)
	}
}

func TestRejectionAfterAConnectionIsAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLink(slog.New(slog.DiscardHandler), func(err error) { t.Error(err) })
		l.dialed()
		l.connected("broker:6650")
		l.closed()
		for range 3 {
			l.failed(&core.Fault{Code: core.FaultDenied})
			time.Sleep(time.Hour)
		}
		if f := l.Fault(); !f.Transient || f.Code != core.FaultUnavailable {
			t.Errorf("got %#v, want a transient unavailable fault", f)
		}
	})
}

func TestLinkIsReportedDownUntilTheLastRefusalEnds(t *testing.T) {
	l := newLink(slog.New(slog.DiscardHandler), func(err error) { t.Error(err) })
	l.connected("broker:6650")
	var got []pluginapi.LinkState
	l.Watch(func(s pluginapi.LinkState) { got = append(got, s) })
	for _, name := range []string{"a", "b", "a"} {
		if f := l.Refuse(name, &core.Fault{Code: core.FaultDenied, Message: name}); !f.Transient || f.Code != core.FaultUnavailable {
			t.Errorf("got %#v, want a transient unavailable fault", f)
		}
	}
	for _, name := range []string{"a", "c", "b"} {
		l.Accept(name)
	}
	if want := []pluginapi.LinkState{{Up: true}, {Reason: "a"}, {Reason: "b"}, {Up: true}}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestLinkFaultGivesTheLastFailureAndTheAttempts(t *testing.T) {
	l := newLink(slog.New(slog.DiscardHandler), func(err error) { t.Error(err) })
	l.failed(&core.Fault{Transient: true, Message: "first"})
	l.failed(&core.Fault{Transient: true, Message: "last"})
	if got, want := l.Fault().Message, "last (tries: 2)"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestBrokerErrorsAreClassifiedAndPrintable(t *testing.T) {
	f := Explain("x", errors.New("server error: TopicNotFound: ConsumerBusy\n\x1b[2J"))
	if want := "x: server error: TopicNotFound: ConsumerBusy [2J"; f.Code != core.FaultNotFound || f.Transient || f.Message != want {
		t.Errorf("got %#v, want a permanent %q", f, want)
	}
}

func TestLinkStaysUpWhenAnotherBrokerDiesInItsHandshake(t *testing.T) {
	log := slog.New(slog.DiscardHandler)
	o := &observer{settings: &settings.Settings{}, log: log, link: newLink(log, func(err error) { t.Error(err) })}
	o.observe("TCP connection established", nil)
	o.observe("Connection is ready", nil)
	o.observe("TCP connection established", nil)
	o.link.closed()
	o.observe("Failed to perform initial handshake", nil)
	if !o.link.Up() {
		t.Error("the link is down, though one connection is open")
	}
	o.link.closed()
	if o.link.Up() {
		t.Error("the link is up without a connection")
	}
}
