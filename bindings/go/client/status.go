// The status of a node, and the members of its cluster.

package client

import (
	"context"

	"drax/bindings/go/internal/libdrax"
	"drax/bindings/go/internal/tunnel"
)

// Status is what one node knows about itself and its cluster. A client instance of a fleet is not
// among the Members.
type Status struct {
	Cluster  uint64 // 0 until the node has joined one
	Node     uint64
	Leader   uint64 // 0 if the node knows none
	Term     uint64
	Revision uint64
	Members  []Member
	Problem  string // what is wrong with the node and how to fix it, or ""
}

// Member is a node of the cluster.
type Member struct {
	ID    uint64
	Addr  string
	Voter bool // otherwise it is a learner
}

// Status asks a node at one of the given addresses, and never one that the client has discovered.
// It works without a quorum.
func (c *Client) Status(ctx context.Context) (*Status, error) {
	result, err := c.call(ctx, read("status"))
	if err != nil {
		return nil, err
	}
	cluster := result
	if of := result.Map("client_of"); of.Uint("cluster") != 0 {
		cluster = of
	}
	status := &Status{
		Cluster:  cluster.Uint("cluster"),
		Node:     result.Uint("node"),
		Leader:   cluster.Uint("leader"),
		Term:     result.Uint("term"),
		Revision: result.Uint("revision"),
		Problem:  tunnel.Decode(result.Text("problem")),
	}
	for _, member := range cluster.Maps("members") {
		status.Members = append(status.Members, Member{
			ID:    member.Uint("id"),
			Addr:  tunnel.Decode(member.Text("addr")),
			Voter: member.Text("role") == "voter",
		})
	}
	return status, nil
}

// RemoveMember removes a node from the cluster for good. The cluster refuses if it would lose its
// quorum.
func (c *Client) RemoveMember(ctx context.Context, id uint64) error {
	request := libdrax.Request{Method: "member_remove", Kind: libdrax.Once, Params: []any{id}}
	_, err := c.call(ctx, request)
	return err
}

// FinishUpgrade raises the cluster version, which a leader of this release also does by itself.
// Releases that lack that version cannot run afterwards.
func (c *Client) FinishUpgrade(ctx context.Context) error {
	_, err := c.call(ctx, libdrax.Request{Method: "upgrade_finish", Kind: libdrax.Once})
	return err
}
