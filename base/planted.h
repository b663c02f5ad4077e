#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string_view>

// Bugs that systems of this kind have had, planted where they would be made, so that the tests are tested: the
// simulation must find each (docs/internals/testing.md). They exist only in a build with -DREDRAFT_PLANTED=ON, where
// one of them is switched on by name at run time; in every other build `is` is constant and the compiler removes them.
namespace redraft::planted {

enum class Bug : std::uint8_t {
  kNone,
  kReadWithoutQuorum,       // pitfall C4
  kReadRoundReused,         // pitfall C2
  kAskerWithoutQuorum,      // docs/internals/decisions/0029-follower-reads.md
  kOldTermByCounting,       // pitfall B1
  kDeadPeerStopsBroadcast,  // pitfall B2
  kApplyBeforeCommit,
  kCutIgnoresSyncedTo,      // storage-faults row 2
  kAppendBehindCut,         // storage-faults row 1
  kSnapshotWithoutWaiters,  // pitfall E12
  kSnapshotWithoutClock,    // pitfall E12
  kLocalClock,              // pitfall G1
  kLocalRandom,             // pitfall G1
  kWatchAtProposal,
  kLeaderDigestAsTruth,     // architecture, section 6, "Audit"
  kRefusedAfterOverwrite,   // pitfall B10
  kCutAtBadChecksum,        // storage-faults row 2
  kSnapshotWithoutScripts,  // pitfall E12
  kLeaseAfterTimeoutNow,
  kRestartedVoterVotesAtOnce,  // pitfall C5
  kIncarnationUnchecked,       // storage-faults row 16
  kForgottenNotTold,           // storage-faults row 16
  kSkipAnswered,               // docs/internals/decisions/0021-poison-commands.md
  // docs/internals/shards.md
  kUnlockWithoutIndex,
  kAbortBeforeTermStart,
  kAbortFromOlderTerm,
  kAbortWhileCommitting,
  kLockInAnyOrder,
  kCommitWithoutLock,
  kCopyEndsBeforeLock,
  kCopyMissesUnlock,
  kImportWithGap,
  kImportIntoLockedSlot,
  kReadOfLockedKey,
  kReadWithoutConfirmation,
  kConfirmationIgnoresLocks,
  kLinkWithoutIdentity,
  kFounderKeepsServing,
  kEmptiedShardJoins,
  kWaitedRequestUnchecked,
  kOldCopyKeepsServing,
  kDownShardReportedOk,
  kShiftOnEveryCrossing,
  kIdFollowsWatch,
  kScriptsRunByHalf,
  kCommittedPartSkipped,
  kCrossShardPoisonIgnored,
  kConsentUnchecked,
  kShallowReplyScanner,
  kExpiryEventTwice,
  kLockForDoomedAttempt,
  kDefinitionsLockKeys,
  kScanWaitsForStuckLock,
  kNoRelayBetweenLeaders,
  kSubscriberNeedsAllShards,
  // docs/internals/decisions/0031-proxy-sessions.md
  kReplyDroppedUnconfirmed,
  kSnapshotWithoutReplies,
  kOutcomeBeforeFinal,
  kReadResentAfterWrite,
  kRepliesWithoutBudget,
  kWatchByPlace,
  kWatchRestoredFromStart,
  // docs/internals/proxy-protocol.md
  kCreditLost,
  kReplyToOtherStream,
  kRequestAfterSessionEnd,
  kSilentProxyKeepsSessions,
  // docs/internals/decisions/0035-orderly-stop.md and 0036-standalone-proxy.md
  kPopClosedWithoutOutcome,
  kOldTermBelieved,
  kResentAfterRestore,
  // docs/internals/decisions/0039-message-positions.md
  kMessageRepeated,
  kMessageSkipped,
  kMessageForwardedTwice,
  kMessageOvertaken,
  // docs/internals/decisions/0040-read-marks.md
  kMarkConfirmedBeforeRead,
  kMarkConfirmedInOldTerm,
  // docs/internals/decisions/0041-degraded-nodes.md
  kPopGivenUpEarly,
  kNoDetour,
  kDegradedLeaderStays,
  kEquallySlowLeaderMoves,
  kDistanceTakenForDelay,
};

struct Name {
  Bug bug;
  std::string_view name;
};
inline constexpr auto kNames = std::to_array<Name>({
    {Bug::kReadWithoutQuorum, "read-without-quorum"},
    {Bug::kReadRoundReused, "read-round-reused"},
    {Bug::kAskerWithoutQuorum, "asker-without-quorum"},
    {Bug::kOldTermByCounting, "old-term-by-counting"},
    {Bug::kDeadPeerStopsBroadcast, "dead-peer-stops-broadcast"},
    {Bug::kApplyBeforeCommit, "apply-before-commit"},
    {Bug::kCutIgnoresSyncedTo, "cut-ignores-synced-to"},
    {Bug::kAppendBehindCut, "append-behind-cut"},
    {Bug::kSnapshotWithoutWaiters, "snapshot-without-waiters"},
    {Bug::kSnapshotWithoutClock, "snapshot-without-clock"},
    {Bug::kLocalClock, "local-clock"},
    {Bug::kLocalRandom, "local-random"},
    {Bug::kWatchAtProposal, "watch-at-proposal"},
    {Bug::kLeaderDigestAsTruth, "leader-digest-as-truth"},
    {Bug::kRefusedAfterOverwrite, "refused-after-overwrite"},
    {Bug::kCutAtBadChecksum, "cut-at-bad-checksum"},
    {Bug::kSnapshotWithoutScripts, "snapshot-without-scripts"},
    {Bug::kLeaseAfterTimeoutNow, "lease-after-timeout-now"},
    {Bug::kRestartedVoterVotesAtOnce, "restarted-voter-votes-at-once"},
    {Bug::kIncarnationUnchecked, "incarnation-unchecked"},
    {Bug::kForgottenNotTold, "forgotten-not-told"},
    {Bug::kSkipAnswered, "skip-answered"},
    {Bug::kUnlockWithoutIndex, "unlock-without-index"},
    {Bug::kAbortBeforeTermStart, "abort-before-term-start"},
    {Bug::kAbortFromOlderTerm, "abort-from-older-term"},
    {Bug::kAbortWhileCommitting, "abort-while-committing"},
    {Bug::kLockInAnyOrder, "lock-in-any-order"},
    {Bug::kCommitWithoutLock, "commit-without-lock"},
    {Bug::kCopyEndsBeforeLock, "copy-ends-before-lock"},
    {Bug::kCopyMissesUnlock, "copy-misses-unlock"},
    {Bug::kImportWithGap, "import-with-gap"},
    {Bug::kImportIntoLockedSlot, "import-into-locked-slot"},
    {Bug::kReadOfLockedKey, "read-of-locked-key"},
    {Bug::kReadWithoutConfirmation, "read-without-confirmation"},
    {Bug::kConfirmationIgnoresLocks, "confirmation-ignores-locks"},
    {Bug::kLinkWithoutIdentity, "link-without-identity"},
    {Bug::kFounderKeepsServing, "founder-keeps-serving"},
    {Bug::kEmptiedShardJoins, "emptied-shard-joins"},
    {Bug::kWaitedRequestUnchecked, "waited-request-unchecked"},
    {Bug::kOldCopyKeepsServing, "old-copy-keeps-serving"},
    {Bug::kDownShardReportedOk, "down-shard-reported-ok"},
    {Bug::kShiftOnEveryCrossing, "shift-on-every-crossing"},
    {Bug::kIdFollowsWatch, "id-follows-watch"},
    {Bug::kScriptsRunByHalf, "scripts-run-by-half"},
    {Bug::kCommittedPartSkipped, "committed-part-skipped"},
    {Bug::kCrossShardPoisonIgnored, "cross-shard-poison-ignored"},
    {Bug::kConsentUnchecked, "consent-unchecked"},
    {Bug::kShallowReplyScanner, "shallow-reply-scanner"},
    {Bug::kExpiryEventTwice, "expiry-event-twice"},
    {Bug::kLockForDoomedAttempt, "lock-for-doomed-attempt"},
    {Bug::kDefinitionsLockKeys, "definitions-lock-keys"},
    {Bug::kScanWaitsForStuckLock, "scan-waits-for-stuck-lock"},
    {Bug::kNoRelayBetweenLeaders, "no-relay-between-leaders"},
    {Bug::kSubscriberNeedsAllShards, "subscriber-needs-all-shards"},
    {Bug::kReplyDroppedUnconfirmed, "reply-dropped-unconfirmed"},
    {Bug::kSnapshotWithoutReplies, "snapshot-without-replies"},
    {Bug::kOutcomeBeforeFinal, "outcome-before-final"},
    {Bug::kReadResentAfterWrite, "read-resent-after-write"},
    {Bug::kRepliesWithoutBudget, "replies-without-budget"},
    {Bug::kWatchByPlace, "watch-by-place"},
    {Bug::kWatchRestoredFromStart, "watch-restored-from-start"},
    {Bug::kCreditLost, "credit-lost"},
    {Bug::kReplyToOtherStream, "reply-to-other-stream"},
    {Bug::kRequestAfterSessionEnd, "request-after-session-end"},
    {Bug::kSilentProxyKeepsSessions, "silent-proxy-keeps-sessions"},
    {Bug::kPopClosedWithoutOutcome, "pop-closed-without-outcome"},
    {Bug::kOldTermBelieved, "old-term-believed"},
    {Bug::kResentAfterRestore, "resent-after-restore"},
    {Bug::kMessageRepeated, "message-repeated"},
    {Bug::kMessageSkipped, "message-skipped"},
    {Bug::kMessageForwardedTwice, "message-forwarded-twice"},
    {Bug::kMessageOvertaken, "message-overtaken"},
    {Bug::kMarkConfirmedBeforeRead, "mark-confirmed-before-read"},
    {Bug::kMarkConfirmedInOldTerm, "mark-confirmed-in-old-term"},
    {Bug::kPopGivenUpEarly, "pop-given-up-early"},
    {Bug::kNoDetour, "no-detour"},
    {Bug::kDegradedLeaderStays, "degraded-leader-stays"},
    {Bug::kEquallySlowLeaderMoves, "equally-slow-leader-moves"},
    {Bug::kDistanceTakenForDelay, "distance-taken-for-delay"},
});

[[nodiscard]] inline std::optional<Bug> by_name(std::string_view name) {
  for (const Name& one : kNames) {
    if (one.name == name) return one.bug;
  }
  return std::nullopt;
}

[[nodiscard]] inline std::string_view name_of(Bug bug) {
  for (const Name& one : kNames) {
    if (one.bug == bug) return one.name;
  }
  return "none";
}

#ifdef REDRAFT_PLANTED
inline Bug active = Bug::kNone;
[[nodiscard]] inline bool is(Bug bug) {
  return active == bug;
}
inline bool activate(Bug bug) {
  active = bug;
  return true;
}
#else
[[nodiscard]] constexpr bool is(Bug) {
  return false;
}
// False: this build has none.
constexpr bool activate(Bug bug) {
  return bug == Bug::kNone;
}
#endif

}  // namespace redraft::planted
