// SPDX-License-Identifier: Apache-2.0

package process

import (
	"context"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials/insecure"
)

// gRPC must not give up on an unresponsive plugin. Only the start timeout limits the wait.
func TestDialHasNoTimeoutOfItsOwn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dial := func(context.Context, string) (net.Conn, error) {
			ours, theirs := net.Pipe()
			go func() { _, _ = io.Copy(io.Discard, theirs) }()
			return ours, nil
		}
		options := append(dialOptions(), grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithContextDialer(dial))
		conn, err := grpc.NewClient("passthrough:///mute", options...)
		if err != nil {
			t.Fatal(err)
		}
		conn.Connect()
		time.Sleep(time.Hour)
		if got := conn.GetState(); got != connectivity.Connecting {
			t.Errorf("got state %v after an hour, want CONNECTING", got)
		}
		if err := conn.Close(); err != nil {
			t.Error(err)
		}
	})
}
