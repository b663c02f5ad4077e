#include "tests/scripting/script_generator.h"

#include <map>
#include <string_view>
#include <vector>

namespace redraft::scripting {
namespace {

// The alternatives of one symbol, separated by '|'. "@x" stands for the symbol x, and "@F" for a library function.
struct RuleText {
  char symbol;
  std::string_view leaves;  // the only choices at the maximum depth
  std::string_view others = {};
};

constexpr RuleText kRuleTexts[] = {
    // A variable.
    {'v', "a|b|c|d"},
    // A number.
    {'n',
     "1|0|2|3|-1|-2|7|20|31|32|64|199|200|250|1000|7990|7998|8000|20000|0.5|-0|2^31-1|2^31|-2^31|-2^31-1|2^32|2^53|"
     "2^63|-2^63|1e308|1/0|-1/0|0/0",
     "#@t|#@s|(@n + @n)|(@n * @n)|(@n % @n)|(@n ^ @n)|(- @n)|select('#', @A)|collectgarbage('count')"},
    // A count that keeps most loops and strings within the budgets.
    {'k', "1|0|2|5|17|40|199|260|3000"},
    // A string.
    {'s',
     R"('x'|''|'abc abc'|'12'|'0x1f'|'1e999'|'\0'|'a\0b'|'\r\n+OK\r\n'|'\255\254'|'-ERR x'|'err'|'kv'|KEYS[1]|ARGV[1])",
     "(@s):rep(@k)|(@s .. @s)|(@s .. (@n))|tostring(@e)|@p|@j|@m|(@s):sub(@n, @n)|string.dump(@f)|"
     "(@s):gsub(@p, @r)|string.format(@o .. @o, @e, @e)|cjson.encode(@e)|cmsgpack.pack(@A)|struct.pack(@u, @A)|"
     "table.concat(@t, @s)"},
    // 'p' is a Lua pattern, and 'r' is a replacement for gsub.
    {'p', "'.'|''|'x'|'%w+'|'(.-)'|'()'|'^'|'$'|'%b()'|'%f[%a]'|'[^a-c%d]*'|'.?'|'('|')'|'%1'|'['|'%'|'%z'|'(.*)'",
     "(@p .. @p)|(@p .. @p .. @p)|(@p):rep(@k)"},
    {'r', "'y'|'%0%0'|'%1'|'%9'|'%'", "@f|@t|@s"},
    // 'o' is a format for string.format, and 'u' is a format for the struct library.
    {'o', "'%s'|'%d'|'%q'|'%c'|'%5.2s'|'%-099.99f'|'%#x'|'%g'|'%'|'%%'|'%100d'"},
    {'u', "'b'|'>I3'|'<i0'|'i32'|'!8d'|'!3'|'f'|'s'|'Bc0'|'c5'|'x'|'T'|'c2147483647'|'i99999999999'",
     "(@u .. @u)|(@u):rep(@k)"},
    // Pieces of JSON, of MessagePack and of Lua source.
    {'j', R"('1'|'['|']'|'{"a":'|'}'|','|'null'|'"\\ud83d\\ude00"'|'"\\u12'|'-inf'|'[1,{"b":[true]}]'|'"')",
     "(@j .. @j)|(@j .. @j .. @j)|(@j):rep(@k)"},
    {'m', R"('\1'|'\145'|'\129'|'\192'|'\163abc'|'\221\255\255\255\255'|'\219\255\255\255\255'|'\203'|'\222\0\2')",
     "(@m .. @m)|(@m .. @m .. @m)|(@m):rep(@k)"},
    {'l',
     R"('return ...'|'return '|'('|'{'|'do '|' end '|'function f() '|'local x, y '|'[==['|']==]'|'--[['|'"\\9'|)"
     R"('\27Lua'|'x..'|'not '|'\n'|'1e')",
     "(@l .. @l)|(@l .. @l .. @l)|(@l):rep(@k)|@s"},
    // A table.
    {'t', "a|{}|{1, 2, 3}|{3, 'x', nil, 1}|{x = 1, [2^31 - 1] = 2, [-2^31] = 3}|_G|string|KEYS",
     "{@A}|{[@e] = @e, @A}|{err = @e}|{ok = @e}|{map = @t}|{set = @t}|{double = @n}|{big_number = @s}|"
     "{verbatim_string = {format = @s, string = @s}}|setmetatable(@t, @M)|setmetatable({}, @M)|getmetatable(@e)|"
     "cjson.decode(@j)|{cmsgpack.unpack(@m)}|nest(@t, @k)|cjson.new()"},
    // A metatable.
    {'M', "{__mode = 'k'}|{__mode = 'v'}|{__mode = 'kv'}|a", "{@E = @f}|{@E = @f, @E = @e}|{__index = @f}"},
    {'E', "__index|__newindex|__call|__tostring|__concat|__lt|__le|__eq|__add|__unm|__len|__gc|__mode|__metatable"},
    // A function, and a coroutine.
    {'f', "d|error|coroutine.yield|collectgarbage|function(x) error(x) end",
     "@F|@L|@L|coroutine.wrap(@L)|loadstring(@l, @s)|load(@f)|string.gmatch(@s, @p)"},
    {'L', "function(...) return ... end",
     "function(...) @B end|function(a, b, ...) @B end|function(...) return coroutine.yield(@A) end|"
     "function(...) local c = @e return function(...) @B end end|function(...) return (@f)(@A) end"},
    {'c', "c|coroutine.running()", "coroutine.create(@L)"},
    // Any expression, and a list of them.
    {'e', "1|nil|true|false|a|b|c|d|(...)|cjson.null",
     "@n|@n|@s|@s|@t|@t|@f|@c|@C|@C|(@e)[@e]|((@e) .. (@e))|(@e < @e)|(@e == @e)|(@e + @e)|(@e and @e or @e)|(not @e)"},
    {'A', "1|...", "@e|@e|@e, @A|@e, @A|unpack(@t, 1, @n)"},
    // A call.
    {'C', "d(...)|collectgarbage()|collectgarbage('step')",
     "@F(@A)|@F(@A)|@F(@t, @n, @n)|@F(@s, @n, @n)|@F(@n, @n)|@F(@t, @f)|@F(@s, @p, @r)|@F(@e)|pcall(@f, @A)|"
     "xpcall(@f, @f)|@v(@A)|error(@e, @n)|error(@t)|coroutine.resume(@c, @A)|coroutine.yield(@A)|"
     "coroutine.wrap(@L)(@A)|unpack(@t, @n, @n)|table.sort(@t, @f)|table.insert(@t, @n, @e)|next(@t, @e)|"
     "string.find(@s, @p, @n)|struct.unpack(@u, @s, @n)|cmsgpack.unpack_limit(@m, @n, @n)|loadstring(@l)|"
     "collectgarbage('setpause', @n)|collectgarbage('setstepmul', @n)|collectgarbage('step', @n)|"
     "redis.call(@s, @A)|redis.pcall(@s, @A)|redis.setresp(3)|"
     "redis.call('throw')|redis.log(@n, @A)|deep(@k, @f, @A)"},
    // A statement, and a block.
    {'S', "note(a, b)",
     "note(@C)|note(@C)|note(@A)|a = @t|b = @s|c = @c|d = @f|@v = @e|@v[@e] = @e|local @v, @v = @A|"
     "if @e then @B else @B end|for i = 1, @k do @B end|for i = @n, @n, @n do @S break end|"
     "for b, c in pairs(@t) do @B end|for b in @f, @e do @S break end|repeat @S until @e|"
     "for i = 1, @k do a[i] = @e end|note(pcall(@L, @A))"},
    {'B', "return ...", "@S|@S; @B|@S; @B|return @A|return @C"},
    // A script. Most statements are protected, so that the script continues after an error.
    {'P', "return trace",
     "try(function(...) @S end) @P|try(function(...) @S end) try(function(...) @B end) @P|"
     "try(function(...) @S end) try(function(...) @S end) try(function(...) note(@C) end) @P|"
     "try(function(...) note(@C) end) try(function(...) note(@C) end) return {trace, @e}|@S; error(@t)"},
    // What a library does while it is loaded, when it sees no other globals than `redis`.
    {'R', "",
     "redis.register_function(@s, @L) @R|local a = @s; @R|"
     "redis.register_function{function_name = @s, callback = @L, description = @s, flags = {'no-writes'}} @R|"
     "redis.register_function{[@e] = @e, flags = @t}"},
};

constexpr std::string_view kPrelude = R"(
local a, b, c, d = {1, 2, 3}, 'abc', coroutine.create(function(...) return coroutine.yield(...) end), select
local trace = {}
local function note(x, y, z) trace[#trace % 50 + 1] = (tostring(x) .. tostring(y) .. tostring(z)):sub(1, 120) end
local function try(f) note(pcall(f, 1, 'x')) end
local function nest(t, n) for i = 1, n do t = {t} end return t end
local function deep(n, f, ...) if n <= 0 then return f(...) end return select(2, pcall(deep, n - 1, f, ...)) end
)";

struct Rule {
  std::vector<std::string_view> alternatives;
  std::size_t leaves = 0;  // how many of the first alternatives have no symbols
};

void split_alternatives(std::string_view text, std::vector<std::string_view>& alternatives) {
  for (std::size_t bar = 0; bar != std::string_view::npos; text.remove_prefix(bar + 1)) {
    bar = text.find('|');
    alternatives.push_back(text.substr(0, bar));
  }
}

std::map<char, Rule> parse_rules() {
  std::map<char, Rule> rules;
  for (const RuleText& text : kRuleTexts) {
    Rule& rule = rules[text.symbol];
    split_alternatives(text.leaves, rule.alternatives);
    rule.leaves = rule.alternatives.size();
    if (!text.others.empty()) split_alternatives(text.others, rule.alternatives);
  }
  return rules;
}

class Expansion {
 public:
  Expansion(const Choose& choose, std::span<const std::string> functions) : choose_(choose), functions_(functions) {}

  void expand(std::string_view text, int depth) {
    for (std::size_t i = 0; i < text.size(); ++i) {
      text[i] == '@' ? expand_symbol(text[++i], depth) : source.push_back(text[i]);
    }
  }

  std::string source;

 private:
  static constexpr int kDepthMax = 8;
  static constexpr std::size_t kSizeMax = 6000;

  void expand_symbol(char symbol, int depth) {
    static const std::map<char, Rule> kRules = parse_rules();
    if (symbol == 'F') {
      source += functions_[choose_(functions_.size())];
      return;
    }
    const Rule& rule = kRules.at(symbol);
    const bool leaf = depth >= kDepthMax || source.size() > kSizeMax;
    expand(rule.alternatives[choose_(leaf ? rule.leaves : rule.alternatives.size())], symbol == 'P' ? 1 : depth + 1);
  }

  const Choose& choose_;
  std::span<const std::string> functions_;
};

}  // namespace

std::string generate_script(const Choose& choose, std::span<const std::string> functions) {
  Expansion script(choose, functions);
  script.expand(kPrelude, 0);
  script.expand("try(function(...) @S end) @P", 0);
  return script.source;
}

std::string generate_library(const Choose& choose, std::span<const std::string> functions) {
  Expansion library(choose, functions);
  library.expand("redis.register_function('f', function(KEYS, ARGV, ...)", 0);
  library.expand(kPrelude, 0);
  library.expand("@P end) @R", 0);
  return library.source;
}

}  // namespace redraft::scripting
