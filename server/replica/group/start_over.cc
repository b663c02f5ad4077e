#include <memory>
#include <utility>

#include "server/replica/group/group.h"

namespace redraft::replica {
namespace {

// Replaces a member with a new object at the same address, so that references to it stay valid.
template <class Part, class... Arguments>
void construct_again(Part& part, Arguments&&... arguments) {
  std::destroy_at(&part);
  std::construct_at(&part, std::forward<Arguments>(arguments)...);
}

}  // namespace

// The numbers of batches and ReadIndex rounds continue, because sessions refer to them.
void Group::start_over(const wal::Identity& identity) {
  ensure(removed_ && settled() && !snapshots_.busy() && !applying_ && !feeding_,
         "a node leaves its group only when no work for that group is left");
  construct_again(log_, host_, settings_, timings_, [this](const raft::Envelope& envelope) { send(envelope); });
  construct_again(clock_, settings_.values().max_clock_drift_ppm);
  construct_again(snapshots_, host_, settings_, peers_, *this);
  construct_again(check_, host_, settings_, peers_, state_, log_);
  construct_again(poison_, host_, peers_, state_, log_);
  logged_clock_ = {};
  level_ = {};
  pipeline_.forget_commit_index();
  later_.clear();
  raft_changes_ = {};
  serving_leader_ = bootstrapping_ = seeding_ = removed_ = installing_ = false;
  state_.record().begin_process(identity.incarnation, identity.boot);
  Recovered empty;
  empty.store = std::make_unique<store::Store>(store::Options{.databases = state_.store()->database_count()});
  restore(empty);
  adopt_settings();
  clients_.state_replaced();
}

}  // namespace redraft::replica
