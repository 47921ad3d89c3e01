// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"encoding/json"
	"errors"
	"strings"
	"time"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/longshore-go/longshore/internal/plugin/schemacheck"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

func lifecycleCases() []Case {
	return append([]Case{
		{
			ID: "describe/stable", Section: sectionCalls,
			Claim: "Describe returns the same result at every lifecycle stage and in every process.",
			Fix:   "Return a constant response from Describe that does not depend on settings, time or connection state.",
			Run:   caseDescribeIsStable,
		},
		{
			ID: "describe/valid", Section: sectionCalls,
			Claim: "Describe returns a version, valid schemas and consistent ceilings.",
			Fix:   "Correct that field of the Describe response. The section Capabilities in docs/internals/protocol.md lists the valid combinations.",
			Run:   caseDescribeIsValid,
		},
		{
			ID: "setup/no-io", Section: sectionCalls,
			Claim:       "Describe, Configure and Inspect open no sockets or files, start no processes, and each return within a second.",
			Fix:         "Move network, file and process operations to Connect.",
			ReadsProcfs: true, Run: caseNoIOBeforeConnect,
		},
		{
			ID: "setup/order", Section: sectionCalls,
			Claim: "Out-of-order calls fail and name the missing call; repeated calls return CONFLICT; calls after Close return CLOSED.",
			Fix:   "Track which calls have succeeded and which streams are open, and check that at the start of every call.",
			Run:   caseOutOfOrderCalls,
		},
	}, inspectCases()...)
}

// describe calls Describe, instead of using the response cached at startup.
func (p *Process) describe() *transportpb.DescribeResponse {
	ctx, cancel := p.t.stepContext()
	defer cancel()
	r, err := p.link.Describe(ctx, &transportpb.DescribeRequest{Host: "longshore conform"})
	if err != nil {
		p.t.abortf(fixCall, "Describe failed, but it must succeed at any time: %v", err)
	}
	return r
}

// caseDescribeIsStable calls Describe at each lifecycle stage, and compares the
// response with the one recorded before the first case.
func caseDescribeIsStable(t *Trial) {
	same := func(when string, r *transportpb.DescribeResponse) {
		if !proto.Equal(r, t.Info.Describe) {
			t.Errorf("Describe returned a different result %s, in these fields: %s", when, differingFields(r, t.Info.Describe))
		}
	}
	p := t.Start()
	same("in another process", p.Description())
	same("when called again", p.describe())
	if fault := p.Configure(t.Settings); fault != nil {
		t.abortf(fixConfigure, "Configure rejected settings that it accepted earlier: %v", fault)
	}
	same("after Configure", p.describe())
	p.Inspect(t.InspectRequest())
	p.Connect()
	same("after Connect", p.describe())
	p.callClose()
	same("after Close", p.describe())
	p.CloseStdin()
}

// differingFields lists the top-level fields in which two messages differ.
func differingFields(got, want proto.Message) string {
	fields := func(m proto.Message) map[string]json.RawMessage {
		all := map[string]json.RawMessage{}
		raw, err := protojson.MarshalOptions{UseProtoNames: true}.Marshal(m)
		if err == nil {
			_ = json.Unmarshal(raw, &all) // cannot fail: raw was just marshaled
		}
		return all
	}
	a, b := fields(got), fields(want)
	var names []string
	for name := range a {
		if string(a[name]) != string(b[name]) {
			names = append(names, name)
		}
	}
	for name := range b {
		if _, ok := a[name]; !ok {
			names = append(names, name)
		}
	}
	return strings.Join(names, ", ")
}

func caseDescribeIsValid(t *Trial) {
	d := t.Start().Description()
	if d.GetVersion() == "" {
		t.Errorf("Describe returned no version")
	}
	if d.GetRestart() != transportpb.RestartMode_RESTART_MODE_UNSPECIFIED && d.GetRestart() != transportpb.RestartMode_RESTART_MODE_NEVER {
		t.Errorf("Describe returned restart mode %d, which protocol version 1 does not define", d.GetRestart())
	}
	for _, s := range []struct {
		of     string
		schema []byte
	}{
		{"settings_schema", d.GetSettingsSchema()}, {"subscription_schema", d.GetSubscriptionSchema()}, {"publish_schema", d.GetPublishSchema()},
	} {
		if err := checkSchema(s.schema); err != nil {
			t.Errorf("Describe returned an invalid %s: %v", s.of, err)
		}
	}
	if len(d.GetCeilings()) == 0 && len(t.Info.Profiles) > 0 {
		t.Errorf("Describe declares no ceilings, but a subscription can be opened; every profile must fit within a ceiling")
	}
	for i, c := range convert.ToProfiles(d.GetCeilings()) {
		if err := c.Valid(); err != nil {
			t.Errorf("Describe's ceilings[%d] is inconsistent: %v", i, err)
		}
	}
	if problem := publishingProblem(d.GetPublishing()); problem != "" {
		t.Errorf("Describe returned invalid publishing capabilities: %s", problem)
	}
}

// checkSchema checks that schema is valid and describes an object.
func checkSchema(schema []byte) error {
	if len(schema) == 0 {
		return nil
	}
	var header struct {
		Type any `json:"type"`
	}
	if err := json.Unmarshal(schema, &header); err != nil {
		return err
	}
	if header.Type != "object" {
		return errors.New(`its "type" is not "object"`)
	}
	_, err := schemacheck.Check(schema, []byte("{}"))
	var compile *jsonschema.SchemaValidationError
	if errors.As(err, &compile) {
		return compile
	}
	return err
}

// publishingProblem names an invalid field in p, or returns "".
func publishingProblem(p *transportpb.Publishing) string {
	switch {
	case p.GetMaxDelay() < 0:
		return "max_delay is negative"
	case p.GetMaxBytes() < 0:
		return "max_bytes is negative"
	case p.GetMaxHeaders() < 0:
		return "max_headers is negative"
	case p.GetConfirms() < 0 || p.GetConfirms() > transportpb.Confirm_CONFIRM_STORED:
		return "confirms has a value that protocol version 1 does not define"
	case p.GetRetains() < 0 || p.GetRetains() > transportpb.Retention_RETENTION_TRANSPORT:
		return "retains has a value that protocol version 1 does not define"
	case p.GetHeaders() < 0 || p.GetHeaders() > transportpb.HeaderMode_HEADER_MODE_ENVELOPED:
		return "headers has a value that protocol version 1 does not define"
	}
	return ""
}

const (
	// A call that does no I/O must return within noIOTimeout. The machine may be busy,
	// so each call is made noIOTries times and only the fastest is checked.
	noIOTimeout = time.Second
	noIOTries   = 3
)

// caseNoIOBeforeConnect compares resource usage before and after Describe, Configure
// and Inspect. It also samples sockets and child processes during those calls.
func caseNoIOBeforeConnect(t *Trial) {
	p := t.Start()
	before := readUsage(p.PID())
	stop, sampled := make(chan struct{}), make(chan resourceUsage)
	go func() { sampled <- peakUsage(p.PID(), stop) }()
	fastest := map[string]time.Duration{}
	timed := func(call string, f func()) {
		start := time.Now()
		f()
		if took := time.Since(start); fastest[call] == 0 || took < fastest[call] {
			fastest[call] = took
		}
	}
	for range noIOTries {
		timed("Describe", func() { p.describe() })
	}
	timed("Configure", func() {
		if fault := p.Configure(t.Settings); fault != nil {
			t.failf(fixConfigure, "Configure rejected settings that it accepted earlier: %v", fault)
		}
	})
	if !t.Failed() {
		for range noIOTries {
			timed("Inspect", func() { p.Inspect(t.InspectRequest()) })
		}
	}
	close(stop)
	peak := <-sampled
	after := readUsage(p.PID())
	if fastest["Configure"] > noIOTimeout { // Configure succeeds only once, so retry it in new processes
		for range noIOTries - 1 {
			fresh := t.Start()
			timed("Configure", func() { _ = fresh.Configure(t.Settings) }) // only the duration matters
			fresh.CloseStdin()
		}
	}
	for _, call := range []string{"Describe", "Configure", "Inspect"} {
		if fastest[call] > noIOTimeout {
			t.Errorf("%s took at least %v; it must return immediately without I/O", call, fastest[call].Round(time.Millisecond))
		}
	}
	peak.sockets = max(peak.sockets, after.sockets)
	if peak.sockets > before.sockets {
		t.Errorf("the plugin had %d sockets before Describe, Configure and Inspect, and up to %d during them; they must not do I/O", before.sockets, peak.sockets)
	}
	if files := addedFiles(before.files, after.files); len(files) > 0 {
		t.Errorf("Describe, Configure or Inspect left files open, want none: %s", abbreviate(files))
	}
	if n := max(len(peak.children), len(after.children)); n > len(before.children) {
		t.Errorf("the plugin had %d child processes before Describe, Configure and Inspect, and up to %d during them; they must not start any", len(before.children), n)
	}
	p.CloseStdin()
}

// peakUsage samples a process until stop is closed and returns its peak sockets and
// children.
func peakUsage(pid int, stop <-chan struct{}) resourceUsage {
	const interval = time.Millisecond
	tick := time.NewTicker(interval)
	defer tick.Stop()
	var peak resourceUsage
	for {
		usage := readUsage(pid)
		peak.sockets = max(peak.sockets, usage.sockets)
		if len(usage.children) > len(peak.children) {
			peak.children = usage.children
		}
		select {
		case <-stop:
			return peak
		case <-tick.C:
		}
	}
}

func addedFiles(before, now []string) []string {
	had := map[string]int{}
	for _, f := range before {
		had[f]++
	}
	var more []string
	for _, f := range now {
		had[f]--
		if had[f] < 0 {
			more = append(more, f)
		}
	}
	return more
}
