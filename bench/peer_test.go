// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package bench

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/longshore-go/longshore/bench/workload"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/file"
	"github.com/longshore-go/longshore/plugins/kafka"
	"github.com/longshore-go/longshore/plugins/mqtt"
	"github.com/longshore-go/longshore/plugins/nats"
	"github.com/longshore-go/longshore/plugins/postgres"
	"github.com/longshore-go/longshore/plugins/pulsar"
	"github.com/longshore-go/longshore/plugins/rabbitmq"
	"github.com/longshore-go/longshore/plugins/zmq"
)

const peerEnv = "LONGSHORE_BENCH_PEER"

// A peer publishes the messages that a benchmark consumes, or the reverse. All variants use the same
// peer. It runs in a child process so that its CPU time is not counted.
type peer struct {
	Transport string
	Settings  any
	Name      string
	Publish   int            // the number of messages to publish; if it is 0, the peer consumes instead
	Options   map[string]any // the transport's publish options
	Orders    bool           // publish the messages of package workload
	Every     time.Duration  // the interval between workload messages; 0 is full speed
	Later     int            // more messages to publish, once the peer is resumed
}

func TestMain(m *testing.M) {
	if spec := os.Getenv(peerEnv); spec != "" {
		if err := servePeer(spec); err != nil {
			log.Fatal("peer: ", err)
		}
		return
	}
	if spec := os.Getenv(bareClientEnv); spec != "" {
		log.Fatal("HTTP client: ", postForever(spec))
	}
	m.Run()
}

// runPeer starts p and waits until it is connected and has published its
// messages. The process lives until the sample ends.
func (s *sample) runPeer(p peer) (resume func()) {
	spec, err := json.Marshal(p)
	s.check(err)
	cmd := exec.CommandContext(s.ctx, os.Args[0])
	cmd.Env = append(cmd.Environ(), peerEnv+"="+string(spec))
	return s.startPeer(cmd)
}

// startPeer starts a program and waits for its first output. resume sends it a line.
func (s *sample) startPeer(cmd *exec.Cmd) (resume func()) {
	cmd.Stderr = os.Stderr
	in, err := cmd.StdinPipe() // closes if this process dies, which stops the peer
	s.check(err)
	out, err := cmd.StdoutPipe()
	s.check(err)
	s.check(cmd.Start())
	s.Cleanup(func() { _ = cmd.Wait() }) // the process is killed when s.ctx is cancelled
	if _, err := out.Read(make([]byte, 1)); err != nil {
		s.check(context.Cause(s.ctx))
		s.Fatalf("the peer exited early: %v", err)
	}
	return func() {
		_, err := in.Write([]byte{'\n'})
		s.check(err)
	}
}

func servePeer(spec string) error {
	var p peer
	if err := json.Unmarshal([]byte(spec), &p); err != nil {
		return err
	}
	transports := map[string]pluginapi.Transport{
		"file": file.New(), "kafka": kafka.New(), "mqtt": mqtt.New(), "nats": nats.New(),
		"postgres": postgres.New(), "pulsar": pulsar.New(), "rabbitmq": rabbitmq.New(), "zmq": zmq.New(),
	}
	ctx, h := context.Background(), newHost()
	e := h.Endpoint("peer", host.Plugin{Name: p.Transport, InProcess: transports[p.Transport]}, p.Settings)
	var publisher *host.Publisher[[]byte]
	if p.Publish > 0 {
		publisher = host.To[[]byte](h, e.To(p.Name))
	} else {
		host.Handle(e.Subscription(p.Name), func(context.Context, *host.Message[[]byte]) error { return nil })
	}
	var opts []host.SendOption
	if p.Options != nil {
		opts = append(opts, host.WithOptions(p.Options))
	}
	go func() { log.Fatal("peer: the host stopped: ", h.Run(ctx)) }()
	if err := h.WaitReady(ctx); err != nil {
		return err
	}
	start, first := time.Now(), 0
	send := func(i int) (*host.Pending, error) {
		if !p.Orders {
			return publisher.PublishAsync(ctx, nextPayload(), opts...)
		}
		time.Sleep(time.Until(start.Add(time.Duration(i) * p.Every)))
		order, key := workload.Message(first + i)
		return publisher.PublishAsync(ctx, order, host.WithHeader("partition-key", key))
	}
	if err := publishAll(ctx, p.Publish, send, func([]byte) {}); err != nil {
		return err
	}
	fmt.Println("done")
	if p.Later > 0 {
		if _, err := os.Stdin.Read(make([]byte, 1)); err != nil {
			return err
		}
		start, first = time.Now(), p.Publish
		if err := publishAll(ctx, p.Later, send, func([]byte) {}); err != nil {
			return err
		}
	}
	_, err := io.Copy(io.Discard, os.Stdin)
	return err
}
