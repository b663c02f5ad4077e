#include "server/proxy/client/attachment.h"

#include <gtest/gtest.h>

#include "tests/proxy/fake_node.h"

namespace redraft::proxy {
namespace {

class AttachmentTest : public ::testing::Test {
 protected:
  bool arrive(std::uint64_t term) {
    EXPECT_NE(attachment_.begin({}), "");
    EXPECT_EQ(attachment_.handshake().on_reply(attached_reply(term), {}, false), Handshake::Outcome::kAccepted);
    return attachment_.accept(client_);
  }
  void tell(const auto& note) { attachment_.on_note(protocol::Note(protocol::encode_note(note))); }

  ClientSide client_;
  Attachment attachment_{{}};
};

TEST_F(AttachmentTest, TheTermIsKnownOnlyWhileALeaderHasTheClient) {
  EXPECT_FALSE(attachment_.open() || attachment_.searching());
  ASSERT_TRUE(arrive(3));
  EXPECT_EQ(attachment_.term(), 3U);
  attachment_.leave(true);
  EXPECT_TRUE(attachment_.wants_another() && attachment_.searching());
  EXPECT_EQ(attachment_.term(), 0U);
}

TEST_F(AttachmentTest, ARedirectNamesTheNextLeaderAndOtherwiseTheNoteDoes) {
  ASSERT_TRUE(arrive(1));
  tell(protocol::note::Moved{"b:1"});
  attachment_.note_refusal(refusal("MOVED 0 c:1"));
  EXPECT_EQ(attachment_.leader(), "c:1");
  attachment_.note_refusal(refusal("INDOUBT outcome unknown"));
  EXPECT_EQ(attachment_.leader(), "b:1");
  attachment_.leave(true);
  EXPECT_FALSE(attachment_.has_successor());
}

TEST_F(AttachmentTest, AClientThatClosedAtOnceIsServedAfterATransferButNotAfterALoss) {
  ASSERT_TRUE(arrive(1));
  client_.hang_up(0);
  tell(protocol::note::Transfer{});
  attachment_.leave(true);
  EXPECT_FALSE(attachment_.is_too_late_for(client_) || attachment_.is_abandoned_by(client_));
  attachment_.note_cut_off();
  EXPECT_TRUE(attachment_.is_too_late_for(client_) && attachment_.is_abandoned_by(client_));
}

TEST_F(AttachmentTest, AClientThatGaveUpIsNotServedByALaterLeaderThanExpected) {
  attachment_.expect_term(1);
  client_.note_gave_up();
  EXPECT_FALSE(arrive(2));
  EXPECT_FALSE(attachment_.open());
}

TEST_F(AttachmentTest, AClientHasOneStreamAtATime) {
  ASSERT_TRUE(arrive(1));
  EXPECT_DEATH(static_cast<void>(attachment_.begin({})), "only after the previous one was left");
}

}  // namespace
}  // namespace redraft::proxy
