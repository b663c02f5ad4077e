#include "server/replica/clients/waiting_clients.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <deque>
#include <iterator>
#include <random>
#include <vector>

#include "tests/replica/lone_host.h"

namespace redraft::replica {
namespace {

// One resource's queue, beside a list of the ids that it must have.
struct ModelledQueue {
  ClientWait wait;
  WaitingClients<> queue;
  std::deque<SessionId> model = {};

  void add(Session& session, QueueEnd at) {
    queue.add(session, at);
    if (wait.hold != Hold::kNone && std::ranges::contains(model, session.id())) return;
    model.insert(at == QueueEnd::kFront ? model.begin() : model.end(), session.id());
  }
};

TEST(WaitingClients, HoldAndPauseAClientUntilItsLastWaitHasEnded) {
  LoneHost host(Settings(), LoneHost::Start::kLater);
  for (std::uint64_t seed = 1; seed <= 50; ++seed) {
    SCOPED_TRACE(seed);
    std::mt19937_64 random(seed);
    host.paused.clear();
    Sessions sessions;
    std::vector<Session*> open(4);
    for (Session*& session : open) session = &sessions.open({});
    std::deque<ModelledQueue> queues;
    for (const ClientWait& wait : client_waits::kAll) queues.push_back({wait, {host, sessions, wait}});

    for (int step = 0; step < 300; ++step) {
      ModelledQueue& chosen = queues[random() % queues.size()];
      Session*& client = open[random() % open.size()];
      if (const std::uint64_t action = random() % 20; action == 0) {
        sessions.close(*client);
        client = &sessions.open({});
      } else if (action < 9) {
        chosen.add(*client, action < 3 ? QueueEnd::kFront : QueueEnd::kBack);
      } else if (!chosen.model.empty()) {
        const auto index = static_cast<std::ptrdiff_t>(random() % chosen.model.size());
        const auto expected = std::next(chosen.model.begin(), index);
        ASSERT_EQ(chosen.queue.end_wait(std::next(chosen.queue.begin(), index)), sessions.find(*expected));
        chosen.model.erase(expected);
      }
      ASSERT_TRUE(std::ranges::equal(chosen.queue, chosen.model, {}, &WaitingClients<>::Waiter::session));

      for (const Session* session : open) {
        bool must_be_paused = false;
        bool may_be_paused = false;
        for (const ModelledQueue& one : queues) {
          if (!std::ranges::contains(one.model, session->id())) {
            ASSERT_FALSE(session->held(one.wait.hold));
            continue;
          }
          ASSERT_EQ(session->held(one.wait.hold), one.wait.hold != Hold::kNone);
          may_be_paused = may_be_paused || one.wait.pauses_reading;
          must_be_paused = must_be_paused || (one.wait.pauses_reading && one.wait.hold != Hold::kNone);
        }
        ASSERT_TRUE(host.paused.contains(session->id()) ? may_be_paused : !must_be_paused);
      }
    }
  }
}

}  // namespace
}  // namespace redraft::replica
