// SPDX-License-Identifier: Apache-2.0

package api

import (
	"fmt"
	"go/types"
	"reflect"
	"strings"
)

// describe returns one self-contained line for each fact about a package that an
// importer can rely on. A compatible change only adds lines.
func describe(pkg *types.Package) []string {
	d := &description{pkg: pkg}
	for _, name := range pkg.Scope().Names() {
		if o := pkg.Scope().Lookup(name); o.Exported() {
			d.object(o)
		}
	}
	return d.lines
}

type description struct {
	pkg   *types.Package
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
	named, ok := o.Type().(*types.Named)
	if o.IsAlias() || !ok {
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
	d.methods(named)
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
func (d *description) methods(named *types.Named) {
	onValue := types.NewMethodSet(named)
	for m := range types.NewMethodSet(types.NewPointer(named)).Methods() {
		f := m.Obj()
		if !f.Exported() {
			continue
		}
		receiver := named.Obj().Name()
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

func (d *description) text(t types.Type) string {
	return types.TypeString(withoutParamNames(t), func(p *types.Package) string {
		if p == d.pkg {
			return ""
		}
		return p.Name()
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
