// SPDX-License-Identifier: Apache-2.0

package sqs

import (
	"encoding/json"
	"errors"
	"fmt"
	"strconv"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
)

// safeReceives is the lowest maxReceiveCount that causes no warning. It allows for several deploys, in each of
// which a prefetched message may pass through several replicas.
const safeReceives = 10

// redrivePolicy is a queue's dead-letter configuration. The zero value means that it has none.
type redrivePolicy struct {
	target      address
	maxReceives uint32
}

func parseRedrivePolicy(text string) (redrivePolicy, error) {
	if text == "" {
		return redrivePolicy{}, nil
	}
	policy := struct {
		DeadLetterTargetARN string
		MaxReceiveCount     json.Number // a number or a string
	}{MaxReceiveCount: "10"} // AWS's default
	jsonErr := json.Unmarshal([]byte(text), &policy)
	target, targetErr := parseAddress(policy.DeadLetterTargetARN)
	count, countErr := strconv.ParseUint(policy.MaxReceiveCount.String(), 10, 32)
	if errors.Join(jsonErr, targetErr, countErr) != nil {
		return redrivePolicy{}, &core.Fault{Code: core.FaultInvalid, Message: fmt.Sprintf("cannot read the queue's redrive policy %q; correct or remove it", text)}
	}
	return redrivePolicy{target: target, maxReceives: uint32(count)}, nil
}

// check returns a finding if the policy does not suit the subscription, and otherwise nil.
func (p redrivePolicy) check(source pluginapi.Registration) *pluginapi.Finding {
	switch {
	case p.maxReceives == 0 && !source.KeepsDeadLetters:
		return &pluginapi.Finding{
			Risk: true, Option: "dead_letter", Message: "the queue has no redrive policy, so dead letters are discarded",
			Fix: "give it one, or give the subscription a dead-letter destination",
		}
	case p.maxReceives > 0 && source.Attempts > p.maxReceives:
		return &pluginapi.Finding{
			Risk: true, Message: fmt.Sprintf("the attempt limit of %d is above the queue's maxReceiveCount of %d", source.Attempts, p.maxReceives),
			Fix: "raise maxReceiveCount, lower the attempt limit, or use local retries",
		}
	}
	return p.checkCount()
}

// checkCount reports a low maxReceiveCount. A count of 1 is a risk, because a single restart can exceed it.
func (p redrivePolicy) checkCount() *pluginapi.Finding {
	if p.maxReceives == 0 || p.maxReceives >= safeReceives {
		return nil
	}
	return &pluginapi.Finding{
		Risk:    p.maxReceives == 1,
		Message: fmt.Sprintf("with a maxReceiveCount of %d, restarts can move unhandled messages to the dead-letter queue", p.maxReceives),
		Fix:     fmt.Sprintf("raise it to at least %d", safeReceives),
	}
}
