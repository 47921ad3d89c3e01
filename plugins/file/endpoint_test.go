// SPDX-License-Identifier: Apache-2.0

package file_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/file"
	"github.com/longshore-go/longshore/plugins/file/settings"
)

func TestDescribe(t *testing.T) {
	spec := file.New().Describe()
	if spec.Name != "file" || spec.NeverRestart || spec.WantsStdio || !spec.Seeks {
		t.Errorf("spec %+v", spec)
	}
	for _, c := range spec.Ceilings {
		if err := c.Valid(); err != nil {
			t.Error(err)
		}
	}
	for schema, names := range map[*pluginapi.Schema]string{
		&spec.Settings:     "path existing_only end_with_eos beacon_interval max_bytes fsync fsync_interval torn_tail rotate bytes age keep groups",
		&spec.Subscription: "replay start group",
	} {
		for name := range strings.FieldsSeq(names) {
			if !strings.Contains(string(schema.JSON()), `"`+name+`":`) {
				t.Errorf("the schema has no %s", name)
			}
		}
	}
}

// Configure reports all invalid settings at once, with one diagnostic for each field.
func TestConfigureRefusesInvalidSettings(t *testing.T) {
	for _, tt := range []struct {
		name, json string
		want       []string // the expected diagnostics, each as "field: substring of the suggested fix"
	}{
		{"no path", `{}`, []string{"path: set it"}},
		{"an empty path", `{"path":""}`, []string{"path: at least 1"}},
		{"a directory", `{"path":"dir/"}`, []string{"path: name of the file"}},
		{"dots", `{"path":"../.."}`, []string{"path: name of the file"}},
		{"a zero byte", `{"path":"a\u0000b"}`, []string{"path: NUL byte"}},
		{"a long name", fmt.Sprintf(`{"path":"%s.ss"}`, strings.Repeat("n", 250)), []string{"path: at most 241"}},
		{"an odd interval", `{"path":"a.ss","beacon_interval":1000}`, []string{"beacon_interval: multiple of 1024"}},
		{"a zero interval", `{"path":"a.ss","beacon_interval":0}`, []string{"beacon_interval: multiple of 1024"}},
		{"a large interval", `{"path":"a.ss","beacon_interval":4294967296}`, []string{"beacon_interval: multiple of 1024"}},
		{"keep without rotation", `{"path":"a.ss","rotate":{"keep":2}}`, []string{"rotate.keep: rotate.bytes"}},
		{"no such fsync", `{"path":"a.ss","fsync":"often"}`, []string{"fsync: interval"}},
		{"no such torn_tail", `{"path":"a.ss","torn_tail":"keep"}`, []string{"torn_tail: refuse"}},
		{"a small limit", `{"path":"a.ss","max_bytes":0}`, []string{"max_bytes: at least 1024"}},
		{"several", `{"path":"x/","beacon_interval":-1,"rotate":{"keep":1}}`, []string{"path: name of the file", "beacon_interval: multiple of 1024", "rotate.keep: rotate.bytes"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			_, err := file.New().Configure(pluginapi.Settings{Options: pluginapi.NewOptions([]byte(tt.json))})
			f, ok := errors.AsType[*core.Fault](err)
			if !ok || f.Code != core.FaultInvalid || len(f.Diagnostics) != len(tt.want) {
				t.Fatalf("got %+v", err)
			}
			for i, d := range f.Diagnostics {
				path, fix, _ := strings.Cut(tt.want[i], ": ")
				if d.Path != path || !strings.Contains(d.Fix, fix) || d.Message == "" {
					t.Errorf("got %+v, want %s", d, tt.want[i])
				}
			}
		})
	}
}

// inspect calls Inspect on an endpoint with default settings.
func inspect(t *testing.T, set settings.Settings, u pluginapi.Usage) pluginapi.Inspection {
	t.Helper()
	if set.Path == "" {
		set.Path = "orders.ss"
	}
	return configure(t, set, nil).Inspect(u)
}

// registration builds a Registration with options.
func registration(t testing.TB, id uint32, name string, o settings.Subscription) pluginapi.Registration {
	t.Helper()
	return pluginapi.Registration{ID: id, Name: name, Options: servicetest.Options(t, o)}
}

func TestInspect(t *testing.T) {
	plain := func(address string) core.Capabilities {
		return core.Capabilities{Address: address, Order: core.OrderTotal}
	}
	group := core.Capabilities{
		Ack: core.AckSingle, Requeue: core.RequeueDelayed, Counts: core.CountNative, ContinuesCount: true, Address: "orders",
		Unsettled: core.UnsettledOnResume, Durable: true, Order: core.OrderTotal,
	}
	got := inspect(t, settings.Settings{}, pluginapi.Usage{
		Registrations: []pluginapi.Registration{
			registration(t, 0, "orders", fromEnd),
			registration(t, 1, "orders", settings.Subscription{Group: "g"}),
			registration(t, 2, "ord*", settings.Subscription{Replay: true}),
			registration(t, 3, "*", fromEnd),
		},
		Destinations: []pluginapi.Target{{Name: "orders"}, {Name: "order"}, {Name: "else"}},
	})
	for i, want := range []core.Capabilities{plain("orders"), group, plain(""), plain("")} {
		if diff := cmp.Diff([]core.Capabilities{want}, got.Registrations[i].Profiles); diff != "" {
			t.Error(diff)
		}
		if r := got.Registrations[i]; len(atStartup(r.Findings))+len(r.Shares) > 0 {
			t.Errorf("registration %d: %+v", i, r)
		}
	}
	p := core.Publishing{
		Confirms: core.ConfirmStored, Retains: core.RetainTransport, Headers: core.HeadersEnveloped, Repeats: true, HeaderOrder: true,
		MaxBytes: 64<<20 - 35, MaxHeaders: 1<<16 - 1,
	}
	want := []pluginapi.TargetReport{
		{Publishing: p, ReturnsTo: []uint32{0, 1, 2, 3}, Exactly: []uint32{0, 1}},
		{Publishing: p, ReturnsTo: []uint32{2, 3}},
		{Publishing: p, ReturnsTo: []uint32{3}},
	}
	if diff := cmp.Diff(want, got.Destinations); diff != "" {
		t.Error(diff)
	}
}

func TestConfirmLevelDependsOnFsync(t *testing.T) {
	for fsync, want := range map[string]core.Confirm{
		settings.FsyncNone: core.ConfirmHandedOver, settings.FsyncInterval: core.ConfirmHandedOver, settings.FsyncEach: core.ConfirmStored,
		"": core.ConfirmStored,
	} {
		got := inspect(t, settings.Settings{Fsync: fsync}, pluginapi.Usage{Destinations: []pluginapi.Target{{Name: "k"}}})
		if got.Destinations[0].Publishing.Confirms != want {
			t.Errorf("%s: got %v, want %v", fsync, got.Destinations[0].Publishing.Confirms, want)
		}
	}
}

func TestServiceMustSayWhereToRead(t *testing.T) {
	s := newService(t, settings.Settings{})
	s.Handle(s.in.Subscription("k"), servicetest.Always(nil))
	_, err := s.Check(t.Context())
	if want := "add one of these lines:\n    options: {group: NAME} #"; err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want a refusal with %q", err, want)
	}
}

func TestInspectRefusesBadNames(t *testing.T) {
	long := strings.Repeat("k", 250)
	for _, tt := range []struct {
		name string
		o    settings.Subscription
		want string // the expected finding, as "option: substring of the message"
	}{
		{"", settings.Subscription{}, `name: ""`},
		{" ", settings.Subscription{}, `name: " "`},
		{long, settings.Subscription{}, "name: kkk"},
		{"a/b", settings.Subscription{}, `name: "a/b"`},
		{"a*b", settings.Subscription{}, `name: "a*b"`},
		{"**", settings.Subscription{}, `name: "**"`},
		{"a *", settings.Subscription{}, `name: "a *"`},
		{"ruststream-internal", settings.Subscription{}, "name: reserved by the file format"},
		{"SEA_STREAMER_INTERNAL", settings.Subscription{}, "name: reserved by the file format"},
		{"a.*", settings.Subscription{Start: settings.Sequence(2)}, "start: several"},
		{"k", settings.Subscription{Group: "a/b"}, `group: "a/b"`},
		{"k", settings.Subscription{Group: ".."}, `group: ".."`},
	} {
		t.Run(tt.name+tt.o.Group, func(t *testing.T) {
			got := inspect(t, settings.Settings{}, pluginapi.Usage{Registrations: []pluginapi.Registration{registration(t, 0, tt.name, tt.o)}})
			checkFinding(t, atStartup(got.Registrations[0].Findings), tt.want)
		})
	}
	for _, name := range []string{"", " ", long, "a*", "dead/letters", "SEA_STREAMER_INTERNAL"} {
		t.Run("to "+name, func(t *testing.T) {
			got := inspect(t, settings.Settings{}, pluginapi.Usage{Destinations: []pluginapi.Target{{Name: name, Purpose: pluginapi.PurposeDeadLetter}}})
			checkFinding(t, got.Destinations[0].Findings, "name: ")
		})
	}
}

// checkFinding checks that fs is a single error that matches want, which has the form "option: message".
func checkFinding(t *testing.T, fs []pluginapi.Finding, want string) {
	t.Helper()
	option, message, _ := strings.Cut(want, ": ")
	if len(fs) != 1 || fs[0].Warning || fs[0].Option != option || !strings.Contains(fs[0].Message, message) || fs[0].Fix == "" {
		t.Errorf("got %+v, want %s", fs, want)
	}
}

// A group's position allows one reader at a time, so Inspect refuses two subscriptions with the same
// group and name.
func TestInspectRefusesOnePositionTwice(t *testing.T) {
	in := func(group string) settings.Subscription { return settings.Subscription{Group: group} }
	got := inspect(t, settings.Settings{}, pluginapi.Usage{Registrations: []pluginapi.Registration{
		registration(t, 0, "k", in("g")), registration(t, 1, "k", in("h")), registration(t, 2, "*", in("g")), registration(t, 3, "k", in("g")),
	}})
	for i, r := range got.Registrations[:3] {
		if len(atStartup(r.Findings)) > 0 {
			t.Errorf("registration %d: %+v", i, r.Findings)
		}
	}
	checkFinding(t, got.Registrations[3].Findings, "group: one reader")
}

// Connect takes the write lock only if the declared usage shows that the service will publish.
func TestConnectLocksOnlyIfTheServiceWillPublish(t *testing.T) {
	k := func(r pluginapi.Registration) []pluginapi.Registration {
		r.Name = "k"
		return []pluginapi.Registration{r}
	}
	group := func(r pluginapi.Registration) []pluginapi.Registration {
		r.Options = registration(t, 0, "k", settings.Subscription{Group: "g"}).Options
		return k(r)
	}
	own := []pluginapi.Target{{Name: "k", Purpose: pluginapi.PurposeRetry, For: []uint32{0}}}
	for _, tt := range []struct {
		name string
		u    pluginapi.Usage
		want bool
	}{
		{"nothing", pluginapi.Usage{Registrations: k(pluginapi.Registration{})}, false},
		{"a retry destination without a policy", pluginapi.Usage{Registrations: k(pluginapi.Registration{}), Destinations: own}, false},
		{"an attempt limit", pluginapi.Usage{Registrations: k(pluginapi.Registration{Attempts: 2}), Destinations: own}, true},
		{"a backoff", pluginapi.Usage{Registrations: k(pluginapi.Registration{Backoff: time.Second}), Destinations: own}, true},
		{"a dead letter of a group", pluginapi.Usage{
			Registrations: k(pluginapi.Registration{DeadLetter: "q", Options: registration(t, 0, "k", billing).Options}),
			Destinations:  append(own, pluginapi.Target{Name: "q", Purpose: pluginapi.PurposeDeadLetter, For: []uint32{0}}),
		}, true},
		{"copies elsewhere", pluginapi.Usage{Registrations: k(pluginapi.Registration{RetryTo: "t"}), Destinations: own}, true},
		{"a dead letter elsewhere", pluginapi.Usage{Registrations: k(pluginapi.Registration{DeadLetter: "q@other"}), Destinations: own}, true},
		{"a group with an attempt limit", pluginapi.Usage{Registrations: group(pluginapi.Registration{Attempts: 2, Backoff: time.Second, DeadLetter: "q@other"}), Destinations: own}, false},
		{"a group with RetryTo", pluginapi.Usage{Registrations: group(pluginapi.Registration{RetryTo: "t"}), Destinations: own}, true},
		{"a publisher", pluginapi.Usage{Destinations: []pluginapi.Target{{Name: "k", Purpose: pluginapi.PurposeApplication}}}, true},
		{"another endpoint's copies", pluginapi.Usage{Destinations: []pluginapi.Target{{Name: "k", Purpose: pluginapi.PurposeRetry}}}, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel() // the cases in which Connect fails are slow, because they first wait for the lock
			// With another writer holding the lock, Connect fails exactly when it needs the lock.
			path := newPath(t)
			holder := open(t, settings.Settings{Path: path}, writerUsage("k"))
			_, err := connect(t, settings.Settings{Path: path}, tt.u)
			if locked := err != nil; locked != tt.want {
				t.Errorf("got %v", err)
			}
			holder.end()
		})
	}
}

// A replay that starts at the end of the file reads nothing, so Inspect warns. Inspect does not warn if the
// replay has a group, because it then has an effect: it sets the group's position to the end.
func TestInspectWarnsOfAnEmptyReplay(t *testing.T) {
	for _, tt := range []struct {
		o    settings.Subscription
		warn bool
	}{
		{settings.Subscription{Replay: true, Start: settings.End()}, true},
		{settings.Subscription{Replay: true, Start: settings.End(), Group: "g"}, false},
		{settings.Subscription{Start: settings.End()}, false},
		{settings.Subscription{Replay: true}, false},
	} {
		got := inspect(t, settings.Settings{}, pluginapi.Usage{Registrations: []pluginapi.Registration{registration(t, 0, "k", tt.o)}})
		fs := atStartup(got.Registrations[0].Findings)
		if warns := len(fs) == 1 && fs[0].Warning && fs[0].Option == "start" && fs[0].Fix != ""; warns != tt.warn || len(fs) > 1 {
			t.Errorf("%+v: findings %+v", tt.o, fs)
		}
	}
}

// atStartup returns the findings that a host acts on at startup: all except those marked only as a Risk.
func atStartup(all []pluginapi.Finding) []pluginapi.Finding {
	return slices.DeleteFunc(slices.Clone(all), func(f pluginapi.Finding) bool { return f.Risk && !f.Warning })
}
