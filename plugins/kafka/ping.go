// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/longshore-go/longshore/core"
)

const (
	// maxPinged is how many brokers each ping asks, so that its cost does not grow with the cluster.
	maxPinged = 5
	// delistTime is how long a cluster may keep listing a dead broker. By default, a controller with
	// a quorum removes one after nine seconds.
	delistTime = 15 * time.Second
)

// pinger checks that the cluster answers.
//
// Brokers do not report that the controllers have lost their quorum. The list of brokers just stops
// changing, so the pinger infers the loss when many listed brokers stay unresponsive.
type pinger struct {
	listed      []kmsg.MetadataResponseBroker // brokers in the latest metadata response, sorted by ID
	total       int                           // number of brokers in that response, including those beyond maxPinged
	silentSince time.Time                     // when at least half of the brokers stopped answering; zero otherwise
}

// Ping returns a fault if no broker answers, or if half of them have not answered for delistTime.
func (s *session) Ping(ctx context.Context) error {
	p := &s.pinger
	asked := len(p.listed)
	silent := p.askListed(ctx, s)
	if len(silent) == asked {
		// The brokers may have moved, so try the bootstrap servers too.
		if err := s.client.Ping(ctx); err != nil {
			return s.pingFault("no broker of "+s.settings.Brokers+" answered", err)
		}
		if answer, err := brokersRequest().RequestWith(ctx, s.client); err == nil {
			p.setListed(answer)
		}
		return nil
	}
	producers := s.producers.Load()
	producers.normal.refreshBrokers(ctx, p.total-len(silent))
	producers.large.refreshBrokers(ctx, p.total-len(silent))
	if 2*len(silent) < asked {
		p.silentSince = time.Time{}
		return nil
	}
	p.silentSince = cmp.Or(p.silentSince, time.Now())
	if time.Since(p.silentSince) < delistTime {
		return nil
	}
	return &core.Fault{Code: core.FaultUnavailable, Transient: true, Message: fmt.Sprintf(
		"the cluster still lists brokers that do not answer (%s); it may have lost its controller quorum, or they may be cut off from here", strings.Join(silent, ", "))}
}

// askListed pings the listed brokers concurrently, so that a frozen one does not delay the
// others. It returns the addresses of those that did not answer.
func (p *pinger) askListed(ctx context.Context, s *session) (silent []string) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	brokers := p.listed
	answers := make([]kmsg.Response, len(brokers))
	var asking sync.WaitGroup
	for i, b := range brokers {
		asking.Go(func() {
			if answer, err := s.client.Broker(int(b.NodeID)).Request(ctx, brokersRequest()); err == nil {
				answers[i] = answer
			}
		})
	}
	asking.Wait()
	for i, b := range brokers {
		if answer, ok := answers[i].(*kmsg.MetadataResponse); ok {
			p.setListed(answer)
		} else {
			silent = append(silent, net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))))
		}
	}
	return silent
}

func (p *pinger) setListed(answer *kmsg.MetadataResponse) {
	slices.SortFunc(answer.Brokers, func(a, b kmsg.MetadataResponseBroker) int { return cmp.Compare(a.NodeID, b.NodeID) })
	p.total = len(answer.Brokers)
	p.listed = answer.Brokers[:min(len(answer.Brokers), maxPinged)]
}

// brokersRequest returns a metadata request for no topics.
func brokersRequest() *kmsg.MetadataRequest {
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{}
	return request
}
