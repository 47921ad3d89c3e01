// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package install

import (
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"runtime"
	"slices"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
)

const (
	harbour = "longshore-transport-harbour"
	target  = runtime.GOOS + "_" + runtime.GOARCH
)

// shipATransport releases a third-party transport. It locks the service "old" to the 0.1.0 archive, and the
// service "new" to the 0.2.0 module.
func (u user) shipATransport() {
	u.publishHarbour()
	server := httptest.NewTLSServer(http.FileServer(http.Dir(u.home + "/site")))
	defer server.Close()
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	filetest.Write(u.t, u.home+"/site.pem", certificate)
	// The module cache has the layout of a proxy, and now holds the transport and the SDK.
	u.env = append(u.env, "GOPROXY=file://"+u.sh("go env GOMODCACHE")+"/cache/download", "GONOPROXY=none",
		"SSL_CERT_FILE="+u.home+"/site.pem", "SITE="+server.URL, "AUTHOR="+u.home)

	u.sh(`mkdir old new
		echo 'endpoints: {q: {transport: harbour}}
subscriptions: [{from: q, name: jobs, lossy: true, exec: {command: [cat]}}]' | tee old/service.yaml new/service.yaml
		read -r sum archive < site/v0.1.0/SHA256SUMS
		longshore plugin install "$SITE/v0.1.0/$archive?token=secret" --sha256 "$sum"
		longshore plugin lock old/service.yaml --add "site/v0.1.0/$archive" --checksums "$SITE/v0.1.0/SHA256SUMS?token=secret"
		longshore plugin install "$ORG/` + harbour + `@v0.2.0"
		longshore plugin lock new/service.yaml
		! grep -e secret -e "$HOME" old/longshore.lock new/longshore.lock`)
	u.runBothVersions()

	mate := u.teammate()
	mate.sh("! longshore run old/service.yaml 2>&1", "longshore plugin sync old/service.yaml")
	mate.sh("! GOFLAGS=\"$GOFLAGS -tags=mine\" longshore plugin sync new 2>&1", "differs from the locked one", "-tags=mine")
	mate.sh("longshore plugin sync old/service.yaml", "Installed harbour 0.1.0")
	mate.sh("cd new; longshore plugin sync", "Installed harbour 0.2.0")
	mate.runBothVersions()
	mate.sh(`diff -r old "$AUTHOR/old"; diff -r new "$AUTHOR/new"; ! longshore plugin describe harbour 2>&1`, "only for locked services")

	u.sh(`cd site/v0.1.0; read -r _ archive < SHA256SUMS; plugin=` + harbour + `
		printf '#!/bin/sh\ntouch "$HOME/started"\n' > $plugin; chmod +x $plugin; tar -czf "$archive" $plugin`)
	mate = u.teammate()
	mate.sh("! longshore plugin sync old 2>&1", "the SHA-256 is")
	mate.sh("test ! -e started; longshore plugin list 2>&1", "no transport is installed")
}

// publishHarbour generates a transport named harbour, tags two versions, and puts their archives in site/.
func (u user) publishHarbour() {
	tools, err := programtest.Install("goreleaser.sh")
	if err != nil {
		u.t.Fatal(err)
	}
	u.env = append(u.env, "GORELEASER="+tools+"/goreleaser", "PLUGIN="+harbour)
	// Build for one platform only, because each extra platform would compile all dependencies again.
	u.sh(`longshore new transport harbour --module "$ORG/$PLUGIN"; mkdir site
		cd $PLUGIN; go mod tidy
		git init -q; git remote add origin https://example.com/author/$PLUGIN
		"$GORELEASER" check
		sed 's/targets: .*\(` + target + `\).*/targets: [\1]/' .goreleaser.yaml > ../goreleaser.yaml`)
	args := u.sh(`sed -n 's/^ *args: //p' $PLUGIN/.github/workflows/ci.yml`, "release")
	for _, tag := range []string{"v0.1.0", "v0.2.0"} {
		u.sh("echo " + tag + " >> $PLUGIN/README.md")
		u.release(harbour, tag)
		u.sh(`cd $PLUGIN; "$GORELEASER" ` + args + " --skip publish --config ../goreleaser.yaml; cp -R dist ../site/" + tag)
		u.sh(`go mod download "$ORG/$PLUGIN@` + tag + `"`)
	}
}

// teammate returns a user with an empty home and module cache, who has checked out both services.
func (u user) teammate() user {
	home := u.t.TempDir()
	mate := user{u.t, home, append(slices.Clone(u.env), "HOME="+home, "GOMODCACHE="+home+"/modules")}
	mate.removeAtEnd(home + "/modules")
	mate.sh(`go telemetry off; cp -R "$AUTHOR/old" "$AUTHOR/new" .`)
	return mate
}

func (u user) runBothVersions() {
	u.t.Helper()
	defer u.start("longshore run old/service.yaml", "host is ready", "version=0.1.0")()
	defer u.start("longshore run new/service.yaml", "host is ready", "version=0.2.0")()
}
