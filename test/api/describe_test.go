// SPDX-License-Identifier: Apache-2.0

package api

import (
	"fmt"
	"go/types"
	"reflect"
	"regexp"
	"slices"
	"strings"
)

// describe lists a package's exported API, one self-contained fact per line. A backward-compatible
// change only adds lines.
func describe(pkg *types.Package, moved moves) []string {
	d := &description{pkg: pkg, moved: moved}
	for _, name := range pkg.Scope().Names() {
		if o := pkg.Scope().Lookup(name); o.Exported() {
			d.object(o)
		}
	}
	return d.lines
}

// moves records types that have moved to another package since the release. It maps a type's new name,
// such as journaltype.Copy, to the alias that keeps the old name. The API listing uses the old name.
type moves map[string]*types.TypeName

// findMoves finds the types that the release defined, and that are now aliases of a type elsewhere.
func findMoves(packages []*types.Package, released []string) moves {
	moved := make(moves)
	for _, pkg := range packages {
		for _, name := range pkg.Scope().Names() {
			alias, ok := pkg.Scope().Lookup(name).(*types.TypeName)
			if !ok || !alias.IsAlias() {
				continue
			}
			prefix := strings.TrimPrefix(pkg.Path(), module) + ": type " + name + " "
			wasDefined := slices.ContainsFunc(released, func(line string) bool {
				return strings.HasPrefix(line, prefix) && !strings.HasPrefix(line, prefix+"= ")
			})
			if target, ok := types.Unalias(alias.Type()).(*types.Named); ok && wasDefined {
				moved[qualified(target.Obj())] = alias
			}
		}
	}
	return moved
}

func qualified(o types.Object) string { return o.Pkg().Name() + "." + o.Name() }

type description struct {
	pkg   *types.Package
	moved moves
	lines []string
}

func (d *description) addf(format string, args ...any) {
	d.lines = append(d.lines, strings.TrimPrefix(d.pkg.Path(), module)+": "+fmt.Sprintf(format, args...)+"\n")
}

func (d *description) object(o types.Object) {
	switch o := o.(type) {
	case *types.Const:
		d.addf("const %s %s = %s", o.Name(), d.text(o.Type()), o.Val().ExactString())
	case *types.Var:
		d.addf("var %s %s", o.Name(), d.text(o.Type()))
	case *types.Func:
		d.addf("func %s%s", o.Name(), d.signature(o.Signature()))
	case *types.TypeName:
		d.typeName(o)
	}
}

func (d *description) typeName(o *types.TypeName) {
	named, ok := types.Unalias(o.Type()).(*types.Named)
	if ok && !o.IsAlias() && d.moved[qualified(o)] != nil {
		d.addf("type %s = %s", o.Name(), qualified(d.moved[qualified(o)]))
		return
	}
	if !ok || o.IsAlias() && d.moved[qualified(named.Obj())] != o {
		d.addf("type %s = %s", o.Name(), d.text(types.Unalias(o.Type())))
		return
	}
	name := o.Name() + d.typeParams(named.TypeParams())
	switch u := named.Underlying().(type) {
	case *types.Struct:
		d.addf("type %s struct", name)
		if types.Comparable(u) {
			d.addf("type %s is comparable", name)
		}
		d.fields(o.Name(), u)
	case *types.Interface:
		d.addf("type %s %s", name, d.methodSet(u))
	default:
		d.addf("type %s %s", name, d.text(u))
	}
	d.methods(o.Name(), named)
}

func (d *description) fields(owner string, s *types.Struct) {
	for i := range s.NumFields() {
		f := s.Field(i)
		if !f.Exported() {
			continue
		}
		text := d.text(f.Type())
		if f.Embedded() {
			text += " embedded"
		}
		if tag, ok := reflect.StructTag(s.Tag(i)).Lookup("json"); ok {
			text += " json:" + tag
		}
		d.addf("field %s.%s %s", owner, f.Name(), text)
	}
}

// methods adds the methods of a concrete type, promoted ones included.
func (d *description) methods(owner string, named *types.Named) {
	onValue := types.NewMethodSet(named)
	for m := range types.NewMethodSet(types.NewPointer(named)).Methods() {
		f := m.Obj()
		if !f.Exported() {
			continue
		}
		receiver := owner
		if onValue.Lookup(f.Pkg(), f.Name()) == nil {
			receiver = "*" + receiver
		}
		d.addf("method (%s) %s%s", receiver, f.Name(), d.signature(m.Type().(*types.Signature)))
	}
}

// methodSet puts a whole interface on one line, because a new method breaks its
// implementations.
func (d *description) methodSet(i *types.Interface) string {
	if !i.IsMethodSet() {
		return d.text(i)
	}
	var methods []string
	for m := range i.Methods() {
		if m.Exported() {
			methods = append(methods, m.Name()+d.signature(m.Signature()))
		}
	}
	if len(methods) < i.NumMethods() {
		methods = append(methods, "unexported methods")
	}
	return "interface{" + strings.Join(methods, "; ") + "}"
}

func (d *description) typeParams(list *types.TypeParamList) string {
	if list.Len() == 0 {
		return ""
	}
	var params []string
	for p := range list.TypeParams() {
		params = append(params, p.Obj().Name()+" "+d.text(p.Constraint()))
	}
	return "[" + strings.Join(params, ", ") + "]"
}

func (d *description) signature(s *types.Signature) string {
	return d.typeParams(s.TypeParams()) + strings.TrimPrefix(d.text(s), "func")
}

var qualifiedName = regexp.MustCompile(`\w+\.\w+`)

func (d *description) text(t types.Type) string {
	text := types.TypeString(withoutParamNames(t), (*types.Package).Name)
	return qualifiedName.ReplaceAllStringFunc(text, func(name string) string {
		if alias := d.moved[name]; alias != nil {
			name = qualified(alias)
		}
		return strings.TrimPrefix(name, d.pkg.Name()+".")
	})
}

// withoutParamNames strips the parameter and result names from a function type.
func withoutParamNames(t types.Type) types.Type {
	s, ok := t.(*types.Signature)
	if !ok {
		return t
	}
	strip := func(tuple *types.Tuple) *types.Tuple {
		var vars []*types.Var
		for v := range tuple.Variables() {
			vars = append(vars, types.NewParam(v.Pos(), v.Pkg(), "", withoutParamNames(v.Type())))
		}
		return types.NewTuple(vars...)
	}
	return types.NewSignatureType(nil, nil, nil, strip(s.Params()), strip(s.Results()), s.Variadic())
}
