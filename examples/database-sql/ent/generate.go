// SPDX-License-Identifier: Apache-2.0

//go:build ignore

// This program generates package ent. Run it in the example's directory:
//
//	go run -mod=mod ent/generate.go && go mod tidy
//
// It leaves out what the example does not use, above all migrations, which are slow to compile.
// Your own service can use the ordinary "ent generate".
package main

import (
	"log"
	"os"

	"entgo.io/ent/entc"
	"entgo.io/ent/entc/gen"
)

func main() {
	storage, err := gen.NewStorage("sql")
	if err != nil {
		log.Fatal(err)
	}
	storage.SchemaMode &^= gen.Migrate
	if err := entc.Generate("./ent/schema", &gen.Config{Storage: storage}); err != nil {
		log.Fatal(err)
	}
	for _, unused := range []string{"ent/enttest", "ent/hook", "ent/runtime"} {
		if err := os.RemoveAll(unused); err != nil {
			log.Fatal(err)
		}
	}
}
