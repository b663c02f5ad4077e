#pragma once

// Frames between nodes, as bytes: their kinds; numbers are little-endian.
#include <cstddef>
#include <cstdint>
#include <string_view>

namespace redraft::replica {

inline constexpr std::size_t kNonceSize = 16;

// The first byte of every frame; never renumbered.
enum FrameKind : char {
  kHelloControl = 1,  // Handshake with a nonce
  kHelloBulk = 2,
  kProof = 3,    // Handshake with the proof of the cluster secret
  kCluster = 4,  // to a member without cluster: the id of the one that it belongs to
  kMessage = 5,  // u32 length of the header, raft::encode's header, payloads
  kBulk = 6,     // snapshots (snapshots_transfer.cc)
  kStatus = 7,
  kTransfer = 8,         // hand leadership to this node
  kForward = 9,          // propose this command
  kRelay = 10,           // published messages (relay.h), on the bulk lane
  kRefusal = 11,         // u8 Refusal, then a sentence; the link is closed behind it
  kJoin = 12,            // make the sender a member; who it is, the handshake says
  kJoinAnswer = 13,      // u8 JoinAnswer::Kind, u64 node, 20 bytes of the cluster's id, text
  kInvite = 14,          // to a node that waits for it: u16 length, the host it was dialled at, the sender's address
  kChange = 15,          // change the members: u64 request, u8 kind, u8 force, u64 nodes
  kChangeAnswer = 16,    // refused: u64 request, text
  kAuditReport = 17,     // u64 index of the audit entry, the digest
  kAddress = 18,         // where the sender reaches another member: u64 node, u16 peer port, host
  kHaltReport = 20,      // group/poison/halt_report.h
  kPoisonReads = 24,     // group/poison/poison_reads.cc
  kIdentityReport = 25,  // shards/map/identity_check.cc
  kDrain = 30,           // CLUSTER DRAIN for the receiver: u8 drained
  kProbe = 31,           // peers/path_monitor.cc, on the bulk lane
  kRenewedProof = 32,    // the sender's proof under its present secrets, on any link; from feature level 7
  // The following frames are sent only on links between shards. Only kRenewedProof is sent there too.
  kShardMessage = 21,    // a whole message (shards/link/shard_envelope.h)
  kShardPiece = 22,      // a part of a message
  kShardLastPiece = 23,  // the part that completes it
};

// The values of Handshake::group other than 0.
inline constexpr std::uint64_t kShardLinkPurpose = 1;  // the link is one between shards
inline constexpr std::uint64_t kMeetPurpose = 2;       // it becomes one if the peer belongs to another group
inline constexpr std::uint64_t kServingLeader = 3;     // within a group, with the proof: the sender serves as leader

// The reason for refusing a node of another group that runs a release below the floor of feature levels.
inline constexpr std::string_view kOtherGroupTooOld = "belongs to another cluster, and its release is too old";

}  // namespace redraft::replica
