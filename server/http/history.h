#pragma once

#include <chrono>
#include <deque>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "server/http/info.h"
#include "server/http/reply.h"

namespace redraft::http {

// What `History::add` wants to know.
[[nodiscard]] std::vector<Words> status_questions();

// What the node has said in the last minutes.
class History {
 public:
  using Clock = std::chrono::steady_clock;
  // Between two times that are kStep apart, over all nodes.
  struct Point {
    double commands_per_s = 0;
    double commit_s = 0;  // mean time of a write from proposal to commit; 0: there was none
  };
  static constexpr std::size_t kPoints = 150;
  static constexpr std::chrono::seconds kStep{2};

  // Replies to `status_questions`; none: the node did not answer. More often than once in a step they are news, but no
  // further point.
  void add(std::vector<Reply> replies, Clock::time_point now);
  // Records the result of a readiness read; an empty string is a success.
  void add_read(std::string error) { read_error_ = std::move(error); }

  // The result of the last readiness read; none before the first.
  [[nodiscard]] const std::optional<std::string>& read_error() const { return read_error_; }
  [[nodiscard]] const Info& info() const { return info_; }  // the newest; empty before the first
  [[nodiscard]] bool knows_leader() const { return info_.number("raft_leader_id") != 0; }
  // Why the node refuses to say more: it loads its data, or a script runs. Empty: it does not.
  [[nodiscard]] const std::string& refusal() const { return refusal_; }
  [[nodiscard]] const redisReply* slow_log() const { return slow_log_.get(); }
  [[nodiscard]] const std::deque<Point>& points() const { return points_; }
  // Since the node said anything.
  [[nodiscard]] std::chrono::milliseconds silence(Clock::time_point now) const;
  // What was committed some seconds ago: a node that has not applied that is behind.
  [[nodiscard]] double settled_index() const { return committed_.empty() ? 0 : committed_.front(); }
  // Mean time that this node's disk took for a sync since the point before; 0: there was none.
  [[nodiscard]] double sync_s() const { return sync_s_; }

 private:
  void add_point();

  Info info_;
  Info counted_;  // as of the newest point
  std::string refusal_;
  std::optional<std::string> read_error_;
  Reply slow_log_;
  std::deque<Point> points_;
  std::deque<double> committed_;
  double sync_s_ = 0;
  Clock::time_point next_point_;
  Clock::time_point heard_ = Clock::now();
};

}  // namespace redraft::http
