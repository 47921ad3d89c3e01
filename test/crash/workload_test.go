// SPDX-License-Identifier: Apache-2.0

//go:build unix

package crash

import (
	"errors"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
)

// keys is the number of ordering keys. It is coprime with the number of scripts in the mixed workload,
// so each key gets every script.
const keys = 7

// A script lists the handler's results for a message's first attempts. Later attempts
// succeed.
type script struct {
	name    string
	results []error
	stages  []core.Stage // the stages that the message passes through after StageInFlight
}

var (
	errScripted = errors.New("scripted failure")
	errNow      = host.RetryAfter(0, errScripted) // Retry would wait for the default backoff
	errLater    = host.RetryAfter(20*time.Millisecond, errScripted)
	errPostpone = host.RetryAfter(time.Hour, errScripted) // the retry is not due until the test calls round.runNow
	errDead     = host.DeadLetter(errScripted)

	retryStages = []core.Stage{core.StageRetryWaiting, core.StageRetrySent}
	allStages   = []core.Stage{core.StageRetryWaiting, core.StageRetrySent, core.StageDeadLetter}
)

// A workload names a list of scripts, which its messages use in turn.
type workload int

const (
	mixed workload = iota
	retried
	succeeding
	postponedOnce
	postponedThrice
)

var scripts = [...][]script{
	mixed: {
		{"success", nil, nil},
		{"immediate retry", []error{errNow}, []core.Stage{core.StageRetrySent}},
		{"delayed retry", []error{errLater}, retryStages},
		{"mixed retries", []error{errLater, errNow, errLater}, retryStages},
		{"dead letter", []error{errDead}, []core.Stage{core.StageDeadLetter}},
		{"attempt limit", []error{errLater, errLater, errLater, errLater}, allStages},
	},
	retried: {
		{"success", nil, nil},
		{"immediate retry", []error{errNow}, []core.Stage{core.StageRetrySent}},
		{"delayed retry", []error{errLater}, retryStages},
	},
	succeeding:      {{"success", nil, nil}},
	postponedOnce:   {{"postponed once", []error{errPostpone}, retryStages}},
	postponedThrice: {{"postponed three times", []error{errPostpone, errPostpone, errPostpone}, allStages}},
}

func (w workload) script(id int) script { return scripts[w][id%len(scripts[w])] }

func (s script) result(attempt uint64) error {
	if attempt > uint64(len(s.results)) {
		return nil
	}
	return s.results[attempt-1]
}

// dies reports whether the script ends in a dead letter.
func (s script) dies() bool { return slices.Contains(s.stages, core.StageDeadLetter) }
