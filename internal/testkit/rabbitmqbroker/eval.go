// SPDX-License-Identifier: Apache-2.0

package rabbitmqbroker

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// evalLoop runs in the broker, whose working directory is the server's. It evaluates the file
// "script" whenever there is one, and deletes it if that succeeds.
const evalLoop = `spawn(fun Loop() ->
	case file:eval("script") of ok -> file:delete("script"); _ -> ok end,
	timer:sleep(100),
	Loop()
end)`

// Eval evaluates Erlang expressions in the broker, and waits for them. It stands in for
// rabbitmqctl, which cannot connect. The last expression must end with a period.
func Eval(tb testing.TB, s *daemon.Server, expressions string) {
	tb.Helper()
	script := filepath.Join(s.Dir, "script")
	if err := errors.Join(os.WriteFile(script+".new", []byte(expressions+"\n"), 0o600), os.Rename(script+".new", script)); err != nil {
		tb.Fatal(err)
	}
	waittest.Until(tb, "the broker has evaluated "+expressions, func() bool {
		_, err := os.Stat(script)
		return errors.Is(err, fs.ErrNotExist)
	})
}
