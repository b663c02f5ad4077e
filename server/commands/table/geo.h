#pragma once

#include "server/commands/key_positions.h"
#include "server/commands/record.h"

// Places, which are sorted sets with geohashes as scores.

namespace redraft::commands {

void geoadd(Context& context);
void geodist(Context& context);
void geohash(Context& context);
void geopos(Context& context);
void georadius(Context& context);
void georadius_ro(Context& context);
void georadiusbymember(Context& context);
void georadiusbymember_ro(Context& context);
void geosearch(Context& context);
void geosearchstore(Context& context);

inline constexpr Record kGeoCommands[] = {
    {.id = CommandId{227},
     .name = "geoadd",
     .arity = -5,
     .flags = kWrite | kDenyOom,
     .categories = kGeo,
     .keys = "RW update @1 0:1:0",
     .handler = geoadd,
     .effect = Effect::kSame,
     .growth = Growth::kByArguments,
     .since = "3.2.0",
     .summary = "Adds members with their longitude and latitude to a geospatial index.",
     .complexity = "O(log N) for each place, N: members of the set",
     .arguments = "key:key@0 condition?:oneof>6.2.0{nx:pure-token=NX xx:pure-token=XX} change?:pure-token=CH>6.2.0 "
                  "longitude_latitude_member*:block{longitude:double latitude:double member:string}",
     .history = "6.2.0 `CH`, `NX` and `XX`."},
    {.id = CommandId{228},
     .name = "geodist",
     .arity = -4,
     .flags = kReadonly,
     .categories = kGeo,
     .keys = "RO access @1 0:1:0",
     .handler = geodist,
     .since = "3.2.0",
     .summary = "Returns how far apart two members of a geospatial index are.",
     .complexity = "O(1)",
     .arguments = "key:key@0 member1:string member2:string unit?:oneof{m:pure-token=M km:pure-token=KM "
                  "ft:pure-token=FT mi:pure-token=MI}"},
    {.id = CommandId{229},
     .name = "geohash",
     .arity = -2,
     .flags = kReadonly,
     .categories = kGeo,
     .keys = "RO access @1 0:1:0",
     .handler = geohash,
     .since = "3.2.0",
     .summary = "Returns the geohash string of each given member of a geospatial index.",
     .complexity = "O(N), N: members asked for",
     .arguments = "key:key@0 member*:string"},
    {.id = CommandId{230},
     .name = "geopos",
     .arity = -2,
     .flags = kReadonly,
     .categories = kGeo,
     .keys = "RO access @1 0:1:0",
     .handler = geopos,
     .since = "3.2.0",
     .summary = "Returns the coordinates of each given member of a geospatial index.",
     .complexity = "O(N), N: members asked for",
     .arguments = "key:key@0 member*:string"},
    {.id = CommandId{231},
     .name = "georadius",
     .arity = -6,
     .flags = kWrite | kDenyOom,
     .categories = kGeo,
     .keys = "RO access @1 0:1:0; OW update STORE/6 0:1:0; OW update STOREDIST/6 0:1:0",
     .find_keys = find_georadius_keys,
     .handler = georadius,
     .effect = Effect::kValues,
     .growth = Growth::kOpenEnded,
     .uses = {KeyUse::kWhole, KeyUse::kPresence},
     .traits = kReturnsValues,
     .since = "3.2.0",
     .summary = "Returns or stores the members of a geospatial index within a radius of a point.",
     .complexity = "O(N + log M), N: places in the boxes around the circle, M: members of the set",
     .arguments = "key:key@0 longitude:double latitude:double radius:double unit:oneof{m:pure-token=M "
                  "km:pure-token=KM ft:pure-token=FT mi:pure-token=MI} withcoord?:pure-token=WITHCOORD "
                  "withdist?:pure-token=WITHDIST withhash?:pure-token=WITHHASH count?:block{count:integer=COUNT "
                  "any?:pure-token=ANY>6.2.0} order?:oneof{asc:pure-token=ASC desc:pure-token=DESC} "
                  "store?:oneof{storekey:key@1=STORE|key "
                  "storedistkey:key@2=STOREDIST|key}",
     .history = "6.2.0 `ANY`.\n7.0.0 Uppercase units.",
     .deprecated = "6.2.0 `GEOSEARCH` and `GEOSEARCHSTORE` with the `BYRADIUS` argument"},
    {.id = CommandId{232},
     .name = "georadius_ro",
     .arity = -6,
     .flags = kReadonly,
     .categories = kGeo,
     .keys = "RO access @1 0:1:0",
     .handler = georadius_ro,
     .since = "3.2.10",
     .summary = "Returns the members of a geospatial index within a radius of a point.",
     .complexity = "O(N + log M), N: places in the boxes around the circle, M: members of the set",
     .arguments = "key:key@0 longitude:double latitude:double radius:double unit:oneof{m:pure-token=M "
                  "km:pure-token=KM ft:pure-token=FT mi:pure-token=MI} withcoord?:pure-token=WITHCOORD "
                  "withdist?:pure-token=WITHDIST withhash?:pure-token=WITHHASH count?:block{count:integer=COUNT "
                  "any?:pure-token=ANY>6.2.0} order?:oneof{asc:pure-token=ASC desc:pure-token=DESC}",
     .history = "6.2.0 `ANY`.",
     .deprecated = "6.2.0 `GEOSEARCH` with the `BYRADIUS` argument"},
    {.id = CommandId{233},
     .name = "georadiusbymember",
     .arity = -5,
     .flags = kWrite | kDenyOom,
     .categories = kGeo,
     .keys = "RO access @1 0:1:0; OW update STORE/5 0:1:0; OW update STOREDIST/5 0:1:0",
     .find_keys = find_georadius_keys,
     .handler = georadiusbymember,
     .effect = Effect::kValues,
     .growth = Growth::kOpenEnded,
     .uses = {KeyUse::kWhole, KeyUse::kPresence},
     .traits = kReturnsValues,
     .since = "3.2.0",
     .summary = "Returns or stores the members of a geospatial index within a radius of a given member.",
     .complexity = "O(N + log M), N: places in the boxes around the circle, M: members of the set",
     .arguments = "key:key@0 member:string radius:double unit:oneof{m:pure-token=M km:pure-token=KM ft:pure-token=FT "
                  "mi:pure-token=MI} withcoord?:pure-token=WITHCOORD withdist?:pure-token=WITHDIST "
                  "withhash?:pure-token=WITHHASH count?:block{count:integer=COUNT any?:pure-token=ANY} "
                  "order?:oneof{asc:pure-token=ASC desc:pure-token=DESC} store?:oneof{storekey:key@1=STORE|key "
                  "storedistkey:key@2=STOREDIST|key}",
     .history = "7.0.0 Uppercase units.",
     .deprecated = "6.2.0 `GEOSEARCH` and `GEOSEARCHSTORE` with the `BYRADIUS` and `FROMMEMBER` arguments"},
    {.id = CommandId{234},
     .name = "georadiusbymember_ro",
     .arity = -5,
     .flags = kReadonly,
     .categories = kGeo,
     .keys = "RO access @1 0:1:0",
     .handler = georadiusbymember_ro,
     .since = "3.2.10",
     .summary = "Returns the members of a geospatial index within a radius of a given member.",
     .complexity = "O(N + log M), N: places in the boxes around the circle, M: members of the set",
     .arguments = "key:key@0 member:string radius:double unit:oneof{m:pure-token=M km:pure-token=KM ft:pure-token=FT "
                  "mi:pure-token=MI} withcoord?:pure-token=WITHCOORD withdist?:pure-token=WITHDIST "
                  "withhash?:pure-token=WITHHASH count?:block{count:integer=COUNT any?:pure-token=ANY} "
                  "order?:oneof{asc:pure-token=ASC desc:pure-token=DESC}",
     .deprecated = "6.2.0 `GEOSEARCH` with the `BYRADIUS` and `FROMMEMBER` arguments"},
    {.id = CommandId{235},
     .name = "geosearch",
     .arity = -7,
     .flags = kReadonly,
     .categories = kGeo,
     .keys = "RO access @1 0:1:0",
     .handler = geosearch,
     .since = "6.2.0",
     .summary = "Returns the members of a geospatial index that lie within a circle, a box or a polygon.",
     .complexity = "O(N + log M), N: places in the boxes around the area, M: members of the set",
     .arguments = "key:key@0 from?:oneof{member:string=FROMMEMBER "
                  "longitude_latitude:block=FROMLONLAT{longitude:double latitude:double}} "
                  "by:oneof{circle:block{radius:double=BYRADIUS unit:oneof{m:pure-token=M km:pure-token=KM "
                  "ft:pure-token=FT mi:pure-token=MI}} box:block{width:double=BYBOX height:double "
                  "unit:oneof{m:pure-token=M km:pure-token=KM ft:pure-token=FT mi:pure-token=MI}} "
                  "polygon:block=BYPOLYGON>9.0.0{num-vertices:integer "
                  "vertex*:block{longitude:double latitude:double}}} "
                  "order?:oneof{asc:pure-token=ASC desc:pure-token=DESC} count?:block{count:integer=COUNT "
                  "any?:pure-token=ANY} withcoord?:pure-token=WITHCOORD withdist?:pure-token=WITHDIST "
                  "withhash?:pure-token=WITHHASH",
     .history = "7.0.0 Uppercase units."},
    {.id = CommandId{236},
     .name = "geosearchstore",
     .arity = -8,
     .flags = kWrite | kDenyOom,
     .categories = kGeo,
     .keys = "OW update @1 0:1:0; RO access @2 0:1:0",
     .handler = geosearchstore,
     .effect = Effect::kValues,
     .growth = Growth::kOpenEnded,
     .uses = {KeyUse::kPresence, KeyUse::kSelected},
     .since = "6.2.0",
     .summary = "Stores the members of a geospatial index that lie within a circle, a box or a polygon.",
     .complexity = "O(N + log M), N: places in the boxes around the area, M: members of the set",
     .arguments = "destination:key@0 source:key@1 from?:oneof{member:string=FROMMEMBER "
                  "longitude_latitude:block=FROMLONLAT{longitude:double latitude:double}} "
                  "by:oneof{circle:block{radius:double=BYRADIUS unit:oneof{m:pure-token=M km:pure-token=KM "
                  "ft:pure-token=FT mi:pure-token=MI}} box:block{width:double=BYBOX height:double "
                  "unit:oneof{m:pure-token=M km:pure-token=KM ft:pure-token=FT mi:pure-token=MI}} "
                  "polygon:block=BYPOLYGON>9.0.0{num-vertices:integer "
                  "vertex*:block{longitude:double latitude:double}}} "
                  "order?:oneof{asc:pure-token=ASC desc:pure-token=DESC} count?:block{count:integer=COUNT "
                  "any?:pure-token=ANY} storedist?:pure-token=STOREDIST",
     .history = "7.0.0 Uppercase units.",
     .differs = "With STOREDIST, the last digits of a distance may differ from those of Redis."},
};

}  // namespace redraft::commands
