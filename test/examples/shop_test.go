// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package examples

import (
	"io"
	"net/http"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// TestShopTour runs the same program as "make shop", and follows the steps that it prints.
func TestShopTour(t *testing.T) {
	t.Parallel()
	shop := daemon.Start(t, func(s *daemon.Server) error {
		s.Command = func() *exec.Cmd {
			return exec.Command(filepath.Join(bin, "longshore-shop"), "-shop", filepath.Join(bin, "shop"))
		}
		s.Ready = s.HasLogged("Press Ctrl-C")
		return nil
	})
	t.Cleanup(func() { stopCleanly(t, shop) })
	tour := shop.Output()
	find := func(pattern string) [][]string {
		matches := regexp.MustCompile(pattern).FindAllStringSubmatch(tour, -1)
		if matches == nil {
			t.Fatalf("the output lacks %s", pattern)
		}
		return matches
	}
	if strings.Contains(tour, "WARN") || strings.Contains(tour, "ERROR") {
		t.Error("the shop started with warnings")
	}

	for _, step := range find(`curl (\S+) -d '(.*)'`) {
		request(t, http.MethodPost, step[1], step[2])
	}
	stock, console := find(`curl (\S+)\n`)[0][1], find(`http://(\S+)/#token=`)[0][1]
	link := find(`http://\S+#token=\w+`)[0][0]
	if out, err := exec.CommandContext(t.Context(), filepath.Join(bin, "longshore"), "status", link).CombinedOutput(); !strings.Contains(string(out), "SUBSCRIPTION") {
		t.Errorf("the link does not open the API: %v\n%s", err, out)
	}
	waittest.Until(t, "the paid orders have left the stock", func() bool {
		return request(t, http.MethodGet, stock, "") == `{"anchor":9,"rope":98}`+"\n"
	})
	waittest.Until(t, "the mistyped order is a dead letter", func() bool {
		return strings.Contains(request(t, http.MethodGet, console+"/metrics", ""), `longshore_dead_letters_stored{endpoint="broker",subscription="orders"} 1`)
	})
	status := find(`psql .*`)[0][0]
	awaitOutput(t, "shipments | | 2 | ...", func() string {
		out, _ := shell(t.Context(), status).CombinedOutput() // a failure shows in the output
		return string(out)
	})
	if out, err := exec.CommandContext(t.Context(), "sh", "-c", find(`.* doctor --strict`)[0][0]).CombinedOutput(); err != nil {
		t.Errorf("doctor: %v\n%s", err, out)
	}
}

// The journal reads PGPORT, but the plugin does not inherit it, so they could silently use different servers.
func TestShopWarnsOfAConnectionVariableThatThePluginLacks(t *testing.T) {
	t.Parallel()
	doctor := "PGPORT=1 KAFKA_BROKERS= DATABASE_URL=postgres://127.0.0.1/shop " + filepath.Join(bin, "shop") + " doctor --offline"
	out, err := shell(t.Context(), doctor).CombinedOutput()
	if err != nil || !strings.Contains(string(out), "PGPORT") {
		t.Errorf("got %v, want a warning that names PGPORT:\n%s", err, out)
	}
}

func request(t *testing.T, method, address, body string) string {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, "http://"+address, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		t.Fatalf("%s %s: %s, %v: %s", method, address, response.Status, err, text)
	}
	return string(text)
}
