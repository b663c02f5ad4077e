#include "tests/search/fuzz_body.h"

#include "base/check.h"
#include "server/search/scan/explain.h"
#include "tests/search/rig.h"

namespace redraft::search::testing {

bool check_search_input(std::string_view input) {
  const std::size_t line_end = std::min(input.find('\n'), input.size());
  const Result<Definition> definition =
      parse_create(views_of(joined({"FT.CREATE", "idx"}, split(input.substr(0, line_end), '\t'))));
  if (!definition) return false;
  const Words stored = create_arguments(*definition);
  ensure(create_arguments(*parse_create(views_of(stored))) == stored, "a definition survives its stored form");

  Rig rig(*definition);
  rig.hset("a", {{"t", "hello running world"}, {"g", "x,Y z,"}, {"n", "1"}, {"p", "1,2"}, {"v", "12345678"}});
  rig.hset("b", {{"t", std::string(input)}, {"g", std::string(input)}, {"n", "-2.5"}});
  rig.set_json("c", R"({"t":["hello","wörld"],"g":[true,"x"],"n":[1,2],"p":"1,2","v":[1,2]})");
  rig.set_json("d", R"({"t":"","g":null,"n":{}})");
  const Words search = joined({"FT.SEARCH", "idx"}, split(input.substr(std::min(line_end + 1, input.size())), '\t'));
  const resp::Reply whole = rig.run(search);
  if (whole.type != resp::Reply::Type::kError) {
    const Result<std::string> tree = explain_search(*definition, views_of(search));
    ensure(tree ? tree->ends_with('\n') : tree.error().message.find("explanation") != std::string::npos,
           "every valid query can be explained, up to a size");
  }
  rig.steps = 1;
  ensure(rig.run(search) == whole, "the size of the slices does not change a reply");
  rig.protocol = resp::Writer::Protocol::kResp3;
  ensure(rig.run({"FT.INFO", "idx"}).type == resp::Reply::Type::kMap, "every index can be described");
  return whole.type != resp::Reply::Type::kError;
}

}  // namespace redraft::search::testing
