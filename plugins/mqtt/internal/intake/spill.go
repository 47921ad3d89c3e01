// SPDX-License-Identifier: Apache-2.0

package intake

import (
	"bytes"
	"fmt"
	"unique"

	"github.com/eclipse/paho.golang/packets"
)

const (
	// maxResident bounds the memory of an endpoint's queued QoS 1 and 2 packets. Further
	// ones wait on disk.
	//
	// MQTT limits unacked messages by count, not by size. We cannot stop reading
	// either, because a handler may be waiting for a PUBACK further down the stream.
	maxResident = 4 << 20
	// propertyOverhead is the memory of a user property beyond its name and value.
	propertyOverhead = 32
)

// packetMemory estimates the memory of an item that is not spilled.
func (it *item) packetMemory() int64 {
	return it.memory() + propertyOverhead*int64(len(it.publish.Properties.User))
}

// spill moves the item's packet to disk if memory is full. The caller must then
// release it.spilled. The mutex must not be held.
func (in *Intake) spill(it *item) {
	if in.c.Resident.Load() < maxResident {
		return
	}
	p := it.publish
	b, err := in.save(*p)
	if err != nil {
		in.mu.Lock()
		defer in.unlock()
		in.warnings.count(notSpilled, p.Topic)
		return
	}
	it.publish, it.spilled = nil, b
	it.name = unique.Make(p.Topic[:min(len(p.Topic), maxLoggedTopic)])
}

// save writes p to disk, with the payload stored after the rest of the packet. If the payload were
// inside the packet, Paho would copy it several times when decoding.
func (in *Intake) save(p packets.Publish) (*blob, error) {
	payload := p.Payload
	p.Payload = nil
	var head bytes.Buffer
	if _, err := p.WriteTo(&head); err != nil {
		return nil, err
	}
	return in.store.put(head.Bytes(), payload)
}

// load returns the item's packet. The mutex must not be held.
func (in *Intake) load(it *item) (*packets.Publish, error) {
	if it.spilled == nil {
		return it.publish, nil
	}
	data, err := in.store.get(it.spilled)
	if err != nil {
		return nil, fmt.Errorf("read a queued message from its temporary file: %w", err)
	}
	rest := bytes.NewBuffer(data)
	head, err := packets.ReadPacket(rest)
	if err != nil {
		return nil, fmt.Errorf("decode a queued message from its temporary file: %w", err)
	}
	p := head.Content.(*packets.Publish)
	p.Payload = rest.Bytes()
	return p, nil
}
