#include "server/replica/settings/settings.h"

#include <fmt/core.h>

#include <algorithm>
#include <charconv>

#include "server/commands/glob.h"
#include "server/replica/settings/secrets.h"
#include "server/replica/settings/settings_table.h"

namespace redraft::replica {

namespace {

bool is_loopback(std::string_view address) {
  if (!address.empty() && address.front() == '-') address.remove_prefix(1);
  return address.starts_with("127.") || address == "::1" || address == "localhost";
}

std::vector<std::string> arguments_of(const Directive& directive, std::string_view text) {
  std::vector<std::string> words;
  if (directive.is(Directive::kMultiArgument) && !text.empty()) {
    std::size_t begin = 0;
    while (begin <= text.size()) {
      const std::size_t end = std::min(text.find(' ', begin), text.size());
      words.emplace_back(text.substr(begin, end - begin));
      begin = end + 1;
    }
  } else {
    words.emplace_back(text);
  }
  return words;
}

}  // namespace

Settings::Settings() : texts_(std::make_unique<SettingTexts>()) {
  for (const Directive& directive : all_directives()) texts_->values.emplace_back(directive.text);
}
Settings::~Settings() = default;
Settings::Settings(Settings&&) noexcept = default;
Settings& Settings::operator=(Settings&&) noexcept = default;

void Settings::match(std::string_view pattern, std::map<std::string, std::string>& into,
                     store::Breather* breather) const {
  // A full name shows hidden ones too and comes back as it was written, as in Redis.
  if (pattern.find_first_of("*?[") == std::string_view::npos) {
    const std::string* text = find(pattern);
    if (text != nullptr) into.emplace(pattern, *text);
    return;
  }
  store::Steps steps(breather);
  const auto matches = [&](std::string_view name) { return commands::glob_matches(pattern, name, steps, true); };
  for (const Directive& directive : all_directives()) {
    if (directive.is(Directive::kHidden)) continue;
    const std::string& text = texts_->of(directive);
    if (matches(directive.name)) into.emplace(directive.name, text);
    if (!directive.alias.empty() && matches(directive.alias)) into.emplace(directive.alias, text);
  }
}

const std::string* Settings::find(std::string_view name) const {
  const Directive* directive = find_directive(name);
  return directive == nullptr ? nullptr : &texts_->of(*directive);
}

bool Settings::known(std::string_view name) const {
  return find_directive(name) != nullptr;
}

bool Settings::given(std::string_view name) const {
  const Directive* directive = find_directive(name);
  return directive != nullptr && texts_->given.contains(directive);
}

Status Settings::check(std::string_view name, std::string_view text) const {
  Result<std::string> canonical = canonical_form(name, text);
  if (!canonical) return canonical.error();
  return Done{};
}

Result<std::string> Settings::canonical_form(std::string_view name, std::string_view text) const {
  const Directive* directive = find_directive(name);
  if (directive == nullptr) return Error{ErrorCode::kNotFound, "unknown directive"};
  const std::vector<std::string> words = arguments_of(*directive, text);
  Result<std::string> canonical = canonical_text(*directive, words, texts_->of(*directive));
  if (canonical && directive->is(Directive::kRefused) && *canonical != directive->text) {
    return Error{ErrorCode::kInvalid, std::string(directive->name) + " is not supported by redraft"};
  }
  return canonical;
}

Status Settings::set(std::string_view name, std::string_view text) {
  Result<std::string> canonical = canonical_form(name, text);
  if (!canonical) return canonical.error();
  const Directive& directive = *find_directive(name);
  texts_->of(directive) = *canonical;
  texts_->given.insert(&directive);
  if (directive.take != nullptr) directive.take(values_, *canonical);
  return Done{};
}

Status Settings::change(std::string_view name, std::string_view text) {
  const std::string* const line = configured(name);
  texts_->overridden.try_emplace(find_directive(name), line == nullptr ? std::nullopt : std::optional(*line));
  return set(name, text);
}

void Settings::revert(std::string_view name) {
  const Directive* const directive = find_directive(name);
  const auto line = texts_->overridden.extract(directive);
  if (line.empty()) return;
  texts_->of(*directive) = line.mapped().value_or(std::string(directive->text));
  if (directive->take != nullptr) directive->take(values_, texts_->of(*directive));
  if (line.mapped()) return;
  texts_->given.erase(directive);
  if (directive->name == "snapshot-log-bytes") values_.snapshot_log_bytes_is_set = false;
  if (directive->name == "snapshot-log-entries") values_.snapshot_log_entries_is_set = false;
}

const std::string* Settings::configured(std::string_view name) const {
  const auto line = texts_->overridden.find(find_directive(name));
  if (line == texts_->overridden.end()) return given(name) ? find(name) : nullptr;
  return line->second ? &*line->second : nullptr;
}

std::string_view Settings::configured_or_default(std::string_view name) const {
  const std::string* const line = configured(name);
  return line == nullptr ? find_directive(name)->text : *line;
}

void Settings::note_rewritten(std::string_view name) {
  texts_->overridden.erase(find_directive(name));
}

bool Settings::loopback_only() const {
  return std::ranges::all_of(values_.bind, is_loopback);
}

Status Settings::check_ratios() const {
  const auto refuse = [](std::string message) { return Error{ErrorCode::kInvalid, std::move(message)}; };
  if (values_.election_timeout_ms < 3 * values_.heartbeat_interval_ms) {
    return refuse(
        fmt::format("election-timeout ({} ms) must be at least three times heartbeat-interval ({} ms), or one late "
                    "heartbeat could cause an election",
                    values_.election_timeout_ms, values_.heartbeat_interval_ms));
  }
  // A lease shorter than a heartbeat interval could never be renewed in time (pitfall C5).
  const std::uint64_t drift_ms = values_.election_timeout_ms * 2 * values_.max_clock_drift_ppm / 1000000;
  if (values_.read_mode == ReadMode::kLease &&
      values_.election_timeout_ms < drift_ms + 3 * values_.heartbeat_interval_ms) {
    return refuse(
        fmt::format("read-mode lease needs an election-timeout of at least three times heartbeat-interval plus the "
                    "allowance for max-clock-drift ({} ms)",
                    drift_ms));
  }
  if (!values_.initial_cluster.empty()) {
    const auto self = std::ranges::find(values_.initial_cluster, values_.node_id, &InitialMember::node);
    if (values_.node_id == 0) return refuse("node-id must be given together with initial-cluster");
    if (self == values_.initial_cluster.end()) {
      return refuse(fmt::format("node-id {} is not in initial-cluster", values_.node_id));
    }
    if (values_.announce_port == 0 && self->port != values_.main_port()) {
      return refuse(fmt::format("initial-cluster says port {} for node {}, but port is {}", self->port, values_.node_id,
                                values_.main_port()));
    }
    if (values_.announce_bus_port == 0 && values_.peer_port != 0 && self->peer_port != values_.peer_port) {
      return refuse(fmt::format("initial-cluster says peer port {} for node {}, but peer-port is {}", self->peer_port,
                                values_.node_id, values_.peer_port));
    }
  }
  if (!values_.join.empty()) {
    if (!values_.initial_cluster.empty()) return refuse("join and initial-cluster cannot be used together");
    if (values_.node_id != 0) return refuse("node-id cannot be used with join: the cluster assigns the id");
    if (values_.join != "wait" && !parse_join(values_.join)) {
      return refuse("join must be host:port or host:port@peer-port of a member, or 'wait'");
    }
  }
  if (!values_.meet.empty() && !parse_join(values_.meet)) {
    return refuse("meet must be host:port or host:port@peer-port of a node in the cluster");
  }
  if (!values_.meet.empty() || *find("initial-slots") == "none") {
    if (values_.cluster_enabled == "no")
      return refuse("meet and 'initial-slots none' need cluster-enabled yes or auto");
    if (*find("cluster-follower-slots") == "yes" || !find("replicaof")->empty()) {
      return refuse("meet and 'initial-slots none' cannot be used with cluster-follower-slots or replicaof");
    }
  }
  if (values_.peer_port == 0 && values_.main_port() > 55535 && values_.node_id != 0) {
    return refuse("peer-port must be given, since port + 10000 is above 65535");
  }
  // requirepass alone would protect nothing when anybody could speak to the peer port (redis-semantics, "Access
  // control").
  const bool has_peers =
      values_.initial_cluster.size() > 1 || values_.node_id != 0 || !values_.join.empty() || !values_.meet.empty();
  if (has_peers && values_.cluster_secret.empty() && !loopback_only()) {
    return refuse("cluster-secret must be set on all nodes, since the peer port is not bound to loopback only");
  }
  return check_secrets();
}

Status Settings::check_secrets() const {
  for (const std::string name :
       {"requirepass", "cluster-secret", "cluster-secret-also", "proxy-secret", "proxy-secret-also"}) {
    const std::string_view why = why_not_secret(*find(name));
    if (!why.empty()) return invalid_input(fmt::format("Invalid {}: {}", name, why));
  }
  for (const std::string name : {"cluster-secret", "proxy-secret"}) {
    if (find(name)->empty() && !find(name + "-also")->empty()) return invalid_input(name + "-also needs a " + name);
  }
  if (find("proxy-secret")->empty() || given("nodes")) return Done{};
  for (const std::string name : {"proxy-secret", "proxy-secret-also"}) {
    for (const std::string other : {"cluster-secret", "cluster-secret-also"}) {
      if (!find(name)->empty() && *find(name) == *find(other))
        return invalid_input(name + " must differ from " + other);
    }
  }
  if (!values_.cluster_secret.empty() || loopback_only()) return Done{};
  return invalid_input(
      "proxy-secret needs a cluster-secret, with which the nodes keep proxies from each other's sessions");
}

std::optional<InitialMember> parse_join(std::string_view text) {
  const auto port_of = [](std::string_view digits) -> std::uint16_t {
    std::uint16_t port = 0;
    const auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), port);
    return error == std::errc() && end == digits.data() + digits.size() ? port : std::uint16_t{0};
  };
  const std::size_t at = std::min(text.rfind('@'), text.size());
  const std::size_t colon = text.substr(0, at).rfind(':');
  if (colon == std::string_view::npos || colon == 0) return std::nullopt;
  std::string_view host = text.substr(0, colon);
  if (host.size() > 2 && host.front() == '[' && host.back() == ']') host = host.substr(1, host.size() - 2);
  InitialMember member{0, std::string(host), port_of(text.substr(colon + 1, at - colon - 1)), 0};
  if (at < text.size()) {
    member.peer_port = port_of(text.substr(at + 1));
  } else if (member.port <= 55535) {
    member.peer_port = static_cast<std::uint16_t>(member.port + kPeerPortOffset);
  }
  if (member.port == 0 || member.peer_port == 0) return std::nullopt;
  return member;
}

}  // namespace redraft::replica
