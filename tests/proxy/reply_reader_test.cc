#include "server/proxy/client/reply_reader.h"

#include <gtest/gtest.h>

namespace redraft::proxy {
namespace {

using PieceKind = ReplyReader::Piece::Kind;

ReplyReader::Piece read_first(ReplyReader& reader, std::string_view input) {
  return reader.read(input);
}

TEST(ReplyReaderTest, AReplyThatArrivesWholeIsNotCopied) {
  ReplyReader reader;
  std::string_view input = ":1\r\n:2\r\n";
  const char* const begin = input.data();
  const ReplyReader::Piece piece = reader.read(input);
  EXPECT_EQ(piece.bytes, ":1\r\n");
  EXPECT_EQ(static_cast<const void*>(piece.bytes.data()), begin);
  EXPECT_EQ(input, ":2\r\n");
}

TEST(ReplyReaderTest, ALongReplyIsCollectedAndThenMovedToTheOutput) {
  ReplyReader reader;
  EXPECT_EQ(read_first(reader, "$50000\r\n").kind, PieceKind::kCollected);
  EXPECT_EQ(reader.expected_size(), 50'010U);
  const ReplyReader::Piece piece = read_first(reader, std::string(50'000, 'x') + "\r\n");
  ASSERT_EQ(piece.kind, PieceKind::kReply);
  const void* const collected = piece.bytes.data();
  std::string output;
  reader.append(piece.bytes, output);
  EXPECT_EQ(output.size(), 50'010U);
  EXPECT_EQ(output.data(), collected);
}

TEST(ReplyReaderTest, PassingAndDroppingEndWithTheirReply) {
  for (const PieceKind rest : {PieceKind::kPart, PieceKind::kDropped}) {
    ReplyReader reader;
    EXPECT_EQ(read_first(reader, "$4\r\nab").kind, PieceKind::kCollected);
    EXPECT_EQ(reader.begin_passing(), "$4\r\nab");
    if (rest == PieceKind::kDropped) reader.drop_rest();
    std::string_view input = "cd\r\n:1\r\n";
    EXPECT_EQ(reader.read(input).kind, rest);
    EXPECT_FALSE(reader.is_passing());
    EXPECT_EQ(reader.read(input).bytes, ":1\r\n");
  }
}

TEST(ReplyReaderTest, ANewStreamDiscardsWhatWasCollectedButNotWhatTheClientHasBegunToGet) {
  ReplyReader reader;
  EXPECT_EQ(read_first(reader, "$4\r\nab").kind, PieceKind::kCollected);
  reader.reset();
  EXPECT_EQ(read_first(reader, "$4\r\nc").kind, PieceKind::kCollected);
  EXPECT_EQ(reader.begin_passing(), "$4\r\nc");
  EXPECT_DEATH(reader.reset(), "half of a reply");
}

}  // namespace
}  // namespace redraft::proxy
