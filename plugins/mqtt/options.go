// SPDX-License-Identifier: Apache-2.0

package mqtt

import (
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/mqtt/settings"
)

// publishOptions caches recently parsed options. It is not safe for concurrent use.
type publishOptions struct {
	kinds [4]optionsRead
	n     int
	next  int // the index of the cache entry to replace next
}

type optionsRead struct {
	raw  pluginapi.Options
	read settings.PublishOptions
}

// of parses options. The result is valid until the next call.
func (p *publishOptions) of(o pluginapi.Options) (*settings.PublishOptions, error) {
	for i := range p.kinds[:p.n] {
		if p.kinds[i].raw.Equal(o) {
			return &p.kinds[i].read, nil
		}
	}
	var read settings.PublishOptions
	if err := o.Bind(&read); err != nil {
		return nil, err
	}
	k := &p.kinds[p.next]
	*k = optionsRead{raw: o.Clone(), read: read}
	p.next = (p.next + 1) % len(p.kinds)
	p.n = min(p.n+1, len(p.kinds))
	return &k.read, nil
}
