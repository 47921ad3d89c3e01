// SPDX-License-Identifier: Apache-2.0

package link

import (
	"slices"
	"sync"

	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// localRequest is a pooled copy of a host's request. It is recycled at the server's
// next Recv.
type localRequest struct {
	frame.SubscribeRequest
	runs   []frame.VerdictRun
	credit frame.Credit
}

var localRequests sync.Pool

func (req *localRequest) copyFrom(r *frame.SubscribeRequest) {
	req.SubscribeRequest = *r
	if r.Settle != nil {
		req.runs = append(req.runs[:0], r.Settle...)
		req.Settle = req.runs
	}
	if r.Credit != nil {
		req.credit = *r.Credit
		req.Credit = &req.credit
	}
	req.Start, req.Seek = clone(r.Start), clone(r.Seek)
}

// localSubscribe is the host's side of a subscription.
type localSubscribe struct {
	*localStream[*localRequest, frame.SubscribeResponse]
}

func (s *localSubscribe) Send(r *frame.SubscribeRequest) error {
	req, ok := localRequests.Get().(*localRequest)
	if !ok {
		req = &localRequest{}
	}
	req.copyFrom(r)
	return s.hostSend(req)
}

func (s *localSubscribe) Recv(r *frame.SubscribeResponse) (err error) {
	*r, err = s.hostRecv()
	return err
}

// localServerSubscribe is the server's side of a subscription.
type localServerSubscribe struct {
	*localStream[*localRequest, frame.SubscribeResponse]
	last *localRequest // the latest request, which the server may use until its next Recv
}

func (s *localServerSubscribe) Send(r *frame.SubscribeResponse) error {
	d := r.Deliveries
	if d == nil {
		if f := r.CheckSize(); f != nil {
			return f
		}
		out := *r
		out.Settled = slices.Clone(r.Settled)
		return s.serverSend(out)
	}
	for i := range d.Items {
		if f := d.Items[i].CheckSize(); f != nil {
			d.Release()
			return f
		}
	}
	if n := len(d.Items); 0 < n && n <= frame.MaxItems {
		return s.sendFrame(d)
	}
	var err error
	for _, f := range d.Split() {
		if err == nil {
			err = s.sendFrame(f)
		} else {
			f.Release()
		}
	}
	return err
}

// sendFrame sends d to the host, which takes over the caller's reference. On failure it releases d.
func (s *localServerSubscribe) sendFrame(d *frame.Deliveries) error {
	err := s.serverSend(frame.SubscribeResponse{Deliveries: d})
	if err != nil {
		d.Release()
	}
	return err
}

func (s *localServerSubscribe) Recv(r *frame.SubscribeRequest) error {
	if s.last != nil {
		localRequests.Put(s.last)
		s.last = nil
	}
	req, err := s.serverRecv()
	if err != nil {
		*r = frame.SubscribeRequest{}
		return err
	}
	s.last = req
	*r = req.SubscribeRequest
	return nil
}

type localPublish struct {
	*localStream[*frame.Publishes, []frame.Receipt]
}

func (s *localPublish) Send(p *frame.Publishes) error {
	for i := range p.Items {
		if f := p.Items[i].CheckSize(); f != nil {
			p.Release()
			return f
		}
	}
	if n := len(p.Items); 0 < n && n <= frame.MaxItems {
		return s.sendFrame(p)
	}
	var err error
	for _, f := range p.Split() {
		if err == nil {
			err = s.sendFrame(f)
		} else {
			f.Release()
		}
	}
	return err
}

// sendFrame sends p to the server, which takes over the caller's reference. On failure it releases p.
func (s *localPublish) sendFrame(p *frame.Publishes) error {
	err := s.hostSend(p)
	if err != nil {
		p.Release()
	}
	return err
}

func (s *localPublish) Recv(rs []frame.Receipt) ([]frame.Receipt, error) {
	more, err := s.hostRecv()
	return append(rs, more...), err
}

type localServerPublish struct {
	*localStream[*frame.Publishes, []frame.Receipt]
}

func (s *localServerPublish) Send(rs []frame.Receipt) error {
	if len(rs) == 0 {
		return nil
	}
	return s.serverSend(slices.Clone(rs))
}

func (s *localServerPublish) Recv() (*frame.Publishes, error) { return s.serverRecv() }

type localSupervise struct {
	*localStream[*transportpb.SuperviseRequest, *transportpb.SuperviseResponse]
}

func (s *localSupervise) Send(r *transportpb.SuperviseRequest) error {
	if err := checkSize(r); err != nil {
		return err
	}
	return s.hostSend(clone(r))
}

func (s *localSupervise) Recv() (*transportpb.SuperviseResponse, error) { return s.hostRecv() }

type localServerSupervise struct {
	*localStream[*transportpb.SuperviseRequest, *transportpb.SuperviseResponse]
}

func (s *localServerSupervise) Send(r *transportpb.SuperviseResponse) error {
	if err := checkResponse(r); err != nil {
		return err
	}
	return s.serverSend(clone(r))
}

func (s *localServerSupervise) Recv() (*transportpb.SuperviseRequest, error) { return s.serverRecv() }
