#include "server/search/postings.h"

#include <algorithm>

namespace redraft::search {

std::size_t Postings::memory_of(const Block& block) {
  return block.capacity() == 0 ? 0 : sizeof(Block) + block.capacity() * sizeof(DocumentId);
}

void Postings::make_room(std::size_t& memory) {
  if (tail_.size() == kBlockIds) {
    if (sealed_ == nullptr) sealed_ = std::make_unique<Sealed>();
    sealed_->blocks.push_back(std::move(tail_));
    tail_ = Block();
  }
  memory -= memory_of(tail_);
  tail_.reserve(std::clamp<std::size_t>(tail_.size() * 2, sealed_ == nullptr ? 2 : 32, kBlockIds));
  memory += memory_of(tail_);
}

void Postings::compact_block(const DocumentTable& documents, std::size_t& memory) {
  const bool is_tail = sealed_ == nullptr || sealed_->next_to_compact >= sealed_->blocks.size();
  Block& block = is_tail ? tail_ : sealed_->blocks[sealed_->next_to_compact];
  memory -= memory_of(block);
  removed_ -= std::erase_if(block, [&](DocumentId id) { return documents.find(id) == nullptr; });
  if (is_tail) {
    if (block.capacity() > 8 + 4 * block.size()) block.shrink_to_fit();
    memory += memory_of(block);
    if (sealed_ != nullptr) sealed_->next_to_compact = 0;
    return;
  }
  std::vector<Block>& blocks = sealed_->blocks;
  const std::size_t at = sealed_->next_to_compact;
  if (!block.empty() && (at == 0 || blocks[at - 1].size() + block.size() > kBlockIds)) {
    block.shrink_to_fit();
    memory += memory_of(block);
    ++sealed_->next_to_compact;
    return;
  }
  if (!block.empty()) {
    Block& before = blocks[at - 1];
    memory -= memory_of(before);
    before.reserve(before.size() + block.size());
    before.insert(before.end(), block.begin(), block.end());
    memory += memory_of(before);
  }
  blocks.erase(blocks.begin() + static_cast<std::ptrdiff_t>(at));
  if (blocks.empty()) sealed_.reset();
}

void Postings::read(DocumentId from, std::vector<DocumentId>& ids) const {
  const Block* block = &tail_;
  if (sealed_ != nullptr) {
    const auto found =
        std::ranges::partition_point(sealed_->blocks, [&](const Block& each) { return each.back() < from; });
    if (found != sealed_->blocks.end()) block = &*found;
  }
  ids.insert(ids.end(), std::ranges::lower_bound(*block, from), block->end());
}

bool Postings::free_some(std::size_t& memory) {
  if (sealed_ == nullptr) {
    memory -= memory_of(tail_);
    tail_ = Block();
    return true;
  }
  memory -= memory_of(sealed_->blocks.back());
  sealed_->blocks.pop_back();
  if (sealed_->blocks.empty()) sealed_.reset();
  return false;
}

}  // namespace redraft::search
