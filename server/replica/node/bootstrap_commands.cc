#include "server/replica/node/bootstrap_commands.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "base/crc32c.h"
#include "base/plain_text.h"
#include "resp/number.h"
#include "server/commands/letter_case.h"
#include "server/replica/node/node.h"

namespace redraft::replica {
namespace {

constexpr std::size_t kRestorePieceMax = std::size_t{1} << 20;
constexpr std::size_t kRestoreRecordMax = 2000;

bool is_restore_record(std::string_view text) {
  const auto is_printable = [](char c) { return c >= ' ' && c <= '~'; };
  return !text.empty() && text.size() <= kRestoreRecordMax && std::ranges::all_of(text, is_printable);
}

}  // namespace

void BootstrapCommands::run(Session& session, std::span<const std::string_view> arguments) {
  const auto is = [&](std::string_view word) {
    return arguments.size() == 1 && commands::equals_ignoring_case(arguments[0], word);
  };
  resp::Writer& reply = session.writer();
  if (is("status")) return reply.verbatim("txt", status());
  if (is("found") || is("join")) return take_role(is("found"), reply);
  Result<Step> step = is("empty") ? Step{} : is("finish") ? Step{.kind = Step::Kind::kFinish} : parse_step(arguments);
  if (!step) return reply.error(step.error().message);
  const Step::Kind kind = step->kind;
  const bool continues = kind == Step::Kind::kWrite || kind == Step::Kind::kVerify;
  // A transfer outlasts a restart of another member. INSTALL checks the members again.
  const bool may_run = kind == Step::Kind::kFinish || (continues && node_.peers().bootstrap().waits());
  if (const std::string why = may_run && !member_.is_held() ? "" : obstacle(); !why.empty()) {
    return reply.error("ERR This node cannot bootstrap a cluster: " + why);
  }
  if (is("empty")) {
    member_.bootstrap_now(node_.now());
    return reply.ok();
  }
  if (continues && session.id() != sender_) return reply.error("ERR The newest transfer is not of this connection");
  if (kind == Step::Kind::kBegin) {
    sender_ = session.id();
    node_.host().log(LogLevel::kNotice,
                     fmt::format("Receiving {} bytes of restored data from {}", step->number, session.address().peer));
  }
  if (kind == Step::Kind::kInstall) member_.hold(true);
  session.hold(Hold::kBlocked);
  submit(session.id(), std::move(*step));
}

void BootstrapCommands::take_role(bool is_founder, resp::Writer& reply) {
  const bool is_joining = node_.self().node == 0;
  const bool waits =
      is_joining ? !is_founder || *node_.settings().find("bootstrap") == "no" : node_.peers().bootstrap().waits();
  if (node_.phase() != Phase::kServing || member_.is_held() || node_.cluster() != ClusterId{} || !waits) {
    return reply.error("ERR This node has a cluster, is starting or stopping, or was not started with 'bootstrap no'");
  }
  if (is_founder) {
    member_.wait_as_founder();
  } else {
    member_.wait_for_invitation();
    submit(kNoSession, {});  // an earlier restore may have chosen this node as its founder
  }
  reply.ok();
}

Result<BootstrapCommands::Step> BootstrapCommands::parse_step(std::span<const std::string_view> arguments) const {
  const auto is = [&](std::string_view word, std::size_t count) {
    return arguments.size() == count && commands::equals_ignoring_case(arguments[0], word);
  };
  if (is("begin", 2)) {
    if (const auto bytes = resp::parse_uint64(arguments[1])) return Step{Step::Kind::kBegin, *bytes};
  } else if (is("write", 5) && arguments[4].size() <= kRestorePieceMax) {
    if (resp::parse_uint64(arguments[3]) != crc32c(arguments[4])) {
      return Error{ErrorCode::kCorrupt, "ERR The piece does not match its checksum"};
    }
    if (const auto offset = resp::parse_uint64(arguments[2])) {
      return Step{Step::Kind::kWrite, *offset, std::string(arguments[1]), std::string(arguments[4])};
    }
  } else if ((is("verify", 2) || is("install", 2)) && is_restore_record(arguments[1])) {
    return Step{
        is("verify", 2) ? Step::Kind::kVerify : Step::Kind::kInstall, node_.self().node, {}, std::string(arguments[1])};
  }
  return Error{ErrorCode::kInvalid, "ERR syntax error"};
}

void BootstrapCommands::submit(SessionId session, Step step) {
  BulkRequest request{.kind = BulkRequest::Kind::kIncoming, .node = session};
  request.index = static_cast<std::uint64_t>(step.kind);
  request.incoming = std::move(step);
  node_.host().submit(std::move(request));
}

void BootstrapCommands::step_done(const BulkDone& done) {
  const std::string error = done.error ? plain_text(done.error->message) : "";
  if (done.error) node_.host().log(LogLevel::kWarning, "A step of a restore has failed: " + error);
  node_.clients().answer_later(done.node,
                               [&](resp::Writer& reply) { done.error ? reply.error("ERR " + error) : reply.ok(); });
  if (static_cast<Step::Kind>(done.index) != Step::Kind::kInstall) return;
  if (done.error && done.error->code == ErrorCode::kInvalid) return member_.hold(false);
  node_.host().log(LogLevel::kNotice, "Restarting to load the restored data");
  node_.terminate(kRebuildStatus);
}

void BootstrapCommands::cluster_formed() {
  if (*node_.settings().find("bootstrap") == "no") submit(kNoSession, {});
}

// Returns why this node may not bootstrap a cluster now, or an empty string.
std::string BootstrapCommands::obstacle() const {
  if (node_.phase() != Phase::kServing || member_.is_held()) return "it is starting or stopping";
  if (node_.cluster() != ClusterId{}) return "it is a member of a cluster";
  if (node_.self().node == 0) return "it is joining a cluster";
  if (!node_.peers().bootstrap().waits()) return "it was not started with 'bootstrap no'";
  return node_.peers().bootstrap().obstacle();
}

// Returns lines in the form of INFO.
std::string BootstrapCommands::status() const {
  const Values& values = node_.settings().values();
  std::string text;
  const auto add = [&text](std::string_view name, std::string_view value) {
    text += fmt::format("{}:{}\r\n", name, plain_text(value));
  };
  add("state", node_.phase() != Phase::kServing || member_.is_held() ? "restarting"
               : node_.cluster() != ClusterId{}                      ? "member"
               : node_.self().node == 0                              ? "joining"
               : node_.peers().bootstrap().waits()                   ? "waiting"
                                                                     : "bootstrapping");
  add("obstacle", obstacle());
  add("node_id", std::to_string(member_.founder_id()));
  add("peer_with_cluster", node_.peers().bootstrap().peer_with_cluster());
  add("free_bytes", std::to_string(node_.host().process().disk_free_bytes));
  add("address", to_text(node_.peers().own_address()));
  std::string users = values.require_pass.empty() ? "" : "default";
  for (const std::string& line : values.users) users += ' ' + line.substr(0, line.find(' '));
  add("configured_users", users);
  for (const InitialMember& member : values.initial_cluster) {
    add(fmt::format("member{}", member.node), to_text(MemberAddress{member.host, member.port, member.peer_port}));
  }
  for (const auto& [name, file] : {std::pair("verified", IncomingDirectory::kVerifiedRecord),
                                   std::pair("installed", IncomingDirectory::kInstalledRecord),
                                   std::pair("finished", IncomingDirectory::kFinishedRecord)}) {
    if (const auto record = node_.host().read_config_file(values.dir + file)) add(name, *record);
  }
  return text;
}

}  // namespace redraft::replica
