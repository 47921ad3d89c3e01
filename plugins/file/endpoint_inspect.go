// SPDX-License-Identifier: Apache-2.0

package file

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/file/settings"
)

// Inspect reports the capabilities of each subscription and destination, and rejects
// invalid names and options.
func (e *endpoint) Inspect(u pluginapi.Usage) pluginapi.Inspection {
	e.usage = u
	var in pluginapi.Inspection
	usedPositions := make(map[string]bool)
	for i := range u.Registrations {
		in.Registrations = append(in.Registrations, e.inspectRegistration(&u.Registrations[i], usedPositions))
	}
	for i := range u.Destinations {
		in.Destinations = append(in.Destinations, e.inspectTarget(&u.Destinations[i], u.Registrations))
	}
	in.Findings = e.risks()
	return in
}

// risks returns a finding for each setting that can cause records to be lost.
func (e *endpoint) risks() (found []pluginapi.Finding) {
	if keep := e.settings.Rotate.Keep; keep > 0 {
		found = append(found, pluginapi.Finding{
			Risk: true, Option: "settings.rotate.keep", Message: fmt.Sprintf("rotated files beyond the newest %d are deleted, even if they are unread", keep),
			Fix: "remove it, and delete old files once every reader has passed them",
		})
	}
	if e.settings.EndWithEOS {
		found = append(found, pluginapi.Finding{
			Risk: true, Option: "settings.end_with_eos", Message: "each shutdown ends the file's live readers, which miss the records of the next run",
			Fix: "remove it from a service that restarts",
		})
	}
	return found
}

// inspectRegistration checks one subscription and reports its capabilities.
// usedPositions has a "group/name" key for each earlier subscription with a consumer
// group, because two subscriptions cannot share one saved position.
func (e *endpoint) inspectRegistration(r *pluginapi.Registration, usedPositions map[string]bool) pluginapi.RegistrationReport {
	var report pluginapi.RegistrationReport
	add := func(option, message, fix string) {
		report.Findings = append(report.Findings, pluginapi.Finding{Option: option, Message: message, Fix: fix})
	}
	if message, fix := checkPattern(r.Name); message != "" {
		add("name", message, fix)
	}
	var opts settings.Subscription
	if err := r.Options.Bind(&opts); err != nil {
		var f *core.Fault
		if !errors.As(err, &f) {
			f = &core.Fault{Diagnostics: []core.Diagnostic{{Message: err.Error()}}}
		}
		for _, d := range f.Diagnostics {
			add(d.Path, d.Message, d.Fix)
		}
	}
	if len(report.Findings) > 0 {
		return report
	}
	if opts.Group == "" && opts.Start == (settings.Start{}) && !opts.Replay {
		add("group", "is not set, so records that are written while the service is down would be skipped", choosePositionFix)
		return report
	}
	if opts.Start.Kind() == settings.StartSequence && !isExactKey(r.Name) {
		add("start", "sequences are counted per key, and "+quoteName(r.Name)+" reads several",
			"start at a timestamp, or subscribe to one key")
	}
	switch position := opts.Group + "/" + r.Name; {
	case opts.Group == "":
	case checkGroup(opts.Group) != "":
		add("group", checkGroup(opts.Group), groupFix)
	case usedPositions[position]:
		add("group", fmt.Sprintf("another subscription here reads %s in the group %s: a group position allows only one reader", r.Name, opts.Group),
			"give one of them another group, or handle its messages in one subscription")
	default:
		usedPositions[position] = true
		report.Group = opts.Group
		if dir, err := filepath.Abs(cmp.Or(e.settings.Groups, e.settings.Path+groupsSuffix)); err == nil {
			report.Queues = []string{dir + "/" + position}
		}
	}
	if opts.Replay && opts.Group == "" && opts.Start.Kind() == settings.StartEnd {
		report.Findings = append(report.Findings, pluginapi.Finding{
			Warning: true, Option: "start",
			Message: "a replay that starts at the end reads nothing",
			Fix:     "choose another start, or remove replay to read new records",
		})
	}
	if replayAppendsCopies(r, &opts) {
		report.Findings = append(report.Findings, pluginapi.Finding{
			Warning: true, Option: "replay",
			Message: "a failed message is appended as a copy, so the next replay reads both the original and the copy",
			Fix:     "give it a group, or send the copies elsewhere with RetryTo",
		})
	}
	if opts.Group == "" {
		message := "no position is saved, so a restart skips or repeats records"
		if opts.Replay {
			message = "the replay stops at the end of the file, and " + message
		}
		report.Findings = append(report.Findings, pluginapi.Finding{Risk: true, Option: "group", Message: message, Fix: "set the option group"})
	}
	report.Profiles = []core.Capabilities{pluginapi.HeldCapabilities(capabilitiesOf(r.Name, &opts))}
	return report
}

// replayAppendsCopies reports whether r is a replay (a subscription that stops at the
// end of the file) whose retries append copies to the key that it reads. Each such
// replay can grow the file.
func replayAppendsCopies(r *pluginapi.Registration, o *settings.Subscription) bool {
	copies := r.Attempts > 1 || r.Attempts == 0 && (r.Elapsed > 0 || r.Backoff > 0 && r.DeadLetter == "")
	return o.Replay && o.Group == "" && r.RetryTo == "" && copies
}

// choosePositionFix is the advice for a subscription that does not say where to read from. There is no
// default group, because two services that got the same name would share one position.
const choosePositionFix = `add one of these lines:
    options: {group: NAME} # resumes with the unacked records; in Go, host.Options(settings.Subscription{Group: "NAME"})
    options: {start: beginning} # reads the whole file again at each startup
    options: {replay: true} # does the same, and stops at the end of the file
    options: {start: end} # accepts the loss`

// groupFix is the advice for an invalid group name.
const groupFix = "use up to 249 letters, digits, dots, underscores and hyphens, and not only dots"

// checkGroup returns an error message for an invalid group name, or "". The name must
// also be usable as a directory name.
func checkGroup(name string) string {
	if message, _ := checkKey(name); message != "" || strings.Trim(name, ".") == "" {
		return quoteName(name) + " is not a valid group name"
	}
	return ""
}

// inspectTarget reports a destination's capabilities and the subscriptions that read
// it. That includes subscriptions with the replay option, although they stop at the end
// of the file and might see the published records only after a restart.
func (e *endpoint) inspectTarget(t *pluginapi.Target, rs []pluginapi.Registration) pluginapi.TargetReport {
	report := pluginapi.TargetReport{Publishing: publishCapabilities(e.settings.Fsync)}
	if message, fix := checkKey(t.Name); message != "" {
		report.Findings = []pluginapi.Finding{{Option: "name", Message: message, Fix: fix}}
		return report
	}
	for i := range rs {
		r := &rs[i]
		if message, _ := checkPattern(r.Name); message != "" || !matchesKey(r.Name, t.Name) {
			continue
		}
		report.ReturnsTo = append(report.ReturnsTo, r.ID)
		if isExactKey(r.Name) {
			report.Exactly = append(report.Exactly, r.ID)
		}
	}
	return report
}

// capabilitiesOf derives a subscription's capabilities from its name and options.
func capabilitiesOf(name string, o *settings.Subscription) core.Capabilities {
	address := ""
	if isExactKey(name) {
		address = name
	}
	return capabilities(address, o.Group != "")
}

// capabilities returns a subscription's native capabilities, before [pluginapi.Held]
// adds delayed requeues. Only a subscription with a consumer group supports acks and
// requeues.
func capabilities(address string, group bool) core.Capabilities {
	if !group {
		return core.Capabilities{Address: address, Order: core.OrderTotal}
	}
	return core.Capabilities{
		Ack: core.AckSingle, Requeue: core.RequeueNow, Counts: core.CountNative, ContinuesCount: true, Address: address,
		Unsettled: core.UnsettledOnResume, Durable: true, Order: core.OrderTotal,
	}
}

// publishCapabilities returns the capabilities that all destinations share.
func publishCapabilities(fsync string) core.Publishing {
	p := core.Publishing{
		Confirms: core.ConfirmHandedOver, Retains: core.RetainTransport, Headers: core.HeadersEnveloped, Repeats: true, HeaderOrder: true,
		MaxBytes: int64(MaxPublish), MaxHeaders: MaxPublishHeaders,
	}
	if fsync == settings.FsyncEach {
		p.Confirms = core.ConfirmStored
	}
	return p
}
