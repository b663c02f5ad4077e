#include <cstdint>
#include <utility>

#include "tests/sim/node.h"

// Simulates a node's io-threads as its replica sees them (docs/internals/decisions/0015-io-threads.md). Each thread
// owns some of the sockets and runs at times that the seed determines. As a result, requests arrive that were read
// before their client was paused, replies count as unsent for a while, and output that a thread has not written is lost
// with the process.

namespace redraft::sim {

void Node::wake_thread(std::uint64_t thread) {
  if (!threads_woken_.insert(thread).second) return;
  schedule_.after(random_.skewed(5, 5'000), [this, thread, life = life_] {
    if (life != life_ || !up()) return;
    threads_woken_.erase(thread);
    if (!paused_) run_thread(thread);
  });
}

void Node::run_thread(std::uint64_t thread) {
  for (auto& [number, connection] : connections_) {
    if (thread_of(connection) != thread) continue;
    if (connection.reading && !connection.closing) connection.mailed += std::exchange(connection.arrived, {});
    connection.written += connection.unwritten.size();
    if (!connection.unwritten.empty()) to_client(connection, std::exchange(connection.unwritten, {}));
  }
  wake();
}

void Node::hear_thread(Connection& connection) {
  replica::Session& session = *connection.session;
  if (connection.written > 0) {
    session.output_at_host -= std::exchange(connection.written, 0);
    to_flush_.push_back(connection.number);
    if (session.held(replica::Hold::kSlowReader) && session.unsent() <= replica::Session::kUnsentMin) {
      replica_->output_taken(session);
    }
  }
  while (!connection.closing && !connection.mailed.empty()) give_input(session, connection.mailed);
}

void Node::write_by_thread(Connection& connection, const std::string& bytes) {
  connection.session->output_at_host += bytes.size();
  connection.unwritten += bytes;
  wake_thread(thread_of(connection));
}

}  // namespace redraft::sim
