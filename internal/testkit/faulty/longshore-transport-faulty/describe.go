// SPDX-License-Identifier: Apache-2.0

//go:build unix

package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	pb "github.com/longshore-go/longshore/internal/wire/transportpb"
)

const (
	// maxDelay limits the delay of both requeues and publishes.
	maxDelay = time.Hour
	// maxBytes and maxHeaders limit a published message.
	maxBytes   = 8 << 20
	maxHeaders = 64
)

// capabilities returns the capabilities of the queue with the given address. Describe passes a
// placeholder address, which only declares that queues have addresses.
func capabilities(address string, hold time.Duration, rewinds bool) []*pb.Capabilities {
	return []*pb.Capabilities{{
		MaxHold:    int64(hold),
		Extend:     hold > 0,
		Ack:        pb.AckMode_ACK_MODE_SINGLE,
		Requeue:    pb.RequeueMode_REQUEUE_MODE_DELAYED,
		MaxDelay:   int64(maxDelay),
		Reject:     pb.RejectMode_REJECT_MODE_DROPS,
		Counts:     pb.CountMode_COUNT_MODE_NATIVE,
		Overcounts: true,
		Address:    address,
		Unsettled:  pb.Unsettled_UNSETTLED_ON_DISCONNECT,
		Durable:    true,
		Order:      pb.OrderMode_ORDER_MODE_TOTAL,
		Rewinds:    rewinds,
	}}
}

// profiles returns the capabilities of the named queue with the plugin's settings.
func (p *plugin) profiles(name string) []*pb.Capabilities {
	if p.behavior.Load().InGroup {
		return groupCapabilities()
	}
	return capabilities(name, p.leaseDuration(), p.rewinds())
}

func (p *plugin) publishing() *pb.Publishing {
	return &pb.Publishing{
		Confirms:    pb.Confirm_CONFIRM_STORED,
		Retains:     pb.Retention_RETENTION_TRANSPORT,
		MaxDelay:    int64(maxDelay),
		Dedups:      true,
		Headers:     pb.HeaderMode_HEADER_MODE_NATIVE_BYTES,
		Repeats:     true,
		HeaderOrder: true,
		MaxBytes:    maxBytes,
		MaxHeaders:  maxHeaders,
		Chains:      p.behavior.Load().IgnoresChains,
	}
}

func (p *plugin) describe(context.Context, *pb.DescribeRequest) (*pb.DescribeResponse, error) {
	behavior := p.behavior.Load()
	time.Sleep(behavior.DescribeDelay)
	p.mu.Lock()
	p.describeCalls++
	calls := p.describeCalls
	p.mu.Unlock()
	r := &pb.DescribeResponse{
		Name:               "faulty",
		Version:            "1.0.0",
		SettingsSchema:     []byte(settingsSchema),
		SubscriptionSchema: []byte(noOptions),
		PublishSchema:      []byte(noOptions),
		Ceilings:           append(capabilities("a queue's name", 0, true), capabilities("a queue's name", maxHold, true)...),
		Publishing:         p.publishing(),
		LinkStates:         true,
	}
	if behavior.InGroup {
		r.Ceilings = groupCapabilities()
	}
	if behavior.Describe != nil {
		behavior.Describe(r, calls)
	}
	return r, nil
}

func (p *plugin) inspect(_ context.Context, r *pb.InspectRequest) (*pb.InspectResponse, error) {
	if err := p.requireState("inspect", stateConfigured); err != nil {
		return nil, err
	}
	if p.behavior.Load().InspectIO {
		openFileAndSocket(p.settings.dir)
	}
	out := &pb.InspectResponse{}
	readers := map[string][]uint32{}
	for _, g := range r.GetRegistrations() {
		readers[g.GetName()] = append(readers[g.GetName()], g.GetId())
	}
	for _, g := range r.GetRegistrations() {
		out.Registrations = append(out.Registrations, &pb.RegistrationReport{
			Profiles: p.profiles(g.GetName()),
			Shares:   withoutID(readers[g.GetName()], g.GetId()),
			Findings: checkName("a subscription", g.GetName(), g.GetOptions()),
		})
	}
	for _, d := range r.GetDestinations() {
		out.Destinations = append(out.Destinations, &pb.TargetReport{
			Publishing: p.publishing(),
			ReturnsTo:  readers[d.GetName()],
			Exactly:    readers[d.GetName()],
			Findings:   checkName("a destination", d.GetName(), d.GetOptions()),
		})
	}
	if f := p.behavior.Load().Inspect; f != nil {
		f(out)
	}
	return out, nil
}

func checkName(what, name string, options []byte) []*pb.Finding {
	var all []*pb.Finding
	if name == "" {
		all = append(all, &pb.Finding{Message: fmt.Sprintf("the name of %s is empty", what), Fix: "name the queue"})
	}
	for _, d := range checkOptions(options) {
		all = append(all, &pb.Finding{Option: d.GetPath(), Message: d.GetMessage(), Fix: d.GetFix()})
	}
	return all
}

func withoutID(ids []uint32, id uint32) []uint32 {
	return slices.DeleteFunc(slices.Clone(ids), func(other uint32) bool { return other == id })
}
