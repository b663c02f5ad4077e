#include "server/search/index/postings.h"

#include <array>
#include <bit>
#include <utility>

namespace redraft::search {
namespace {

constexpr std::size_t kSealedBlockBytes = sizeof(PostingBlock) * 3 / 2;  // with the spare capacity of the list

}  // namespace

PostingBlock::~PostingBlock() {
  if (!is_inline()) delete[] storage_.allocated;
}

void PostingBlock::append(const Posting& posting) {
  const std::uint32_t form =
      posting.fields != last_fields_ ? kWithFields : std::min(posting.frequency - 1, kWithFrequency);
  std::array<char, 2 * kVarintMax> encoded;
  char* end = put_varint(encoded.data(), (posting.id - last_id_) * 4 + form);
  if (form >= kWithFrequency) end = put_varint(end, posting.frequency);
  if (form == kWithFields) end = put_varint(end, posting.fields);
  const auto size = static_cast<std::size_t>(end - encoded.data());
  if (size_ + size > capacity_) {
    // These sizes fill the blocks of the allocator. The largest is kBytesMax and one posting.
    const std::size_t capacity = std::bit_ceil(size_ + size + 8) - 8;
    char* const larger = new char[capacity];
    std::copy_n(bytes(), size_, larger);
    if (!is_inline()) delete[] storage_.allocated;
    storage_.allocated = larger;
    capacity_ = static_cast<std::uint8_t>(capacity);
  }
  char* to = (is_inline() ? storage_.here : storage_.allocated) + size_;
  *to = encoded[0];
  if (size > 1) std::copy_n(&encoded[1], size - 1, to + 1);
  size_ = static_cast<std::uint8_t>(size_ + size);
  last_id_ = posting.id;
  last_fields_ = posting.fields;
}

void PostingBlock::swap(PostingBlock& other) noexcept {
  std::swap(storage_, other.storage_);
  std::swap(size_, other.size_);
  std::swap(capacity_, other.capacity_);
  std::swap(last_id_, other.last_id_);
  std::swap(last_fields_, other.last_fields_);
}

void Postings::add(const Posting& posting, std::size_t& memory) {
  if (tail_.size() >= PostingBlock::kBytesMax) {
    if (sealed_ == nullptr) sealed_ = std::make_unique<Sealed>();
    sealed_->blocks.push_back(std::exchange(tail_, {}));
    memory += kSealedBlockBytes;
  }
  memory -= tail_.memory();
  tail_.append(posting);
  memory += tail_.memory();
  ++size_;
}

std::size_t Postings::first_block(DocumentId from) const {
  const std::vector<PostingBlock>& blocks = sealed_->blocks;
  const auto is_before = [from](const PostingBlock& block) { return block.last_id() < from; };
  return static_cast<std::size_t>(std::ranges::partition_point(blocks, is_before) - blocks.begin());
}

DocumentId Postings::read_ids(DocumentId from, std::vector<DocumentId>& ids) const {
  const std::size_t end = ids.size() + 256;
  return read(from, [&](const Posting& posting) {
    if (ids.size() == end) return false;
    ids.push_back(posting.id);
    return true;
  });
}

void Postings::compact_block(const DocumentTable& documents, std::size_t& memory) {
  const std::size_t at = sealed_ == nullptr ? 0 : sealed_->next_to_compact;
  const bool is_tail = sealed_ == nullptr || at >= sealed_->blocks.size();
  PostingBlock& block = is_tail ? tail_ : sealed_->blocks[at];
  PostingBlock compacted;
  for (PostingBlock::Reader reader(block); reader.next();) {
    documents.find(reader.posting.id) != nullptr ? compacted.append(reader.posting) : static_cast<void>(--removed_);
  }
  memory += compacted.memory() - block.memory();
  block = std::move(compacted);
  if (is_tail) {
    if (sealed_ != nullptr) sealed_->next_to_compact = 0;
  } else if (block.size() == 0) {
    erase_block(at, memory);
  } else if (at > 0 && sealed_->blocks[at - 1].size() + block.size() <= PostingBlock::kBytesMax) {
    PostingBlock& before = sealed_->blocks[at - 1];
    memory -= before.memory();
    for (PostingBlock::Reader reader(block); reader.next();) before.append(reader.posting);
    memory += before.memory();
    erase_block(at, memory);
  } else {
    ++sealed_->next_to_compact;
  }
}

void Postings::erase_block(std::size_t at, std::size_t& memory) {
  std::vector<PostingBlock>& blocks = sealed_->blocks;
  memory -= kSealedBlockBytes + blocks[at].memory();
  blocks.erase(blocks.begin() + static_cast<std::ptrdiff_t>(at));
  if (blocks.empty()) sealed_.reset();
}

bool Postings::free_some(std::size_t& memory) {
  if (sealed_ != nullptr) {
    erase_block(sealed_->blocks.size() - 1, memory);
    return false;
  }
  memory -= tail_.memory();
  tail_ = {};
  return true;
}

}  // namespace redraft::search
