// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/admin"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
)

// Both tokens contain "hush", and runSteps fails the test if a command prints that word.
const (
	fullToken     = "hush-full-0123456789"
	readOnlyToken = "hush-read-0123456789"
)

// adminService is a running service with the subscriptions orders@in, mail@in, mail@other and
// a@b@other. The handler for orders always fails.
type adminService struct {
	*servicetest.Service
	broker  *hosttest.Broker
	address string // host:port
}

func startAdminService(t *testing.T) adminService {
	s := adminService{Service: servicetest.New(t), broker: hosttest.NewBroker()}
	in := s.Endpoint("in", s.broker.Plugin(hosttest.Kafka()), nil)
	other := s.Endpoint("other", hosttest.NewBroker().Plugin(hosttest.Kafka()), nil)
	s.Handle(in.Subscription("orders"), servicetest.Always(host.Drop(errors.New("down"))))
	for _, sub := range []*host.Subscription{in.Subscription("mail"), other.Subscription("mail"), other.Subscription("a@b")} {
		s.Handle(sub, servicetest.Always(nil))
	}
	s.Start()
	t.Cleanup(func() {
		s.Cancel()
		s.ExpectCleanExit()
	})
	handler, err := admin.New(s.Host, admin.Options{Token: fullToken, ReadToken: readOnlyToken, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	s.address = server.Listener.Addr().String()
	t.Setenv("LONGSHORE_ADMIN_TOKEN", "")
	t.Setenv("LONGSHORE_ADMIN_READ_TOKEN", "")
	return s
}

func (s adminService) paused() (names []string) {
	for _, e := range s.Health().Endpoints {
		for _, sub := range e.Subscriptions {
			if sub.Paused {
				names = append(names, sub.Name+"@"+e.Name)
			}
		}
	}
	slices.Sort(names)
	return names
}

func (s adminService) advises(command string) bool {
	return slices.ContainsFunc(s.Health().Problems, func(p host.Problem) bool { return strings.Contains(p.Advice, command) })
}

func TestAdvisedPauseAndResumeTakeEffect(t *testing.T) {
	s := startAdminService(t)
	t.Setenv(adminVariable, "http://"+s.address+"/#token="+fullToken)
	s.broker.Deliver("orders", hosttest.Text("lost"))
	s.Eventually("a problem advises a pause", func() bool { return s.advises("longshore pause") })

	runSteps(t, step{"pause orders", ExitOK, "Using the address " + s.address + " from LONGSHORE_ADMIN.\nPaused orders@in, until longshore resume or a restart.\n"})
	servicetest.Expect(t, "paused", s.paused(), "orders@in")
	s.Eventually("a problem advises resuming", func() bool { return s.advises("longshore resume") })

	runSteps(t, step{"resume orders -o json", ExitOK, `"paused": false`})
	servicetest.Expect(t, "paused", s.paused())
	s.Eventually("the problem has ended", func() bool { return !s.advises("longshore resume") })
}

func TestPauseWarnsIfTheSourceDropsMessages(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = fmt.Fprintf(w, `{"state": "serving", "paused": %t, "endpoints": [{"name": "in", "subscriptions": [
			{"name": "orders"}, {"name": "sensors", "drops_overflow": true}]}]}`, strings.HasSuffix(r.URL.Path, "/pause"))
	}))
	defer server.Close()
	t.Setenv(adminVariable, server.URL+"#token=t")
	for args, want := range map[string]bool{"pause sensors": true, "pause sensors -o json": true, "resume sensors": false, "pause orders": false} {
		status, _, errs := call(t, strings.Fields(args)...)
		if status != ExitOK || strings.Contains(errs, "drops new messages") != want {
			t.Errorf("%s: got status %d and %q, want a warning: %v", args, status, errs, want)
		}
	}
}

func TestPauseNeedsExactlyOneSubscription(t *testing.T) {
	s := startAdminService(t)
	t.Setenv(adminVariable, s.address+"#token="+fullToken)
	runSteps(t,
		step{"pause", ExitUsage, "SUBSCRIPTION is missing"},
		step{"pause " + s.address + "#token=" + fullToken, ExitUsage, "SUBSCRIPTION is missing"},
		step{"pause orders mail", ExitUsage, "invalid ADDRESS"},
		step{"pause mail", ExitUsage, "use mail@in or mail@other"},
		step{"pause odrers", ExitUsage, `no subscription "odrers": use a@b@other or mail@in or mail@other or orders@in`},
		step{"pause orders --endpoint other", ExitUsage, `on endpoint "other"`},
	)
	servicetest.Expect(t, "paused", s.paused())
	runSteps(t,
		step{"pause mail --endpoint other", ExitOK, "Paused mail@other"},
		step{"pause orders@in", ExitOK, "Paused orders@in"},
		step{"pause a@b", ExitOK, "Paused a@b@other"},
	)
	servicetest.Expect(t, "paused", s.paused(), "a@b@other", "mail@other", "orders@in")
}

func TestPauseNeedsTheFullToken(t *testing.T) {
	s := startAdminService(t)
	// The token in LONGSHORE_ADMIN is not sent to an address given on the command line.
	t.Setenv(adminVariable, s.address+"#token="+fullToken)
	line := "pause " + s.address + " orders"
	runSteps(t, step{line, ExitInternal, "the admin token is missing"})
	t.Setenv("LONGSHORE_ADMIN_READ_TOKEN", readOnlyToken)
	runSteps(t, step{line, ExitInternal, "this token is read-only"})
	servicetest.Expect(t, "paused", s.paused())
	t.Setenv("LONGSHORE_ADMIN_TOKEN", fullToken)
	runSteps(t, step{line, ExitOK, "Paused"})
}

func TestUnansweredPauseMayHaveTakenEffect(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			io.Copy(io.Discard, r.Body)
			<-r.Context().Done()
			return
		}
		io.WriteString(w, `{"state": "serving", "endpoints": [{"name": "in", "subscriptions": [{"name": "mail"}]}]}`)
	}))
	defer server.Close()
	runSteps(t, step{"pause " + server.URL + " mail --timeout 500ms", ExitInternal, "only some replicas may have changed"})
}

func TestCommandsAcceptTheSameAdminAddresses(t *testing.T) {
	s := startAdminService(t)
	t.Setenv("LONGSHORE_ADMIN_TOKEN", fullToken)
	_, port, _ := strings.Cut(s.address, ":")
	for _, address := range []string{
		s.address, "localhost:" + port, "ada:hush@" + s.address, "http://" + s.address, "HTTP://" + s.address + "/", s.address + "#token=" + fullToken,
	} {
		t.Setenv(adminVariable, address)
		for _, given := range []string{address, ""} {
			runSteps(t,
				step{"status " + given, ExitOK, "SUBSCRIPTION"},
				step{"find " + given + " order-42 -o json", ExitOK, `"items": []`},
				step{"pause " + given + " orders", ExitOK, "Paused"},
				step{"resume " + given + " orders", ExitOK, "Resumed"},
			)
		}
	}
}

func TestStatusSuggestsShortCommandsOnlyForTheDefaultService(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, `{"state": "serving", "ready": true, "problems": [{"messages": "dead_letters", "endpoint": "in"}]}`)
	}))
	defer server.Close()
	t.Setenv(adminVariable, server.URL)
	runSteps(t, step{"status", ExitOK, "dlq list JOURNAL --endpoint in"})
	t.Setenv(journalVariable, "store")
	runSteps(t,
		step{"status", ExitOK, "dlq list --endpoint in"},
		step{"status " + server.URL, ExitOK, "dlq list JOURNAL --endpoint in"},
	)
}
