#include "server/proxy/shared_reads.h"

#include <utility>

#include "base/check.h"
#include "base/little_endian.h"
#include "resp/request.h"
#include "server/proxy/node_protocol.h"

namespace redraft::proxy {

SharedReads::SharedReads(const ProxiedConnection& first, std::optional<LinkProof> proof)
    : logins_pending_(first.login_step().replies),
      proof_(std::move(proof)),
      local_(first.handshake().local()),
      to_leader_(first.login_step().request) {
  if (!proof_) return;
  login_ = to_leader_.substr(first.handshake().basic_request().size());
  to_leader_ = LinkProof::challenge_request(local_);
}

void SharedReads::add(ProxiedConnection& proxied, std::function<void()> done) {
  ensure(has_room(), "a shared connection takes reads only after its login has succeeded");
  new_reads_.reserve(new_reads_.size() + proxied.to_leader().size());
  new_readers_.reserve(new_readers_.size() + ProxiedConnection::kSharedReadsMax * sizeof(std::uint64_t));
  Batch& batch = batches_.emplace_back(Batch{&proxied, 0, std::move(done)});
  // Nothing can throw from here on, so `new_reads_` and `batches_` stay consistent.
  new_reads_.append(proxied.to_leader());
  batch.replies = proxied.share_reads(*this);
  for (std::size_t i = 0; proxied.reader_id() != 0 && i < batch.replies; ++i) {
    append_little(new_readers_, proxied.reader_id());
  }
}

std::string& SharedReads::to_leader() {
  if (!new_readers_.empty()) to_leader_ += resp::encode_request({"CLIENT", "PROXIED", "FOR", new_readers_});
  to_leader_ += new_reads_;
  new_readers_.clear();
  new_reads_.clear();
  return to_leader_;
}

void SharedReads::forget(const ProxiedConnection& proxied) {
  for (Batch& batch : batches_) {
    if (batch.proxied == &proxied) batch.proxied = nullptr;
  }
}

void SharedReads::from_leader(std::string_view bytes) {
  while (!bytes.empty() && !over_) {
    const std::string_view part = bytes.substr(0, scanner_.scan(bytes));
    bytes.remove_prefix(part.size());
    if (partial_.size() + part.size() > ProxiedConnection::kShortReplyMax) return end();
    if (!scanner_.ended()) {
      partial_.append(part);
    } else if (partial_.empty()) {
      take(part);
    } else {
      take(std::exchange(partial_, {}).append(part));
    }
  }
}

void SharedReads::continue_proof(std::string_view reply) {
  if (proof_->awaits_challenge()) {
    if (proof_->on_challenge_reply(reply) != LinkProof::Verdict::kPassed) return end();
    to_leader_ += proof_->handshake({"CLIENT", "PROXIED", local_ ? "LOCAL" : "REMOTE"});
    return;
  }
  if (proof_->on_handshake_reply(reply) != LinkProof::Verdict::kPassed || reply.front() == '-') return end();
  proof_.reset();
  to_leader_ += std::exchange(login_, {});
  --logins_pending_;
}

void SharedReads::take(std::string_view reply) {
  if (proof_) return continue_proof(reply);
  // Any error other than WRONGTYPE may be caused by this connection instead of the command.
  if ((reply.front() == '-' && !reply.starts_with("-WRONGTYPE ")) || is_misrouted(reply)) return end();
  if (logins_pending_ > 0) {
    --logins_pending_;
    return;
  }
  if (batches_.empty()) return end();
  Batch& batch = batches_.front();
  if (batch.proxied != nullptr) batch.proxied->answer_shared_read(reply);
  if (--batch.replies > 0) return;
  if (batch.proxied != nullptr) batch.done();
  batches_.pop_front();
}

void SharedReads::end() {
  over_ = true;
  for (const Batch& batch : batches_) {
    if (batch.proxied == nullptr) continue;
    batch.proxied->unshare_reads();
    batch.done();
  }
  batches_.clear();
}

}  // namespace redraft::proxy
