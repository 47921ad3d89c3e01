// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package install

import (
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/plugin/lockfile"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
)

// shipAnOrder creates a new service, locks its plugin versions, checks it, and sends it an order.
func (u user) shipAnOrder() {
	u.t.Helper()
	u.sh("longshore init; longshore plugin lock service.yaml; longshore doctor service.yaml")
	defer u.start("longshore run service.yaml", "host is ready")()
	u.sh(`longshore pub service.yaml in orders '{"address":"Pier 4"}'`)
	u.sh("longshore sub service.yaml out shipped --option start=beginning --count 1", `{"address":"Pier 4"}`)
}

func TestInstallFromReleaseArchiveWithoutGo(t *testing.T) {
	t.Parallel()
	u := newUser(t)
	// Without -trimpath, the build shares the other tests' cache. Two plugins are enough.
	u.sh(`make -C "$SRC" dist DIST="$HOME" DISTFLAGS= PROGRAMS='./cmd/longshore $(call plugins,file pipe)' PLATFORMS=` + lockfile.Platform)
	u.sh(`tar -xzf longshore_*.tar.gz; cd longshore_*/; ls LICENSE README.md longshore.service docs/guides/quickstart.md docs/console.png`)
	linked := strings.Fields(u.sh(`go version -m longshore_*/ | awk '$1 == "dep" { print $2 "@" $3 ":" }'`))
	if len(linked) == 0 {
		t.Fatal("go version listed no modules")
	}
	u.sh("cat longshore_*/THIRD_PARTY_NOTICES.txt", append(linked, "\nGo: LICENSE\n", "\nGo: src/vendor/golang.org/x/text/LICENSE\n", "Apache License")...)
	u.sh(`mkdir bin; mv longshore_*/longshore bin/; ln -s "$(command -v sh)" "$(command -v grep)" bin/`)
	u.env = []string{"HOME=" + u.home, "PATH=" + u.home + "/bin"}

	u.sh("! longshore plugin describe file 2>&1", "longshore plugin install file")
	u.sh("! longshore plugin install file@v1.0.0 2>&1", "the go command is not on PATH")
	u.sh(`read -r sum archive < SHA256SUMS; longshore plugin install "$archive" --sha256 "$sum"`, "Installed file", "Installed pipe")
	u.shipAnOrder()
}

func TestShortNameIsBuiltFromTheClone(t *testing.T) {
	t.Parallel()
	u := newUser(t)
	if err := programtest.BuildInto(u.home, "./cmd/longshore"); err != nil {
		t.Fatal(err)
	}
	u.sh("./longshore plugin install pipe 2>&1", "Building /", "Installed pipe")
}
