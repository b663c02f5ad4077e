// Pins the bytes of the records that shards exchange and store to those of release 0.3.0.

#include <gtest/gtest.h>

#include <initializer_list>
#include <string>

#include "server/replica/shards/link/shard_envelope.h"
#include "server/replica/shards/map/control_requests.h"
#include "server/replica/shards/moves/job_messages.h"
#include "server/replica/shards/services/scan_messages.h"
#include "server/replica/state/shards/catalog.h"
#include "server/replica/state/shards/shard_report.h"
#include "server/replica/state/shards/shard_steps.h"

namespace redraft::replica {
namespace {

using Bytes = std::initializer_list<char>;

store::SlotSet slots_8_and_9() {
  store::SlotSet slots;
  slots.add({8, 9});
  return slots;
}

// The record has these bytes, is read back from them, and is rejected with an incomplete field after them.
template <class Record>
void expect_bytes(const Record& record, Bytes bytes) {
  const std::string expected(bytes);
  EXPECT_EQ(store::encode(record), expected);
  const std::optional<Record> decoded = store::decode<Record>(expected);
  ASSERT_TRUE(decoded.has_value());
  EXPECT_EQ(store::encode(*decoded), expected);
  EXPECT_FALSE(store::decode<Record>(expected + '\x80').has_value());
}

template <class Record>
bool is_accepted(Bytes bytes) {
  return store::decode<Record>(std::string(bytes)).has_value();
}

TEST(ShardMessages, TheControlPlaneKeepsItsBytes) {
  const ClusterRecord cluster{7, 1, 2, 4, {3}};
  expect_bytes(cluster, {7, 1, 2, 4, 1, 3});
  expect_bytes(control::Meet{"a", control::Meet::Cause::kInvitation}, {1, 'a', 2});
  expect_bytes(control::Assign{2, slots_8_and_9()}, {2, 1, 8, 9});
  expect_bytes(control::Inspect{cluster, slots_8_and_9()}, {7, 1, 2, 4, 1, 3, 1, 8, 9});
  expect_bytes(control::Inspection{{{{8, 9}, 2, 3}}}, {1, 8, 9, 2, 3});
  expect_bytes(control::Leave{}, {});
  expect_bytes(control::Leave{true}, {1});
  expect_bytes(control::Remove{2}, {2});
  expect_bytes(control::Remove{2, true}, {2, 1});
  expect_bytes(control::Welcome{2, 5, {cluster}, "c"}, {2, 5, 7, 1, 2, 4, 1, 3, 0, 1, 'c'});
  expect_bytes(control::ConfirmLoss{2, {cluster}, {}, {{{4, 5, 6}, slots_8_and_9()}}},
               {2, 7, 1, 2, 4, 1, 3, 0, 0, 4, 5, 6, 1, 8, 9});
  expect_bytes(ShardEnvelope{ShardEnvelope::Kind::kRequest, 7, 1, 3, 4, 5, 6, 8, "p"},
               {2, 7, 1, 3, 4, 5, 6, 8, 1, 'p'});
  expect_bytes(ShardReport{1, 2, 3, 4, 5, {{6, 7}}, true, "m", false}, {1, 2, 3, 4, 5, 1, 6, 7, 1, 1, 'm', 0});
}

TEST(ShardMessages, TheServicesKeepTheirBytes) {
  expect_bytes(JobChange{JobChange::Kind::kStartRebalance, 7, {{2, slots_8_and_9()}}}, {3, 7, 1, 2, 1, 8, 9});
  const store::MoveJob job{1, 2, slots_8_and_9(), {}, store::MoveJob::State::kCancelled, 4, 5, "m"};
  expect_bytes(job, {1, 2, 1, 8, 9, 0, 3, 4, 5, 1, 'm'});
  expect_bytes(JobList{{{job}}}, {1, 2, 1, 8, 9, 3, 4, 5, 1, 'm'});
  expect_bytes(StartedJobs{9, {{1, 2}, {3, 4}}}, {9, 1, 2, 3, 4});
  expect_bytes(SlotLocation{true, 2, 3, 4}, {1, 2, 3, 4});
  expect_bytes(ScanRequest{ScanRequest::Kind::kEnd, "s", 3, true, 4, 5, 6, 7, {"a"}},
               {2, 1, 's', 3, 1, 4, 5, 6, 7, 1, 1, 'a'});
  expect_bytes(ScanRequest{.kind = ScanRequest::Kind::kFetchIfUnchanged, .stamp = "t"},
               {3, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 't'});
  expect_bytes(ScanResponse{ScanResponse::Kind::kPiece, 3, 4, 5, slots_8_and_9(), "d"}, {2, 3, 4, 5, 1, 8, 9, 1, 'd'});
  expect_bytes(Catalog{{"h", 2}, {{"n", "v"}}, {{"u", 3, "r"}}, "s"},
               {1, 'h', 2, 1, 1, 'n', 1, 'v', 1, 1, 'u', 3, 1, 'r', 1, 's'});
  expect_bytes(Catalog{.version = {"h", 2}, .indexes = "i"}, {1, 'h', 2, 0, 0, 0, 1, 'i'});
}

TEST(ShardMessages, TheCommitProtocolKeepsItsBytes) {
  expect_bytes(store::Lock{store::Lock::Kind::kImported, 4, {"k"}, slots_8_and_9(), 5}, {3, 4, 5, 1, 1, 'k', 1, 8, 9});
  expect_bytes(store::Decision{7, {{2, {3, "w"}}}, "u"}, {7, 1, 'u', 1, 2, 3, 1, 'w'});
  expect_bytes(ShardStep{.type = ShardStep::Type::kUnlock,
                         .id = {4, 5, 6},
                         .fetch = true,
                         .db = 7,
                         .index = 8,
                         .token = 9,
                         .shift_ms = 10,
                         .keys = {"k"},
                         .data = "d",
                         .readiness = "r"},
               {2, 4, 5, 6, 0, 0, 0, 1, 0, 0, 7, 8, 9, 0, 0, 0, 10, 1, 1, 'k', 0, 0, 1, 'd', 0, 0, 1, 'r'});
  expect_bytes(PartWork{.kind = PartWork::Kind::kSlots, .values = "v", .touched = {{3, "k"}}, .epochs = {4}},
               {2, 0, 0, 0, 1, 'v', 1, 3, 1, 'k', 0, 1, 4});
  expect_bytes(CommitPlan{.id = {4, 5, 6}, .parts = {{2, {7, 8, 9, {"k"}, "d"}}}, .drops_indexes = true},
               {4, 5, 6, 0, 0, 0, 1, 2, 7, 8, 9, 1, 1, 'k', 1, 'd', 0, 1});
}

TEST(ShardMessages, ARequestBeginsWithItsNumberUnlessItsChannelHasNoOther) {
  EXPECT_EQ(ShardRequest(control::Remove{2}).bytes, std::string({8, 2}));
  EXPECT_EQ(ShardRequest(ListJobs{}).bytes, std::string(1, 2));
  EXPECT_EQ(ShardRequest(ScanRequest{}).bytes, store::encode(ScanRequest{}));
}

TEST(ShardMessages, MalformedFieldsAreRejected) {
  EXPECT_FALSE(is_accepted<control::Meet>({1, 'a', 3})) << "an unknown enumerator";
  EXPECT_FALSE(is_accepted<control::Meet>({5, 'a', 1})) << "a string beyond the end";
  EXPECT_FALSE(is_accepted<control::Leave>({2})) << "a flag that is neither 0 nor 1";
  EXPECT_FALSE(is_accepted<control::AddSlots>({1, 9, 8})) << "a reversed range";
  EXPECT_FALSE(is_accepted<control::AddSlots>({1, 0, '\x80', '\x80', 1})) << "slot 16384";
  EXPECT_FALSE(is_accepted<control::Inspection>({2, 8, 9, 1, 1, 9, 9, 1, 1})) << "overlapping runs";
  EXPECT_FALSE(is_accepted<control::Inspection>({100, 8, 9, 1, 1})) << "a count beyond the end";
  EXPECT_FALSE(is_accepted<control::Grant>({'\x80', '\x80', '\x80', '\x80', 16, 1})) << "an epoch of 2^32";
  EXPECT_FALSE(is_accepted<ClusterRecord>({7, 1, 2, 4, 1, 0})) << "shard 0 has left";
}

}  // namespace
}  // namespace redraft::replica
