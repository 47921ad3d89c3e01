// SPDX-License-Identifier: Apache-2.0

package service

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/longshore-go/longshore/internal/client/deadpeer"
)

// httpServer is a server of the application, with its open port.
type httpServer struct {
	server   *http.Server
	listener net.Listener
}

type httpServers []httpServer

func listen(server *http.Server) (httpServer, error) {
	if server == nil || server.Addr == "" {
		return httpServer{}, errors.New(`the server has no address: set its Addr, such as "127.0.0.1:8080"`)
	}
	if c := server.TLSConfig; c != nil && len(c.Certificates) == 0 && c.GetCertificate == nil && c.GetConfigForClient == nil {
		return httpServer{}, errors.New("the server's TLSConfig has no certificate: set Certificates or GetCertificate")
	}
	listener, err := net.Listen("tcp", server.Addr)
	if err != nil {
		return httpServer{}, fmt.Errorf("%w; give the server another address", err)
	}
	return httpServer{server, deadpeer.Listener(listener)}, nil
}

func (s httpServer) serve() error {
	if s.server.TLSConfig != nil {
		return s.server.ServeTLS(s.listener, "", "")
	}
	return s.server.Serve(s.listener)
}

func (s httpServer) closeListener() { _ = s.listener.Close() } // ignore the error, because the server may have closed it already

func (s httpServer) shutdown(ctx context.Context) error {
	defer s.closeListener() // Shutdown does not close the listener of a server that never started
	err := s.server.Shutdown(ctx)
	if err != nil && ctx.Err() != nil {
		_ = s.server.Close() // Close could only repeat the listener's error
		return unfinished(ctx, "HTTP requests on "+s.listener.Addr().String())
	}
	return err
}

// start runs the servers in the background. The returned channel receives an error for each server that stops.
func (all httpServers) start(log *slog.Logger) <-chan error {
	stopped := make(chan error, len(all))
	for _, s := range all {
		address := s.listener.Addr().String()
		log.Info("serving HTTP", "address", address)
		go func() { stopped <- fmt.Errorf("serve HTTP on %s: %w", address, s.serve()) }()
	}
	return stopped
}

// shutdown closes the ports and waits for the requests in flight. It uses only half of ctx's time,
// so that a stuck request cannot keep the host from finishing its messages.
func (all httpServers) shutdown(ctx context.Context) error {
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/2)
		defer cancel()
	}
	errs := make([]error, len(all))
	var wg sync.WaitGroup
	for i, s := range all {
		wg.Go(func() { errs[i] = s.shutdown(ctx) })
	}
	wg.Wait()
	return errors.Join(errs...)
}
