// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package install

import (
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/plugin/process"
)

// withScratchCheckout returns a user whose $SRC is a copy of the checkout, renamed to the module
// $ORG/longshore. Go fetches the modules of $ORG from git repositories in the user's home.
//
// The test shares the developer's module cache, because a private one would recompile every
// dependency. $ORG is random, and its dot makes it invalid on GitHub. So the test's tags cannot be
// confused with real releases or with those of another run, even if it is killed before its cleanup.
func (u user) withScratchCheckout() user {
	u.t.Helper()
	original := path.Dir(process.Module)
	// The module name must keep its length, which is encoded in the protobuf descriptors.
	org := ("github.com/test." + strings.ToLower(rand.Text()))[:len(original)]
	u.env = append(u.env, "ORG="+org, "GOPRIVATE="+org, "GOSUMDB=off", "GIT_CONFIG_GLOBAL="+u.home+"/.gitconfig")
	u.sh(`git config --global user.name Test; git config --global user.email test@example.com
		git config --global "url.file://$HOME/.insteadOf" "https://$ORG/"
		git init -q longshore; cd longshore
		git --work-tree="$SRC" add -A; git checkout-index -a
		git grep -Ilz ` + original + ` | xargs -0 perl -pi -e 's{\Q` + original + `}{$ENV{ORG}}g'`)
	u.env = append(u.env, "SRC="+u.home+"/longshore")
	// A new module is never in the build cache. It compiles faster without optimisation.
	u.env = append(u.env, "GOFLAGS="+u.sh("go env GOFLAGS")+" '-gcflags="+org+"/...=-N -l -dwarf=false'")

	cache := u.sh("go env GOMODCACHE")
	u.removeAtEnd(cache+"/"+org, cache+"/cache/download/"+org)
	return u
}

// removeAtEnd removes paths from the module cache, which is read-only, when the test ends.
func (u user) removeAtEnd(paths ...string) {
	u.t.Cleanup(func() {
		for _, p := range paths {
			exec.Command("chmod", "-R", "u+w", p).Run()
			if err := os.RemoveAll(p); err != nil {
				u.t.Error(err)
			}
		}
	})
}

// release commits and tags a directory of the user's home, which publishes the module $ORG/name.
func (u user) release(name, tag string) {
	u.t.Helper()
	u.sh("cd " + name + "; git init -q; git add -A; git commit -qm Release; git tag -am Release " + tag)
	url := u.sh("echo https://$ORG/" + name)
	clone := fmt.Sprintf("%s/cache/vcs/%x", u.sh("go env GOMODCACHE"), sha256.Sum256([]byte("git3:"+url)))
	u.removeAtEnd(clone, clone+".info", clone+".lock")
}

// TestInstallFromGit rehearses a release. Its subtests share one tag, so the module is compiled once.
func TestInstallFromGit(t *testing.T) {
	t.Parallel()
	const tag = "v0.7.0"
	u := newUser(t).withScratchCheckout()
	module := u.sh("echo $ORG/longshore")
	u.release("longshore", tag)
	u.sh("go install "+module+"/cmd/longshore@latest; longshore version", tag)

	t.Run("short name has the CLI's version", func(t *testing.T) {
		u := user{t, u.home, u.env}
		u.sh("longshore plugin install file", "Installed file")
		u.shipAnOrder()
		u.sh("cat longshore.lock", "longshore-transport-file@"+tag)
	})
	t.Run("third-party transport", func(t *testing.T) {
		u := user{t, u.home, u.env}
		u.sh(fmt.Sprintf(`cp -R "$SRC/examples/redis-transport" streams
			go mod edit -module "$ORG/streams" -dropreplace %[1]s -require %[1]s@%s streams/go.mod`, module, tag))
		u.release("streams", "v0.1.0")
		u.sh("longshore plugin install $ORG/streams", "Installed redis 0.1.0", "requeue-delayed")
		u.sh("REDIS_ADDRESS=127.0.0.1:6379 longshore explain streams/service.yaml", "orders.dead")

		u.sh(`sed 's/"0.1.0"/"0.2.0"/' "$SRC/examples/redis-transport/transport.go" > streams/transport.go`)
		u.release("streams", "v0.2.0")
		u.sh("longshore plugin upgrade redis", "Installed redis 0.2.0")
	})
	t.Run("teammate installs two locked versions of a scaffolded transport", func(t *testing.T) {
		user{t, u.home, u.env}.shipATransport()
	})
	t.Run("go run in a new module", func(t *testing.T) {
		u := user{t, u.home, u.env}
		fix := "go mod edit -tool " + module + "/plugins/pipe/longshore-transport-pipe && go mod tidy"
		u.sh(`mkdir orders; cd orders; go mod init orders; cp "$SRC/examples/quickstart/main.go" .; go get`)
		// PATH is emptied because the real user may have installed the plugin.
		const run = `cd orders; go=$(command -v go); export PATH=/nonexistent; `
		u.sh(run+`! "$go" run . 2>&1`, "run: "+fix)
		u.sh("cd orders; " + fix)
		u.sh(run+`! "$go" run . < "$SRC/examples/quickstart/orders.txt"`, "| shipped | 1]") // one order becomes a dead letter
		// A built service must not compile code from its working directory.
		u.sh(run+`"$go" build; ! ./orders 2>&1`, "run: longshore plugin install pipe")
	})
	t.Run("shop builds as in its Dockerfile", func(t *testing.T) {
		user{t, u.home, u.env}.shipTheShop(module, tag)
	})
}

// shipTheShop follows the Kubernetes recipe as far as it can without Docker.
func (u user) shipTheShop(module, tag string) {
	build := u.sh(`sed -n 's/^RUN //p' "$SRC/examples/shop/deploy/Dockerfile"`, "go build")
	entrypoint := u.sh(`sed -n 's/^ENTRYPOINT //p' "$SRC/examples/shop/deploy/Dockerfile" | tr -d '[],'`)
	args := u.sh(`sed -n 's/^ *args: //p' "$SRC/examples/shop/deploy/kubernetes.yaml" | tr -d '[],'`, "--admin")

	u.sh(fmt.Sprintf(`mkdir shop; cd shop; cp "$SRC"/examples/shop/*.go .; rm *_test.go
		go mod init example.com/shop
		go get %[1]s@%[2]s
		go get -tool %[1]s/plugins/postgres/longshore-transport-postgres@%[2]s
		go mod tidy
		! grep replace go.mod`, module, tag))
	u.sh("cd shop; " + build + "; mv dist ../image")
	for _, program := range []string{"shop", "longshore-transport-postgres"} {
		u.sh("go version -m image/"+program, module+"\t"+tag+"\th1:")
	}

	// Without PATH and HOME, the shop must find the plugin in its own directory. Neither command connects to a server.
	shop := "env -i DATABASE_URL=postgres://127.0.0.1:1/shop image/" + entrypoint
	u.sh(shop+" doctor --strict --offline", "plugins start")
	u.sh(shop+" "+args+" --help", "Flags of run") // --help is reached only if the earlier arguments are valid

	// If go.mod has a replace line, the recipe vendors the checkout, because the container cannot see it.
	// GOFLAGS=-n resolves every import and embedded file without compiling the dependencies again.
	u.sh(`cd shop; ln -s "$SRC" ../checkout; go mod edit -replace "` + module + `=$HOME/checkout"
		go mod vendor; rm ../checkout
		GOFLAGS=-n GOPROXY=off GOMODCACHE="$HOME/empty" ` + build)
}
