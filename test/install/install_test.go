// SPDX-License-Identifier: Apache-2.0

//go:build integration

package install

import (
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/lockfile"
	"github.com/longshore-go/longshore/internal/process"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
)

// shipAnOrder creates, locks, checks and uses a first service.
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
	u.sh(`mkdir bin; mv longshore_*/longshore bin/; ln -s "$(command -v grep)" bin/`)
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

// organization holds the modules that Go fetches from local git repositories.
const organization = "github.com/longshore-go/"

// publish commits a directory as a module of the organization and returns its version.
func (u user) publish(name, dir string) string {
	u.t.Helper()
	module := organization + name
	commit := u.sh(fmt.Sprintf(`export GIT_DIR="$HOME/git/%s"; mkdir -p "$GIT_DIR"; git init -q --bare; cd "%s"
		git --work-tree=. add -A; git --work-tree=. commit -qm "$HOME"; git rev-parse HEAD`, name, dir))
	// The module cache is shared, so take this version out of it again.
	cache := u.sh("go env GOMODCACHE")
	clone := fmt.Sprintf("%s/cache/vcs/%x", cache, sha256.Sum256([]byte("git3:https://"+module)))
	patterns := []string{cache + "/" + module + "@*-" + commit[:12], cache + "/cache/download/" + module + "/@v/*-" + commit[:12] + ".*"}
	if _, err := os.Stat(clone); err != nil {
		patterns = append(patterns, clone+"*")
	}
	u.t.Cleanup(func() {
		for _, pattern := range patterns {
			paths, _ := filepath.Glob(pattern)
			for _, path := range paths {
				exec.Command("chmod", "-R", "u+w", path).Run()
				os.RemoveAll(path)
			}
		}
	})
	return u.sh("go list -m -f '{{.Version}}' " + module + "@" + commit)
}

func TestInstallFromGit(t *testing.T) {
	t.Parallel()
	u := newUser(t)
	// A new version is never in the build cache. It compiles faster without optimisation.
	u.env = append(u.env, "GOFLAGS="+u.sh("go env GOFLAGS")+" '-gcflags="+organization+"...=-N -l -dwarf=false'")
	u.env = append(u.env, "GOPRIVATE="+organization+"*", "GOSUMDB=off", "GIT_CONFIG_GLOBAL="+u.home+"/.gitconfig")
	u.sh(`git config --global user.name Test; git config --global user.email test@example.com
		git config --global "url.file://$HOME/git/.insteadOf" https://` + organization)
	version := u.publish("longshore", "$SRC")
	u.sh("go install "+process.Module+"/cmd/longshore@"+version+"; longshore version", version)

	t.Run("short name has the CLI's version", func(t *testing.T) {
		u := user{t, u.home, u.env}
		u.sh("longshore plugin install file", "Installed file")
		u.shipAnOrder()
		u.sh("cat longshore.lock", "longshore-transport-file@"+version)
	})
	t.Run("third-party transport", func(t *testing.T) {
		u := user{t, u.home, u.env}
		u.sh(fmt.Sprintf(`cp -R "$SRC/examples/redis-transport" streams
			go mod edit -module %sstreams -dropreplace %[2]s -require %[2]s@%s streams/go.mod`, organization, process.Module, version))
		u.publish("streams", "streams")
		u.sh("longshore plugin install "+organization+"streams", "Installed redis 0.1.0", "requeue-delayed")
		u.sh("REDIS_ADDRESS=127.0.0.1:6379 longshore explain streams/service.yaml", "orders.dead")

		u.sh(`sed 's/"0.1.0"/"0.2.0"/' "$SRC/examples/redis-transport/transport.go" > streams/transport.go`)
		u.publish("streams", "streams")
		u.sh("longshore plugin upgrade redis", "Installed redis 0.2.0")
	})
	t.Run("go run in a new module", func(t *testing.T) {
		u := user{t, u.home, u.env}
		const fix = "go mod edit -tool " + process.Module + "/plugins/pipe/longshore-transport-pipe && go mod tidy"
		u.sh(`mkdir shop; cd shop; go mod init shop; cp "$SRC/examples/quickstart/main.go" .; go get`)
		// PATH is emptied because the real user may have installed the plugin.
		const run = `cd shop; go=$(command -v go); export PATH=/nonexistent; `
		u.sh(run+`! "$go" run . 2>&1`, "run: "+fix)
		u.sh("cd shop; " + fix)
		u.sh(run+`"$go" run . < "$SRC/examples/quickstart/orders.txt"`, "| shipped | 1]")
		// A built service must not compile code from its working directory.
		u.sh(run+`"$go" build; ! ./shop 2>&1`, "run: longshore plugin install pipe")
	})
}
