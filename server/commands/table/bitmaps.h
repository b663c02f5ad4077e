#pragma once

#include "server/commands/record.h"

// Commands that treat strings as arrays of bits, with the most significant bit of each byte first.

namespace redraft::commands {

void bitcount(Context& context);
void bitfield(Context& context);
void bitfield_ro(Context& context);
void bitop(Context& context);
void bitpos(Context& context);
void getbit(Context& context);
void setbit(Context& context);

inline constexpr Record kBitmapCommands[] = {
    {.id = CommandId{119},
     .name = "bitcount",
     .arity = -2,
     .flags = kReadonly,
     .categories = kBitmap,
     .keys = "RO access @1 0:1:0",
     .handler = bitcount,
     .traits = kCostsItsValues,
     .since = "2.6.0",
     .summary = "Returns how many bits are set in a string or in a range of it.",
     .complexity = "O(N), N: bytes looked at",
     .arguments = "key:key@0 range?:block{start:integer end-unit-block?:block{end:integer "
                  "unit?:oneof>7.0.0{byte:pure-token=BYTE bit:pure-token=BIT}}}",
     .history = "7.0.0 Added the `BYTE|BIT` option."},
    {.id = CommandId::kBitfield,
     .name = "bitfield",
     .arity = -2,
     .flags = kWrite | kDenyOom,
     .categories = kBitmap,
     .keys = "RW access update variable_flags @1 0:1:0 !fields are both read and changed",
     .handler = bitfield,
     .effect = Effect::kSame,
     .growth = Growth::kOpenEnded,
     .since = "3.2.0",
     .summary = "Reads, sets and increments integer fields at given bit offsets in a string.",
     .complexity = "O(1) for each operation",
     .arguments =
         "key:key@0 operation?*:oneof{get-block:block=GET{encoding:string offset:integer} "
         "write:block{overflow-block?:oneof=OVERFLOW{wrap:pure-token=WRAP sat:pure-token=SAT fail:pure-token=FAIL} "
         "write-operation:oneof{set-block:block=SET{encoding:string offset:integer value:integer} "
         "incrby-block:block=INCRBY{encoding:string offset:integer increment:integer}}}}"},
    {.id = CommandId{121},
     .name = "bitfield_ro",
     .arity = -2,
     .flags = kReadonly | kFast,
     .categories = kBitmap,
     .keys = "RO access @1 0:1:0",
     .handler = bitfield_ro,
     .since = "6.0.0",
     .summary = "Reads integer fields at given bit offsets in a string.",
     .complexity = "O(1) for each operation",
     .arguments = "key:key@0 get-block?*+:block=GET{encoding:string offset:integer}"},
    {.id = CommandId{122},
     .name = "bitop",
     .arity = -4,
     .flags = kWrite | kDenyOom,
     .categories = kBitmap,
     .keys = "OW update @2 0:1:0; RO access @3 -1:1:0",
     .handler = bitop,
     .effect = Effect::kValues,
     .growth = Growth::kOpenEnded,
     .uses = {KeyUse::kPresence, KeyUse::kWhole},
     .since = "2.6.0",
     .summary = "Combines strings with a bitwise operation and stores the result in a key.",
     .complexity = "O(N), N: bytes of the longest string",
     .arguments = "operation:oneof{and:pure-token=AND or:pure-token=OR xor:pure-token=XOR not:pure-token=NOT "
                  "diff:pure-token=DIFF>8.2.0 diff1:pure-token=DIFF1>8.2.0 andor:pure-token=ANDOR>8.2.0 "
                  "one:pure-token=ONE>8.2.0} "
                  "destkey:key@0 key*:key@1"},
    {.id = CommandId{123},
     .name = "bitpos",
     .arity = -3,
     .flags = kReadonly,
     .categories = kBitmap,
     .keys = "RO access @1 0:1:0",
     .handler = bitpos,
     .since = "2.8.7",
     .summary = "Returns the position of the first 1 bit or the first 0 bit in a string.",
     .complexity = "O(N), N: bytes looked at",
     .arguments = "key:key@0 bit:integer range?:block{start:integer end-unit-block?:block{end:integer "
                  "unit?:oneof>7.0.0{byte:pure-token=BYTE bit:pure-token=BIT}}}",
     .history = "7.0.0 Added the `BYTE|BIT` option."},
    {.id = CommandId{238},
     .name = "getbit",
     .arity = 3,
     .flags = kReadonly | kFast,
     .categories = kBitmap,
     .keys = "RO access @1 0:1:0",
     .handler = getbit,
     .traits = kCostsItsArguments,
     .since = "2.2.0",
     .summary = "Returns the bit at an offset in a string.",
     .complexity = "O(1)",
     .arguments = "key:key@0 offset:integer"},
    {.id = CommandId{369},
     .name = "setbit",
     .arity = 4,
     .flags = kWrite | kDenyOom,
     .categories = kBitmap,
     .keys = "RW access update @1 0:1:0",
     .handler = setbit,
     .effect = Effect::kSame,
     .growth = Growth::kOpenEnded,
     .since = "2.2.0",
     .summary = "Sets the bit at an offset to 0 or 1, extending the string if needed.",
     .complexity = "O(1), but for the zeros in front of a bit behind the end",
     .arguments = "key:key@0 offset:integer value:integer"},
};

}  // namespace redraft::commands
