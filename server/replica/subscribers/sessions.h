#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <utility>

#include "server/replica/session.h"

namespace redraft::replica {

// Owns all client sessions of this node, ordered by id. Code that needs a session beyond one event loop iteration must
// keep its id, not a pointer.
class Sessions {
 public:
  Session& open(ClientAddress address);
  // Destroys the session.
  void close(Session& session);

  // Returns the session with this id, or nullptr if its client has disconnected.
  [[nodiscard]] Session* find(SessionId id) {
    const Recent& recent = recent_[id % recent_.size()];
    return recent.id == id ? recent.session : search(id);
  }
  // Finds a session by the id that clients see (Session::client_id).
  [[nodiscard]] Session* find_client(std::uint64_t client_id);
  // Attaches a proxy link to the session and registers the session under the link's client id. The session must not
  // have a link yet, and the client id must not be in use.
  void link(Session& session, const ProxyLink& link);
  // Returns the proxied sessions that have a ProxyLink, by client id.
  [[nodiscard]] const std::map<std::uint64_t, Session*>& linked() const { return linked_; }
  // Finds a session by the low 32 bits of its id, which identify it in the log (connection_id.h) and are unique among
  // open sessions.
  [[nodiscard]] Session* find_numbered(std::uint32_t number);
  // Sets the next id, as if that many clients had connected before.
  void skip_to(SessionId id) { next_id_ = id; }
  [[nodiscard]] std::size_t count() const { return by_id_.size(); }
  [[nodiscard]] std::size_t of_own_process() const { return of_own_process_; }
  [[nodiscard]] std::size_t on_links() const { return on_links_; }
  template <class Visit>
  void for_each(Visit visit) {
    for (auto& [id, session] : by_id_) visit(*session);
  }
  template <class Visit>
  void for_each(Visit visit) const {
    for (const auto& [id, session] : by_id_) visit(std::as_const(*session));
  }

 private:
  struct Recent {
    SessionId id = kNoSession;
    Session* session = nullptr;
  };

  [[nodiscard]] SessionId take_id();
  [[nodiscard]] Session* search(SessionId id);

  std::map<SessionId, std::unique_ptr<Session>> by_id_;
  std::map<std::uint64_t, Session*> linked_;
  std::array<Recent, 1024> recent_;  // caches lookups in `by_id_`, because every reply looks up its session
  SessionId next_id_ = 1;
  std::size_t of_own_process_ = 0;
  std::size_t on_links_ = 0;
};

}  // namespace redraft::replica
