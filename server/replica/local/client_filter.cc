#include "server/replica/local/client_filter.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <set>
#include <utility>

#include "resp/number.h"
#include "server/proxy_protocol/ids.h"
#include "server/replica/local/handlers.h"

namespace redraft::replica::local {

namespace {

using ClientCondition = ClientFilter::Condition;

constexpr std::string_view kNegationPrefix = "not-";
constexpr auto kNegatableClientOptions = std::to_array<std::string_view>(
    {"id", "type", "user", "addr", "laddr", "flags", "name", "lib-name", "lib-ver", "db", "capa", "ip"});
// All flags of Redis and Valkey, including those that no connection has here.
constexpr std::string_view kKnownClientFlags = "AbBcdeEiIMNOPrRStTuUx";

// No connection is a master: neither Raft nor REPLICAOF uses a client connection.
enum class ClientType : std::uint8_t { kNormal, kMaster, kReplica, kPubsub };

std::optional<ClientType> client_type_named(std::string_view name) {
  if (equals_ignoring_case(name, "normal")) return ClientType::kNormal;
  if (equals_ignoring_case(name, "master") || equals_ignoring_case(name, "primary")) return ClientType::kMaster;
  if (equals_ignoring_case(name, "replica") || equals_ignoring_case(name, "slave")) return ClientType::kReplica;
  if (equals_ignoring_case(name, "pubsub")) return ClientType::kPubsub;
  return std::nullopt;
}

ClientType client_type_of(const Session& session) {
  if (session.redis_replica) return ClientType::kReplica;
  return session.subscribed() ? ClientType::kPubsub : ClientType::kNormal;
}

// Returns the IP address of a client without brackets, or nullopt for a Unix socket.
std::optional<std::string_view> client_ip_of(const Session& session) {
  std::string_view address = session.address().peer;
  if (address.ends_with(":0")) return std::nullopt;
  address = address.substr(0, address.rfind(':'));
  if (address.starts_with('[') && address.ends_with(']')) address = address.substr(1, address.size() - 2);
  return address;
}

// Returns each letter once, which bounds the work per connection.
std::string distinct_letters(std::string_view letters) {
  std::string distinct;
  for (const char letter : letters) {
    if (!distinct.contains(letter)) distinct += letter;
  }
  return distinct;
}

// Turns the value of one option into a condition. Each method replies with its own error and then returns an empty
// function.
class ClientConditionReader {
 public:
  explicit ClientConditionReader(LocalContext& context) : context_(context) {}

  // `name` is a valid option other than ID, in lower case and without NOT-.
  ClientCondition read(std::string_view name, bool negated, std::string_view value) {
    if (name == "type") return type(value);
    if (name == "user") return user(value);
    if (name == "skipme") return skip_me(value);
    if (name == "maxage") return older(name, value, &Session::connected_ms);
    if (name == "idle") return older(name, value, &Session::active_ms);
    if (name == "db") return database(negated ? "NOT-DB" : "DB", value);
    if (name == "flags") return flags(negated ? "NOT-FLAGS" : "provided", value);
    if (name == "capa") return capabilities(negated ? "NOT-CAPA" : "provided", value);
    return text(name, value);
  }

 private:
  ClientCondition fail(std::string_view error) {
    context_.reply.error(error);
    return {};
  }

  static ClientCondition text(std::string_view name, std::string_view value) {
    if (name == "addr") return [value](const Session& one) { return one.address().peer == value; };
    if (name == "laddr") return [value](const Session& one) { return one.address().local == value; };
    if (name == "ip") return [value](const Session& one) { return client_ip_of(one) == value; };
    // An empty value does not match the connections that have set none.
    if (value.empty()) return [](const Session&) { return false; };
    if (name == "name") return [value](const Session& one) { return one.name == value; };
    if (name == "lib-name") return [value](const Session& one) { return one.options.library_name == value; };
    return [value](const Session& one) { return one.options.library_version == value; };
  }

  ClientCondition type(std::string_view value) {
    const std::optional<ClientType> wanted = client_type_named(value);
    if (!wanted) return fail("ERR Unknown client type '" + std::string(value) + "'");
    return [wanted](const Session& one) { return client_type_of(one) == wanted; };
  }

  ClientCondition user(std::string_view name) {
    if (context_.actions.users().find(name) == nullptr) return fail("ERR No such user '" + std::string(name) + "'");
    return [name](const Session& one) { return one.authenticated && one.user == name; };
  }

  ClientCondition skip_me(std::string_view value) {
    const bool skip = equals_ignoring_case(value, "yes");
    if (!skip && !equals_ignoring_case(value, "no")) return fail(kSyntaxError);
    return [skip, caller = &context_.session](const Session& one) { return !skip || &one != caller; };
  }

  ClientCondition older(std::string_view name, std::string_view value, std::uint64_t Session::* since_ms) {
    const std::optional<std::int64_t> seconds = resp::parse_int64(value);
    if (!seconds) return fail("ERR " + std::string(name) + " is not an integer or out of range");
    if (*seconds < 1) return fail("ERR " + std::string(name) + " should be greater than 0");
    if (!now_ms_) now_ms_ = context_.actions.view().monotonic_ms;
    return [now_ms = *now_ms_, least = static_cast<std::uint64_t>(*seconds), since_ms](const Session& one) {
      return (now_ms - std::min(now_ms, one.*since_ms)) / 1000 >= least;
    };
  }

  ClientCondition database(const std::string& option, std::string_view value) {
    const std::optional<std::int64_t> db = resp::parse_int64(value);
    if (!db || *db < INT32_MIN || *db > INT32_MAX) return fail("ERR " + option + " is not an integer or out of range");
    const std::int64_t count = resp::parse_int64(setting_text(context_, "databases")).value_or(16);
    if (*db < 0 || *db >= count) {
      return fail("ERR " + option + " number should be between 0 and " + std::to_string(count - 1));
    }
    return [wanted = static_cast<std::uint32_t>(*db)](const Session& one) { return one.db == wanted; };
  }

  ClientCondition flags(const std::string& filter, std::string_view value) {
    if (value.find_first_not_of(kKnownClientFlags) != std::string_view::npos) {
      return fail("ERR Unknown flags found in the " + filter + " filter: " + std::string(value));
    }
    return [wanted = distinct_letters(value)](const Session& one) {
      return wanted.find_first_not_of(client_flags(one)) == std::string::npos;
    };
  }

  ClientCondition capabilities(const std::string& filter, std::string_view value) {
    if (value.find_first_not_of('r') != std::string_view::npos) {
      return fail("ERR Unknown capa found in the " + filter + " filter: " + std::string(value));
    }
    return [value](const Session& one) { return value.empty() || one.options.follows_redirects; };
  }

  LocalContext& context_;
  std::optional<std::uint64_t> now_ms_;
};

// Adds the ids from argument `at` on to `ids`, and moves `at` past them. On an error, replies and returns false.
bool read_client_ids(LocalContext& context, std::size_t& at, bool negated, std::set<std::uint64_t>& ids) {
  store::Steps steps(context.actions.breather());
  for (const std::size_t first = at; at < context.arguments.size(); ++at) {
    steps.step();
    const std::optional<std::int64_t> id = resp::parse_int64(context.arguments[at]);
    if (!id && at != first) break;
    if (!id || *id < 1) {
      // Redis and Valkey differ on a word that is no number, and only Valkey has NOT-ID.
      context.reply.error(!id && negated ? kSyntaxError : "ERR client-id should be greater than 0");
      return false;
    }
    ids.insert(static_cast<std::uint64_t>(*id));
  }
  return true;
}

// Adds an option other than ID to the scope.
void narrow_scope(KillScope& scope, std::string_view option, std::string_view value) {
  std::string* const field = option == "user" ? &scope.user : option == "addr" ? &scope.address : nullptr;
  const bool fits = field != nullptr && !value.empty() && value.size() <= KillScope::kTextMax;
  if (field != nullptr) *field = fits ? value : "";
  if (!fits && option != "skipme") scope.is_exact = false;
}

}  // namespace

std::string client_flags(const Session& session) {
  std::string flags;
  if (session.monitor) flags += 'O';
  if (session.redis_replica) flags += 'S';
  if (session.subscribed()) flags += 'P';
  if (session.transaction.open) flags += 'x';
  if (session.held(Hold::kBlocked)) flags += 'b';
  if (session.tracking != nullptr) {
    flags += 't';
    if (session.tracking->broken_redirect) flags += 'R';
    if (session.tracking->broadcast) flags += 'B';
  }
  if (session.closing) flags += 'c';
  if (session.address().unix_socket) flags += 'U';
  if (session.options.readonly && !session.redis_replica) flags += 'r';
  if (session.no_evict) flags += 'e';
  if (session.options.no_touch) flags += 'T';
  if (session.options.import_source) flags += 'I';
  return flags.empty() ? "N" : flags;
}

std::string_view client_capabilities(const Session& session) {
  return session.options.follows_redirects ? "r" : "";
}

bool ClientFilter::is_option(std::string_view word) {
  const auto is_word = [&word](std::string_view option) { return equals_ignoring_case(word, option); };
  if (is_word("skipme") || is_word("maxage") || is_word("idle")) return true;
  if (equals_ignoring_case(word.substr(0, kNegationPrefix.size()), kNegationPrefix)) {
    word.remove_prefix(kNegationPrefix.size());
  }
  return std::ranges::any_of(kNegatableClientOptions, is_word);
}

std::optional<ClientFilter> ClientFilter::parse(LocalContext& context, bool skip_caller) {
  ClientFilter filter;
  ClientConditionReader reader(context);
  filter.conditions_["skipme"] = reader.read("skipme", false, skip_caller ? "yes" : "no");
  KillScope scope;
  std::set<std::uint64_t> ids;
  std::set<std::uint64_t> excluded_ids;
  store::Steps steps(context.actions.breather());
  for (std::size_t at = 2; at < context.arguments.size();) {
    steps.step();
    if (at + 1 == context.arguments.size() || !is_option(context.arguments[at])) {
      context.reply.error(kSyntaxError);
      return std::nullopt;
    }
    const std::string option = commands::lowercase(context.arguments[at++]);
    const bool negated = option.starts_with(kNegationPrefix);
    const std::string_view name = std::string_view(option).substr(negated ? kNegationPrefix.size() : 0);
    if (name == "id") {
      if (!read_client_ids(context, at, negated, negated ? excluded_ids : ids)) return std::nullopt;
      continue;
    }
    const std::string_view value = context.arguments[at++];
    Condition condition = reader.read(name, negated, value);
    if (!condition) return std::nullopt;
    narrow_scope(scope, option, value);
    filter.conditions_[option] = [negated, holds = std::move(condition)](const Session& one) {
      return holds(one) != negated;
    };
  }
  if (ids.size() == 1) scope.client_id = *ids.begin();
  if (ids.size() > 1 || !excluded_ids.empty()) scope.is_exact = false;
  if (ids.empty() || std::ranges::any_of(ids, protocol::is_proxied_id)) filter.scope_ = std::move(scope);
  filter.conditions_["id"] = [wanted = std::move(ids), unwanted = std::move(excluded_ids)](const Session& one) {
    return (wanted.empty() || wanted.contains(one.client_id())) && !unwanted.contains(one.client_id());
  };
  return filter;
}

bool ClientFilter::matches(const Session& session) const {
  return std::ranges::all_of(conditions_, [&session](const auto& option) { return option.second(session); });
}

}  // namespace redraft::replica::local
