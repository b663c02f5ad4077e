#include "server/replica/clients/client_input.h"

#include <fmt/core.h>

#include <algorithm>
#include <exception>

#include "server/replica/slice.h"

namespace redraft::replica {
namespace {

constexpr std::size_t kInputSpaceMin = std::size_t{8} << 10;
constexpr std::size_t kInputKept = std::size_t{64} << 10;
constexpr std::size_t kLargeInput = std::size_t{16} << 20;
// At most this many bytes of one connection's requests are dispatched in one event loop iteration.
constexpr std::size_t kDispatchedPerTurn = std::size_t{256} << 10;

}  // namespace

ClientInput::ClientInput(const ClientServices& services, Closer& closer, ReadyQueue& ready, LeaderWait& leader_wait,
                         Backpressure& backpressure, MemoryAdmission& memory, Scripts& scripts, Dispatcher& dispatcher,
                         ClientBudget& budget)
    : ClientComponent(services),
      closer_(closer),
      ready_(ready),
      leader_wait_(leader_wait),
      backpressure_(backpressure),
      memory_(memory),
      scripts_(scripts),
      dispatcher_(dispatcher),
      budget_(budget) {}

std::span<char> ClientInput::space(Session& session, std::size_t suggested) {
  const std::size_t missing = session.parser.needed();
  const std::size_t wanted = std::min(std::max(missing, kInputSpaceMin), suggested);
  if (session.input.space().size() < wanted) {
    // Grow the input buffer in proportion to the bytes received so far, up to what the parser still needs plus space
    // for later arguments. This way a client that announces 512 MiB and sends nothing costs no memory, and only the
    // first megabytes of a large value are ever copied.
    const std::size_t used = session.input.size();
    const std::size_t step = used < kLargeInput ? std::min(missing, used * 3) : missing;
    session.input.reserve(std::max(wanted, missing > suggested ? step + kInputKept : used));
  }
  return session.input.space().first(wanted);
}

void ClientInput::received(Session& session, std::size_t size) {
  if (!session.input.received(size)) {
    return close_on_error(session, "internal error: the bytes read exceed the input buffer");
  }
  if (session.held(Hold::kLeaving)) return session.input.consume(size);
  leader_wait_.input_arrived(session, size);
  session.traffic.received(size);
  statistics_.bytes_in.total += size;
  if (size > kInputSpaceMin / 8) budget_.received(session, size);
  session.active_ms = now_.monotonic_us / 1000;
  // Hundreds of megabytes may arrive in one event loop iteration, so yield to Raft as other long work does.
  if (session.input.size() > kInputKept) host_.pump();
  if (group_.applying() && !scripts_.busy()) return;
  process(session);
}

// An exception while handling one client's requests, such as a length that cannot be allocated or a parser in a bad
// state, closes that client and does not end the process. An exception inside Raft or apply is fatal, because a
// half-finished step would leave the log or the data inconsistent.
void ClientInput::process(Session& session) {
  try {
    parse_requests(session);
  } catch (const std::exception& error) {
    ensure(!group_.feeding() && (!group_.applying() || scripts_.busy()), error.what());
    close_on_error(session, error.what());
  }
}

void ClientInput::parse_requests(Session& session) {
  if (session.budget.skipped && !skip_request(session)) return;
  session.input_drained = false;
  const Slice slice(host_);
  std::size_t dispatched = 0;
  Dispatcher::Run run;
  while (!session.held() && !session.closing) {
    if (backpressure_.hold_slow_reader(session)) break;
    const auto outcome = session.parser.parse(session.input.unparsed());
    const std::size_t consumed = session.parser.consumed();
    if (consumed > session.input.size()) {
      return close_on_error(session, "internal error: the parser has passed the end of the input");
    }
    if (outcome == resp::RequestParser::Outcome::kError) {
      output_.answer(session, [&](resp::Writer& reply) { reply.error(session.parser.error()); });
      closer_.close_after_replies(session);
      break;
    }
    if (outcome == resp::RequestParser::Outcome::kRequest &&
        !dispatcher_.dispatch(session, session.parser.arguments(), run)) {
      break;
    }
    session.input.consume(consumed);
    session.input_drained = outcome == resp::RequestParser::Outcome::kIncomplete;
    if (session.input_drained) break;
    dispatched += consumed;
    // Requests that were answered immediately ran inside this loop and may have taken long, so check the time slice.
    // Skip the check while a script is busy, because the event loop does not advance until the script ends.
    const auto has_spent_its_slice = [&] { return session.pending.empty() && !scripts_.busy() && slice.over(); };
    if (!session.input.empty() && (dispatched >= kDispatchedPerTurn || has_spent_its_slice())) {
      ready_.push(session);
      break;
    }
  }
  if (session.input.size() + session.transaction.commands.size() > ClientBudget::kSmallBytes) admit_more_input(session);
  if (session.notify_host_after_input) host_.output_ready(session);
  if (session.input.empty() && session.input.capacity() > kInputKept) {
    session.input.reset();
    if (session.parser.memory() > kInputKept) session.parser.reset();
  }
}

// Applies the clients' budget to an incomplete request and to an open transaction.
void ClientInput::admit_more_input(Session& session) {
  if (!session.input_drained || session.held() || session.closing || !group_.machine_memory().known()) return;
  const std::size_t held = session.input.size() + session.parser.memory() + session.transaction.commands.size();
  if (budget_.admit_input(session, held, session.parser.needed()) != Group::Admission::kRefuse) return;
  // A short request may be EXEC, which must end its transaction. MemoryAdmission refuses the other commands.
  if (session.input.size() + session.parser.needed() < ClientBudget::kSmallBytes || session.input.unparsed()[0] != '*')
    return;
  session.parser.reset();
  session.budget.skipped.emplace();
  if (skip_request(session)) ready_.push(session);
}

// Discards a request that is too large to be buffered. Returns true once it has ended, and has got an error.
bool ClientInput::skip_request(Session& session) {
  session.input.consume(session.budget.skipped->scan(session.input.unparsed()));
  if (session.input.empty() && session.input.capacity() > kInputKept) session.input.reset();
  if (!session.budget.skipped->ended()) return false;
  session.budget.skipped.reset();
  dispatcher_.refuse_unparsed(session, ClientBudget::kRequestError);
  return true;
}

void ClientInput::close_on_error(Session& session, std::string_view why) {
  host_.log(LogLevel::kWarning,
            fmt::format("Closing client id={} addr={}: {}", session.id(), session.address().peer, why));
  closer_.close_after_replies(session);
}

void ClientInput::process_resumed() {
  const auto process_one = [this](Session& session) { process(session); };
  memory_.release(process_one);
  backpressure_.release(process_one);
  ready_.run(process_one);
}

}  // namespace redraft::replica
