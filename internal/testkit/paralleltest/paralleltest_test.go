// SPDX-License-Identifier: Apache-2.0

package paralleltest

import (
	"flag"
	"os"
	"testing"
)

func TestMain(m *testing.M) {
	flag.Parse()
	before := flag.Lookup("test.parallel").Value.String()
	given := false
	flag.Visit(func(f *flag.Flag) { given = given || f.Name == "test.parallel" })
	AtMost(7)
	AtMost(9)
	want = "7"
	if given {
		want = before
	}
	os.Exit(m.Run())
}

var want string

func TestFirstCallWinsUnlessTheFlagIsGiven(t *testing.T) {
	if got := flag.Lookup("test.parallel").Value.String(); got != want {
		t.Errorf("got -test.parallel=%s, want %s", got, want)
	}
}
