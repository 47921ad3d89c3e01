// SPDX-License-Identifier: Apache-2.0

package memory

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"syscall"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/memory/wire"
)

// The commands that a broker sends to a plugin, in a wire.Frame.
const (
	CommandPanic = "panic" // panic at the place in Frame.Name, which is a Panic constant
	CommandNoise = "noise" // write Frame.Data to the stream in Frame.Name, Frame.Num times
)

// The places where [Client.Panic] can make a plugin panic.
const (
	PanicGoroutine = "goroutine" // in a background goroutine, which crashes the process
	PanicReceive   = "receive"   // in the next Receive
	PanicSettle    = "settle"    // in the next Settle
	PanicPublish   = "publish"   // in the next Publish
)

// Client lets a test control one plugin process through its current connection.
type Client struct {
	p          *peer
	pid        int
	generation uint64
	session    string
}

// Client waits until a plugin of the endpoint is connected and returns the newest one.
// After killing a plugin, call WaitGone first, or Client may return the dead one.
func (b *Broker) Client(ctx context.Context, endpoint string) (*Client, error) {
	var c *Client
	err := b.Wait(ctx, "a plugin of endpoint "+endpoint, func(View) bool {
		for _, p := range b.peers {
			if p.sessionOpen && p.endpoint == endpoint {
				c = &Client{p: p, pid: p.pid, generation: p.generation, session: p.session}
			}
		}
		return c != nil
	})
	return c, err
}

// PID returns the plugin's process ID. For an in-process plugin, that is the test's
// PID.
func (c *Client) PID() int { return c.pid }

// Generation returns the plugin's generation number.
func (c *Client) Generation() uint64 { return c.generation }

// Session returns the name of the plugin's session.
func (c *Client) Session() string { return c.session }

// WaitGone waits until the connection has closed.
func (c *Client) WaitGone(ctx context.Context) error {
	select {
	case <-c.p.gone:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("wait for plugin %d to disconnect: %w", c.pid, context.Cause(ctx))
	}
}

// Signal sends the process a signal.
func (c *Client) Signal(s syscall.Signal) error {
	if c.pid <= 1 || c.pid == os.Getpid() {
		return errors.New("cannot signal an in-process plugin")
	}
	p, err := os.FindProcess(c.pid)
	if err != nil {
		return err
	}
	defer func() { _ = p.Release() }()
	return p.Signal(s)
}

// Kill sends SIGKILL to the process and waits until its connection has closed.
func (c *Client) Kill() error {
	if err := c.Signal(syscall.SIGKILL); err != nil {
		return err
	}
	if runtime.GOOS == "windows" {
		// Wine sometimes leaves the connection of a killed process open.
		if p, err := os.FindProcess(c.pid); err == nil {
			_, _ = p.Wait()
		}
		c.Disconnect()
	}
	<-c.p.gone
	return nil
}

// Disconnect closes the connection. The plugin then reconnects.
func (c *Client) Disconnect() {
	c.p.b.mu.Lock()
	defer c.p.b.mu.Unlock()
	c.p.b.disconnect(c.p)
}

// Slow delays each frame that the broker sends to the plugin. Zero removes the delay.
func (c *Client) Slow(delay time.Duration) {
	c.p.b.mu.Lock()
	defer c.p.b.mu.Unlock()
	c.p.writeDelay = delay
}

// Panic makes the plugin panic at place, which is one of the Panic constants.
func (c *Client) Panic(ctx context.Context, place string) error {
	f := &wire.Frame{Text: CommandPanic, Name: place}
	if place == PanicGoroutine {
		return c.sendFatal(ctx, f)
	}
	return c.sendAndWait(ctx, f)
}

// Noise makes the plugin write line the given number of times. stream is "stdout",
// "stderr" or "log", which logs warnings. No newline is added.
func (c *Client) Noise(ctx context.Context, stream, line string, times int) error {
	return c.sendAndWait(ctx, &wire.Frame{Text: CommandNoise, Name: stream, Num: int64(times), Data: []byte(line)})
}

func (c *Client) sendAndWait(ctx context.Context, f *wire.Frame) error {
	done, err := c.send(f)
	if err != nil {
		return err
	}
	select {
	case fault := <-done:
		if fault != nil {
			return fault
		}
		return nil
	case <-c.p.gone:
		return fmt.Errorf("send command %s: the plugin disconnected", f.Text)
	case <-ctx.Done():
		return fmt.Errorf("send command %s: %w", f.Text, context.Cause(ctx))
	}
}

// sendFatal sends a command that terminates the plugin, and waits for the disconnect.
func (c *Client) sendFatal(ctx context.Context, f *wire.Frame) error {
	if _, err := c.send(f); err != nil {
		return err
	}
	return c.WaitGone(ctx)
}

func (c *Client) send(f *wire.Frame) (chan *core.Fault, error) {
	b := c.p.b
	b.mu.Lock()
	defer b.mu.Unlock()
	if c.p.disconnected {
		return nil, fmt.Errorf("send command %s: the plugin disconnected", f.Text)
	}
	f.Kind, f.Req = wire.Command, b.nextRequestID()
	done := make(chan *core.Fault, 1)
	c.p.pendingCommands[f.Req] = done
	c.p.send(f)
	return done, nil
}
