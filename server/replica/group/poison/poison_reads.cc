#include "server/replica/group/poison/poison_reads.h"

#include <fmt/core.h>
#include <xxhash.h>

#include <algorithm>
#include <map>

#include "base/little_endian.h"
#include "server/replica/peers/peer_frames.h"
#include "server/replica/state/logged_command.h"

// The encoded list consists of 64-bit little-endian numbers: the generation, and then the command id, the fingerprint
// and the remaining microseconds of each refused read.

namespace redraft::replica {
namespace {

constexpr std::size_t kListNumberSize = sizeof(std::uint64_t);

// Leaves out what changes when a client retries: the spelling of the name, and what WATCH saw. Allocates nothing.
ReadId id_of_read(commands::CommandId command, std::uint32_t db, PoisonReads::Arguments arguments) {
  const std::size_t left_out = command == commands::CommandId::kExec ? 2 : 1;
  std::uint64_t hash = db;
  for (const std::string_view argument : arguments.subspan(std::min(left_out, arguments.size()))) {
    hash = XXH3_64bits_withSeed(argument.data(), argument.size(), hash);
  }
  return {command, hash | 1};
}

}  // namespace

template <class Predicate>
void PoisonReads::remove_if(Predicate predicate) {
  const std::span<ReadRecord::Entry> all = entries();
  record_->count = static_cast<std::size_t>(std::remove_if(all.begin(), all.end(), predicate) - all.begin());
  update_watchful();
}

void PoisonReads::start(ReadRecord& record, Time now) {
  record_ = &record;
  turn(now);
  if (record.last_death.read.command != commands::CommandId::kNone) note_death(record.last_death);
  record.last_death = {};
  update_watchful();
}

void PoisonReads::turn(Time now) {
  now_us_ = now.monotonic_us;
  if (record_->count != 0) remove_if([this](const ReadRecord::Entry& entry) { return entry.until_us <= now_us_; });
}

void PoisonReads::note_death(const ReadRecord::Activity& death) {
  const bool is_identified = death.read.fingerprint != ReadId::kAnyArguments;
  const bool refused = is_identified && (death.faulted || find(death.read) != nullptr);
  const std::string_view name = logged_name(death.read.command);
  host_.log(LogLevel::kWarning,
            refused ? fmt::format("This node crashed in the read '{}'. The same read is refused for an hour", name)
                    : fmt::format("This node was killed during the read '{}', which may be a coincidence", name));
  add({death.read, refused, now_us_ + kRefusedFor_us});
}

// ---- The list

ReadRecord::Entry* PoisonReads::find(ReadId read) const {
  const auto found = std::ranges::find(entries(), read, &ReadRecord::Entry::read);
  return found == entries().end() ? nullptr : &*found;
}

bool PoisonReads::watches(commands::CommandId command) const {
  return std::ranges::any_of(entries(), [command](const auto& entry) { return entry.read.command == command; });
}

bool PoisonReads::refuses(ReadId read) const {
  return std::ranges::any_of(entries(), [read](const ReadRecord::Entry& entry) {
    return entry.refused && (entry.read == read || entry.read == ReadId{read.command});
  });
}

std::uint64_t PoisonReads::count_refused() const {
  return static_cast<std::uint64_t>(std::ranges::count(entries(), true, &ReadRecord::Entry::refused));
}

void PoisonReads::add(const ReadRecord::Entry& entry) {
  if (record_->count == ReadRecord::kEntriesMax && find(entry.read) == nullptr) refuse_commonest_command();
  if (refuses(entry.read)) return;
  if (ReadRecord::Entry* const known = find(entry.read)) {
    *known = entry;
  } else if (record_->count < ReadRecord::kEntriesMax) {
    record_->entries[record_->count] = entry;
    ++record_->count;
  } else {
    return;  // each entry is about another command, and there are not that many reads
  }
  has_news_ = has_news_ || entry.refused;
  update_watchful();
}

// Makes room in a full list. Forgetting a read would let a client that cycles through many of them crash nodes forever,
// so the entries of one command are replaced by a refusal of the whole command.
void PoisonReads::refuse_commonest_command() {
  std::map<commands::CommandId, std::size_t> counts;
  for (const ReadRecord::Entry& entry : entries()) ++counts[entry.read.command];
  const commands::CommandId command = std::ranges::max_element(counts, {}, [](auto& one) { return one.second; })->first;
  host_.log(LogLevel::kWarning,
            fmt::format("Too many different reads have crashed nodes: every '{}' that runs as a read is refused for an "
                        "hour. CLUSTER POISON ALLOW ends that",
                        logged_name(command)));
  remove_if([command](const ReadRecord::Entry& entry) { return entry.read.command == command; });
  add({{command}, true, now_us_ + kRefusedFor_us});
}

void PoisonReads::completed(ReadId read) {
  if (watchful_) remove_if([read](const ReadRecord::Entry& entry) { return !entry.refused && entry.read == read; });
}

void PoisonReads::begin_generation(std::uint64_t generation) {
  record_->count = 0;
  record_->generation = generation;
  has_news_ = true;
  update_watchful();
}

void PoisonReads::update_watchful() {
  watchful_ = record_->count != 0 || record_->trap_size != 0;
  // A read may be running now, and RunningRead resets the fingerprint only while this object is watchful.
  if (!watchful_) record_->running.read.fingerprint = ReadId::kAnyArguments;
}

// ---- Peers

std::string PoisonReads::encode() const {
  std::string bytes;
  append_little(bytes, record_->generation);
  for (const auto& [read, refused, until_us] : entries()) {
    if (!refused) continue;
    append_little(bytes, static_cast<std::uint64_t>(read.command));
    append_little(bytes, read.fingerprint);
    append_little(bytes, until_us - std::min(until_us, now_us_));
  }
  return bytes;
}

bool PoisonReads::merge(std::string_view bytes) {
  if (bytes.size() % (3 * kListNumberSize) != kListNumberSize) return false;
  const auto at = [bytes](std::size_t i) { return load_little<std::uint64_t>(bytes.data() + i * kListNumberSize); };
  if (at(0) < record_->generation) return true;
  if (at(0) > record_->generation) begin_generation(at(0));
  for (std::size_t i = 1; i < bytes.size() / kListNumberSize; i += 3) {
    const ReadId read{static_cast<commands::CommandId>(at(i)), at(i + 1)};
    if (refuses(read)) continue;
    host_.log(LogLevel::kWarning, fmt::format("The read '{}' has crashed another node. The same read is refused here",
                                              logged_name(read.command)));
    add({read, true, now_us_ + std::min(at(i + 2), kRefusedFor_us)});
  }
  return true;
}

// ---- DEBUG POISON

void PoisonReads::set_trap(std::string_view word, CrashKind kind) {
  record_->trap_kind = static_cast<std::uint8_t>(kind);
  record_->trap_size = static_cast<std::uint8_t>(word.copy(record_->trap_word.data(), record_->trap_word.size()));
  update_watchful();
}

bool PoisonReads::is_trapped(Arguments arguments) const {
  const std::string_view word(record_->trap_word.data(), record_->trap_size);
  return !word.empty() &&
         std::ranges::any_of(arguments, [word](std::string_view argument) { return argument.contains(word); });
}

PoisonReads::SlicedRead PoisonReads::identify(commands::CommandId command, std::uint32_t db,
                                              Arguments arguments) const {
  return {id_of_read(command, db, arguments), is_trapped(arguments)};
}

// ---- RunningRead

RunningRead::RunningRead(PoisonReads& reads, const PoisonReads::SlicedRead& read) : reads_(reads), slice_of_(&read) {
  enter(read.id.command);
  if (reads.watchful_) check();
}

ReadId RunningRead::id(commands::CommandId command) const {
  return slice_of_ != nullptr ? slice_of_->id : id_of_read(command, db_, *arguments_);
}

void RunningRead::check() {
  ReadId& read = reads_.record_->running.read;
  read = reads_.watches(read.command) ? id(read.command) : ReadId{read.command};
  refused_ = reads_.refuses(read);
  if (refused_ || !(slice_of_ != nullptr ? slice_of_->trapped : reads_.is_trapped(*arguments_))) return;
  try {
    reads_.host_.crash(static_cast<CrashKind>(reads_.record_->trap_kind));
  } catch (...) {  // a simulated host throws, and no destructor follows a constructor that throws
    innermost_ = outer_;
    throw;
  }
}

void RunningRead::leave() {
  const bool resumes_watched = outer_ != nullptr && reads_.watches(outer_command_);
  const ReadId read = std::exchange(reads_.record_->running.read,
                                    resumes_watched ? outer_->id(outer_command_) : ReadId{outer_command_});
  if (slice_of_ == nullptr && read.fingerprint != ReadId::kAnyArguments) reads_.completed(read);
}

std::optional<RunningRead::Frame> RunningRead::blame() {
  if (innermost_ == nullptr) return std::nullopt;
  ReadRecord& record = *innermost_->reads_.record_;
  const ReadId id = innermost_->id(record.running.read.command);
  record.running = {id, true};
  Frame frame{kPoisonReads};
  char* next = frame.data() + 1;
  for (const std::uint64_t number :
       {record.generation, static_cast<std::uint64_t>(id.command), id.fingerprint, PoisonReads::kRefusedFor_us}) {
    store_little(std::exchange(next, next + kListNumberSize), number);
  }
  return frame;
}

}  // namespace redraft::replica
