// SPDX-License-Identifier: Apache-2.0

package crash

import (
	"errors"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
)

const maxAttempts = 4

// A script lists the handler's results for a message's first attempts. Later attempts
// succeed.
type script struct {
	name    string
	results []error
	stages  []core.Stage // those that follow StageInFlight
}

var (
	errScripted = errors.New("scripted failure")
	errNow      = host.Retry(errScripted)
	errLater    = host.RetryAfter(20*time.Millisecond, errScripted)

	scripts = []script{
		{"success", nil, nil},
		{"immediate retry", []error{errNow}, []core.Stage{core.StageRetrySent}},
		{"delayed retry", []error{errLater}, []core.Stage{core.StageRetryWaiting, core.StageRetrySent}},
		{"mixed retries", []error{errLater, errNow, errLater}, []core.Stage{core.StageRetryWaiting, core.StageRetrySent}},
		{"dead letter", []error{host.DeadLetter(errScripted)}, []core.Stage{core.StageDeadLetter}},
		{"attempt limit", []error{errLater, errLater, errLater, errLater}, []core.Stage{core.StageRetryWaiting, core.StageRetrySent, core.StageDeadLetter}},
	}
)

func scriptOf(id int) script { return scripts[id%len(scripts)] }

func (s script) result(attempt uint64) error {
	if attempt > uint64(len(s.results)) {
		return nil
	}
	return s.results[attempt-1]
}
