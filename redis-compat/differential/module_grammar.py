"""Seeded commands for modules.py: searches, aggregations, cursors, options and Bloom filters.

Keys are written in the order of their names, so that Redis's order of documents is redraft's order of keys. The
generator avoids the inputs that docs/reference/differences.md lists under "Search".
"""

import random
import re
import struct
from collections.abc import Callable, Iterator
from typing import NamedTuple, TypeVar

T = TypeVar("T")

# Parts of the comparison that `--with` switches on.


class Step(NamedTuple):
    """`check` names a comparison in modules.py. The words are Latin-1 text, one character for each byte."""

    check: str
    protocol: int
    words: list[str]


def utf8(text: str) -> str:
    return text.encode().decode("latin-1")


WORDS = ("run running runs runner walk walked walking city cities red green blue bottle bottles steel water apple "
         "apples hello world snake_case 42 7 x1").split() + [utf8("über"), utf8("Ärger")]
STOP_WORDS = ("the", "is", "of", "and")
FOREIGN_WORDS = {"german": ("haus", utf8("häuser"), "laufen", "laufend"), "spanish": ("casa", "casas", "corriendo")}
NAMES = ("John", "jon", "Smith", "Smyth", "Philip", "Filip", "Anna", "ANNE", "Zoe", utf8("Émile"))
TAGS = ("NYC", "nyc", "LA", "new york", "San Jose del Monte", "a-b", "a.b", "me@x.org", "it's", 'say "hi"', "x|y",
        "{z}", "$5", "1.5", "-3", "007", "back\\slash", "star*", "the", "w", "50%", utf8("Zürich"))
NUMBERS = ("0", "1", "02", "2.50", "-3", "+4", "5.0", "1e1", "12", "0.1", "100", "1234567.1234567", "9007199254740992")
SCORERS = ("BM25STD", "BM25STD.TANH", "TFIDF", "TFIDF.DOCNORM", "DISMAX", "DOCSCORE", "BM25")
DOCUMENTS = 24
SCHEMA = ("t TEXT body AS b TEXT WEIGHT 2 name TEXT SORTABLE g TAG c TAG CASESENSITIVE s TAG SEPARATOR ; SORTABLE "
          "raw TAG SORTABLE UNF e TAG INDEXEMPTY INDEXMISSING n NUMERIC u NUMERIC SORTABLE count AS k NUMERIC "
          "ts NUMERIC p GEO v VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2")
TIME_PATTERNS = ("%Y-%m-%d", "%FT%TZ", "%d/%m/%y %H:%M", "%b %e, %Y", "%A %j", "%H:%M:%S", "%s", "%Y", "%I %p",
                 "%Y-%m", "%Q %d", "", "100%", "%D %z")
TIME_TEXTS = ("2024-02-29", "2024-02-29T12:34:56Z", "01/02/03 04:05", "Mar 5, 1999", "12:34:56", "2020", "1700000000",
              "2024-13-01", "03 PM", "02/29/24 +0130", "")


class Generator:
    def __init__(self, seed: int) -> None:
        self.random = random.Random(seed)
        self.dialect = 2
        self.parameters: list[str] = []
        self.texts: list[list[str]] = []
        self.words = [*WORDS, *(word for words in FOREIGN_WORDS.values() for word in words)]

    def pick(self, *choices: T) -> T:
        return self.random.choice(choices)

    def one_in(self, count: int) -> bool:
        return self.random.randrange(count) == 0

    def some(self, make: Callable[[], T], most: int) -> list[T]:
        return [make() for _ in range(self.random.randint(1, most))]

    def steps(self, count: int) -> Iterator[Step]:
        yield Step("exact", 2, ["FLUSHALL"])
        yield from (Step("exact", 2, words) for words in self.data())
        for _ in range(count):
            self.dialect = self.pick(1, 2, 2, 2, 3, 4)
            self.parameters = []
            make = self.pick(self.search, self.search, self.search, self.page, self.calculation, self.calculation,
                             self.pipeline, self.pipeline, self.bloom, self.ranking, self.ranking)
            check, words = make()
            yield Step(check, self.pick(2, 2, 3), words)
        yield from self.options()

    # ---- Data

    def data(self) -> Iterator[list[str]]:
        rules = ["SCORE_FIELD", "rank"] if self.one_in(3) else []
        rules += ["LANGUAGE_FIELD", "language"] if self.one_in(2) else []
        rules += ["FILTER", self.pick("substr(@__key,0,-1)!='doc:1'", "!@u==3", "contains(@__key,'0')<2")
                  ] if self.one_in(4) else []
        schema = SCHEMA.replace("name TEXT", "name TEXT PHONETIC dm:en") if self.one_in(2) else SCHEMA
        yield ["FT.CREATE", "i", "PREFIX", "1", "doc:", *rules, "SCHEMA", *schema.split()]
        yield ["FT.CREATE", "one-field", "PREFIX", "1", "doc:", "SCHEMA", "t", "TEXT"]
        for i, unique in enumerate(self.random.sample(range(DOCUMENTS), DOCUMENTS)):
            self.texts.append(self.some(lambda: self.pick(*self.words, "the"), 7))
            optional = {
                "t": self.pick(" ", ", ", ". ").join([*self.texts[-1], "end"]),
                "body": " ".join([*self.some(lambda: self.pick(*self.words), 4), "end"]),
                "g": self.pick(",", " , ").join(self.some(lambda: self.pick(*TAGS), 3)),
                "c": self.pick(*TAGS), "e": self.pick("", "x", "y"), "n": self.pick(*NUMBERS),
                "p": f"{self.random.randint(0, 20) / 10},{self.random.randint(0, 20) / 10}",
                "extra": self.pick("7", "10", "x, y", "y", ""), "rank": self.pick("0.5", "0.25", "1"),
                "language": self.pick("english", *FOREIGN_WORDS)}
            fields = {name: value for name, value in optional.items() if not self.one_in(6)}
            fields.update(name=self.pick(*NAMES), s=self.pick("Red", "red", "Blue", "a;B"), raw=self.pick("Up", "up"),
                          u=self.pick("%d", "%02d", "%d.0") % unique, count=self.pick("1", "02", "3.5", "10"),
                          ts=str(self.random.randrange(2_000_000_000)), v=self.vector(unique, 0))
            yield ["HSET", f"doc:{i:02}", *(word for pair in fields.items() for word in pair)]

    @staticmethod
    def vector(x: float, y: float) -> str:
        return struct.pack("<ff", x, y).decode("latin-1")

    # ---- Queries

    def parameter(self, value: str) -> str:
        self.parameters += [f"p{len(self.parameters)}", value]
        return "$" + self.parameters[-2]

    def maybe_parameter(self, value: str) -> str:
        return self.parameter(value) if self.dialect > 1 and self.one_in(6) else value

    def word(self) -> str:
        word = self.pick(*self.words, *NAMES)
        return word.upper() if word.isascii() and self.one_in(8) else word

    def distinct_words(self) -> list[str]:
        """Returns words of one document. Redis lets one word of a document match several words of a query."""
        return list({word[:3]: word for word in self.pick(*self.texts)}.values())

    def text(self, depth: int) -> str:
        word = self.pick("hello", "world", "steel", "water")  # Redis accepts some words beyond a fuzzy distance
        kind = self.random.randrange(14 if depth > 0 else 10)
        if kind == 0:
            return self.pick(word[:3] + "*", "*" + word[-3:], f"*{word[1:3]}*")
        if kind == 1:
            return self.pick("%{}%", "%%{}%%").format(word[:2] + word[3:])
        if kind == 2 and self.dialect > 1:
            return self.pick(f"w'{word[0]}?{word[2:]}'", f"w'{word[:2]}*{word[-1]}'", f'"{word[:3]}"*',
                             f"*'{word[-3:]}'", self.parameter(word[:3]) + "*")
        if kind == 3:
            words = [word for word in self.distinct_words() if word not in STOP_WORDS] or [word]
            start = self.random.randrange(len(words))
            return self.pick('"{}"', '"{}"', "'{}'").format(" ".join(words[start:start + self.pick(1, 2, 3)]))
        if kind == 4:
            return f"{self.word()} {self.pick(*STOP_WORDS)}"
        if kind < 10:
            return self.maybe_parameter(self.word())
        return self.combine(lambda: self.text(depth - 1))

    def combine(self, operand: Callable[[], str]) -> str:
        form = self.pick("{} {}", "{} {}", "{}|{}", "{} | {}", "({} {})", "({}|{})", "{} -{}", "-{} {}", "-({})",
                         "{} ~{}", "({})=>{{$weight:2}}")
        operands = [operand(), operand()]
        if self.dialect == 1 and "|" in form and operands[0].endswith("}"):
            operands[0] = f"({operands[0]})"
        return form.format(*(f"({text})" if text[0].isdigit() and "-" in form else text for text in operands))

    def tag(self, field: str) -> str:
        tag = self.pick(*TAGS, "red", "up")
        escaped = re.sub(r"([ -/:-@\[-^`{-~])", r"\\\1", tag)
        kind = self.random.randrange(10)
        if kind < 3 and self.dialect > 1:
            quote = self.pick("'", '"')
            return quote + tag.replace("\\", "\\\\").replace(quote, "\\" + quote) + quote
        if kind == 3 and self.dialect > 1:
            return self.parameter(self.pick(tag, escaped) if "\\" not in tag else escaped)
        if kind == 4:
            return self.pick("ne*", "*ork", "*an*", "NY*", "me\\@*", *(
                ("w'n?c'", "w'*o*'", '"new y"*', "*'x.org'", "w\"N*\"") if self.dialect > 1 else ()))
        if kind == 5 and field != "c":
            return self.pick("new york", " new york ", "'nyc'", "1.5", "-3", "007", "San Jose del Monte")
        return escaped

    def bound(self) -> str:
        return self.pick("", "", "(") + self.maybe_parameter(self.pick("0", "1", "2", "2.5", "5", "-3", "1e1"))

    def clause(self, depth: int) -> str:
        kind = self.random.randrange(15 if depth > 0 else 10)
        number = self.pick("n", "u", "k")
        if kind < 3:
            field = self.pick("g", "g", "g", "c", "s", "raw")
            return f"@{field}:{{{self.pick('|', ' | ').join(self.some(lambda: self.tag(field), 2))}}}"
        if kind == 3:
            return f"@{number}:[{self.pick(self.bound(), '-inf')} {self.pick(self.bound(), '+inf', 'inf', '20')}]"
        if kind == 4 and self.dialect > 1:
            operator = self.pick("==", "!=", "<", "<=", ">", ">=")
            return self.pick(f"@{number}{operator}{self.maybe_parameter('2')} ", f"@{number}:[2]", "ismissing(@e)",
                             '@e:{""}', "@e:{''|x}")
        if kind == 5:
            return self.pick(f"@p:[1 1 {self.pick('50 km', '90000 m', '70 mi')}]", "@unknown:{x}", "@unknown:[1 2]",
                             "@unknown:red")
        if kind == 6 and depth > 0:
            return "|".join(self.some(lambda: self.text(0), 4)) + " " + self.clause(0)
        if kind < 8:
            return f"@{self.pick('t', 'b', 't|b')}:{self.pick('{}', '({})').format(self.text(1))}"
        if kind < 10:
            return self.text(1)
        return self.combine(lambda: self.clause(depth - 1))

    def query_options(self) -> list[str]:
        parameters = ["PARAMS", str(len(self.parameters)), *self.parameters] if self.parameters else []
        return [*parameters, "DIALECT", str(self.dialect)]

    # ---- FT.SEARCH

    def search(self) -> tuple[str, list[str]]:
        """Compares which documents match."""
        index, query = "i", self.clause(2)
        options = self.pick([], [], [], [], ["VERBATIM"], ["INFIELDS", "1", "b"], ["FILTER", "n", "(1", "12"],
                            ["INKEYS", "3", "doc:01", "doc:02", "none"], ["GEOFILTER", "p", "1", "1", "80", "km"])
        if "GEOFILTER" in options and re.search("[\"']", query):
            options = []  # Redis makes the filter a part of a phrase, which then never matches
        if self.one_in(12):
            words = [word for word in self.distinct_words() if not word.isdigit()] or ["red"]
            index, query = "one-field", " ".join(self.random.sample(words, min(len(words), self.pick(2, 3))))
            options = ["VERBATIM", "SLOP", self.pick("0", "1", "2"), *self.pick([], ["INORDER"])]
        if self.one_in(8):
            options = [*options, "LANGUAGE", self.pick(*FOREIGN_WORDS)]
        return "hits", ["FT.SEARCH", index, query, "NOCONTENT", "LIMIT", "0", "100", *options, *self.query_options()]

    def ranking(self) -> tuple[str, list[str]]:
        """Compares scores. Redis 8.0 miscounts a union inside an intersection, and a word with its stem is one."""
        self.dialect = max(self.dialect, 2)
        scorer, options = self.pick(*SCORERS), self.pick([], [], ["LANGUAGE", self.pick(*FOREIGN_WORDS)])

        def tags() -> str:
            return "@g:{" + "|".join(self.random.sample(("NYC", "LA", "007", "w"), self.pick(1, 2))) + "}"

        def weighted(text: str) -> str:
            return f"(({text})=>{{$weight: {self.pick(0.5, 2, 7)}}})" if self.one_in(4) else text

        def known_word() -> str:
            return self.pick(*(word for text in self.texts for word in text if word not in STOP_WORDS))

        def operand() -> str:
            """Redis drops the weight of a group of which the index has only one word."""
            word = self.pick("running", "walked", "bottle", "apples", "steel")
            patterns = [] if uses_distance else [word[:3] + "*", "*" + word[-3:], f"%{word}%"]
            return weighted(self.pick(self.word(), self.word(), f"({known_word()}|end)", *patterns))

        uses_distance = scorer in ("TFIDF", "TFIDF.DOCNORM", "BM25")
        query = "|".join([*self.some(operand, 3), known_word(), known_word()])
        if self.one_in(4):
            words = [word for word in self.distinct_words() if word.isalpha() and word not in STOP_WORDS] or ["red"]
            query, options = " ".join(words[:2]), ["VERBATIM"]
        if uses_distance:  # Redis counts positions differently across fields
            index, query = "one-field", self.pick(query, f"~({query})")
        else:
            index, query = "i", self.pick(query, f"@b:({query})", f"~({query})", "*", weighted(tags()),
                                          f"{tags()} | ({query})", "@g:{NYC} ~@s:{red} @u:[2 20]")
        return "hits", ["FT.SEARCH", index, query, "NOCONTENT", "LIMIT", "0", "100", "WITHSCORES", "SCORER", scorer,
                        *options, *self.query_options()]

    def columns(self, prefix: str) -> list[str]:
        names = self.random.sample(("t", "b", "body", "name", "g", "s", "raw", "n", "u", "k", "count", "extra", "p",
                                    "__key", "none", "rank", "e"), self.random.randint(1, 4))
        words = [word for name in names for word in (prefix + name, *(["AS", name + "2"] if self.one_in(6) else []))]
        return [str(len(words)), *words]

    def page(self) -> tuple[str, list[str]]:
        """Compares the order and the contents. Only `u` has no ties, which Redis reverses for DESC."""
        self.dialect = min(self.dialect, 3)
        query = self.pick("*", "@u:[3 15]", "@s:{red}")
        order = self.pick(["u"], ["u", "DESC"], ["n", "ASC"], ["k"], ["name"], ["s"], ["raw"], ["g"], ["b"])
        if self.dialect > 1 and self.one_in(6):
            query = f"({query})=>[KNN 5 @v {self.parameter(self.vector(self.random.randrange(20) + 0.25, 1))} AS d]"
            order = self.pick(["d"], ["d", "DESC"], ["u"])
        options = ["SORTBY", *order, *self.pick([], [], ["WITHSORTKEYS"]),
                   *self.pick(["LIMIT", "0", "0"], ["LIMIT", "2", "3"], ["LIMIT", "20", "9"], ["LIMIT", "0", "2"])]
        if self.one_in(8):
            options[-3:] = ["NOCONTENT"]
        elif not self.one_in(5):
            options += ["RETURN", *self.columns("")]
        elif "WITHSORTKEYS" in options:
            options.remove("WITHSORTKEYS")  # Redis would take the key from the stored text
        return "page", ["FT.SEARCH", "i", query, *options, *self.query_options()]

    # ---- FT.AGGREGATE

    def number(self, depth: int) -> str:
        if depth == 0 or self.one_in(4):
            return self.anything() if self.one_in(12) else self.pick("@u", "@k", "0", "1", "2", "-2", "3.5", "1e2")
        form = self.pick(
            "{n} + {n}", "{n} - {n}", "{n}*{n}", "{n}/{n}", "{n} % {n}", "{n}^{n}", "({n} + {n})", "({n} < {n})",
            "({n} == {n})", "({n} >= {n})", "({n} != {s})", "({s} <= {s})", "({s} == {s})", "({n} > {s})",
            "({n} && {n})", "({n} || {s})", "(!{n})", "(!{n} == {n})", "(!{n} && {s})", "abs({n})", "ceil({n})",
            "floor({n})", "sqrt({n})", "log({n})", "log2({n})", "exp({n})", "strlen({s})", "contains({s}, {s})",
            "startswith({s}, {s})", "to_number({s})", "exists({a})", "(exists(@n) && @n > 2)", "day({t})", "hour({t})",
            "minute({t})", "month({t})", "year({t})", "dayofweek({t})", "dayofmonth({t})", "dayofyear({t})",
            "monthofyear({t})", "parsetime({x}, {f})", "parsetime(timefmt(@ts), '%FT%TZ')",
            "geodistance({g}, {g})", "geodistance({g}, 1, 2)", "geodistance(@k, 1, 2.5, @u)")
        return self.fill(form, depth - 1)

    def string(self, depth: int) -> str:
        if depth == 0 or self.one_in(3):
            return self.anything() if self.one_in(12) else self.pick(
                "@name", "@s", "'NYC'", '"banana"', "'ana'", "'a'", "''", "'12'", "' 1'", r"'it\'s'", "'a, b,,c'")
        form = self.pick("upper({s})", "lower({s})", "substr({s}, {i}, {i})", "substr({s}, {i}, {i})", "to_str({n})",
                         "format('%s-%s', {s}, {n})", "format('%s%%', {a})", "format({f}, {s})", "timefmt({t})",
                         "timefmt({t}, {f})")
        return self.fill(form, depth - 1)

    def anything(self) -> str:
        return self.pick("@n", "@extra", "@name", "@u", "upper(1)", "'x'", "'3'", "split('a,b')", "+inf", "@none")

    def fill(self, form: str, depth: int) -> str:
        makers: dict[str, Callable[[], str]] = {
            "n": lambda: self.number(depth), "s": lambda: self.string(depth), "a": self.anything,
            "i": lambda: self.pick("0", "1", "2", "-1", "-2", "-9", "9", "1.5", "@k", "'1'"),
            "t": lambda: self.pick("@ts", "@ts", "0", "-1", "-86400.5", "59.9", "'3600'", "@name"),
            "f": lambda: f"'{self.pick(*TIME_PATTERNS)}'", "x": lambda: f"'{self.pick(*TIME_TEXTS)}'",
            "g": lambda: self.pick("@p", "'1.5,2'", "'0 0'", "'13.4,52.5'", "'nowhere'")}
        return re.sub(r"\{(\w)\}", lambda match: makers[match[1]](), form)

    def calculation(self) -> tuple[str, list[str]]:
        """Compares one expression on two documents."""
        expression = self.pick(self.number(2), self.number(1), self.string(2),
                               self.fill(self.pick("split({s})", "split({s}, 'a', 'bn')"), 1))
        first = self.random.randrange(DOCUMENTS - 1)
        used = sorted(set(re.findall(r"@\w+", expression)) - {"@name", "@u"})
        return "rows", ["FT.AGGREGATE", "i", f"@u:[{first} {first + 1}]", "LOAD", str(len(used)), *used,
                        "APPLY", expression, "AS", "r"]

    def reducer(self, name: str) -> list[str]:
        field = self.pick("@n", "@u", "@k", "@name", "@s", "@e")
        call = self.pick(["COUNT"], *([kind, field] for kind in (
            "SUM", "AVG", "MIN", "MAX", "STDDEV", "COUNT_DISTINCT", "TOLIST", "FIRST_VALUE")),
            ["QUANTILE", field, self.pick("0", "0.25", "0.5", "0.9", "1")],
            ["FIRST_VALUE", field, "BY", self.pick("@u", "@n"), self.pick("ASC", "DESC")])
        return ["REDUCE", call[0], str(len(call) - 1), *call[1:], *([] if self.one_in(6) else ["AS", name])]

    def pipeline(self) -> tuple[str, list[str]]:
        self.dialect = min(self.dialect, 3)
        words = ["FT.AGGREGATE", "i", self.pick("*", "*", "@s:{red}", "@u:[99 100]")]
        limit = self.pick([], [], ["LIMIT", "0", "4"], ["LIMIT", "3", "12"])
        step = self.pick([], ["FILTER", "@u % 3"], ["APPLY", "@u * 2", "AS", self.pick("w", "u")],
                         ["APPLY", "upper(@name)", "AS", "name"])
        check = "sequence"
        if self.one_in(2):
            keys = self.random.sample(("@s", "@e", "@k", "@raw", "@name", "@c"), self.pick(0, 1, 1, 2))
            if self.one_in(6):
                step, keys = ["LOAD", "1", "@s", "APPLY", "split(@s, ';')", "AS", "part"], ["@part"]
            words += [*step, *(["SORTBY", "1", "@u"] if self.one_in(8) else []), "GROUPBY", str(len(keys)), *keys]
            words += [word for name in "xy" for word in self.reducer(name)]
            if keys and self.one_in(3):
                words += self.pick(["FILTER", f"exists({keys[0]})"], ["FILTER", f"{keys[0]} != 'x'"],
                                   ["APPLY", f"upper({keys[0]})", "AS", "z"])
            if keys and self.one_in(2):
                order = [word for key in keys for word in (key, self.pick("ASC", "DESC"))]
                words += ["SORTBY", str(len(order)), *order, *limit]
            else:
                check = "rows"
        else:
            words += self.pick([], ["LOAD", *self.columns("@")], ["LOAD", *self.columns("")])
            order = self.pick([], [], ["@n", "DESC"], ["@name", "ASC"], ["@k", "ASC"])
            order += ["@u", self.pick("ASC", "DESC")]
            most = self.pick("3", "15", "1" if limit else "0")
            sort = ["SORTBY", str(len(order)), *order, *self.pick([], [], ["MAX", most])]
            if self.one_in(4):
                sort = []
                check = "sizes" if limit else "sequence"
                if not limit and len(words) == 3 and "name" not in step:
                    words[2:] = ["@u:[5 6]", "LOAD", "*"]
                if limit and "FILTER" in step:
                    limit, step = step + limit, []
            words += [word for part in self.random.sample([sort, step, limit], 3) for word in part]
        if self.one_in(4):
            words += ["WITHCURSOR", "COUNT", self.pick("1", "2", "4", "5", "10")]
        return check, [*words, *self.query_options()]

    # ---- Options and Bloom filters

    def options(self) -> Iterator[Step]:
        for name, option, value, usual in (
                ("search-default-dialect", "DEFAULT_DIALECT", self.pick("2", "3", "5", "x"), "1"),
                ("search-cursor-max-idle", "CURSOR_MAX_IDLE", self.pick("1000", "0"), "300000"),
                ("search-min-prefix", "MINPREFIX", self.pick("1", "0"), "2"),
                ("search-max-prefix-expansions", "MAXPREFIXEXPANSIONS", "1000", "200"),
                ("search-max-search-results", "MAXSEARCHRESULTS", "20000", "1000000")):
            for words in (["CONFIG", "SET", name, value], ["FT.CONFIG", "GET", option],
                          ["FT.SEARCH", "i", "-red apple", "LIMIT", "0", "0"], ["FT.CONFIG", "SET", option, usual],
                          ["CONFIG", "GET", name]):
                yield Step("value", 2, words)

    def bloom(self) -> tuple[str, list[str]]:
        def item() -> str:
            return str(self.random.randrange(40))

        key = self.pick("bf:a", "bf:b", "bf:c", "bf:d", "doc:00")
        rate = self.pick("0.01", "0.001", "0.2", "0.5", "0.1", "0", "1", "x")
        capacity = self.pick("1", "2", "5", "100", "3", "0", "-1", "x")
        growth = self.pick([], [], ["NONSCALING"], ["EXPANSION", self.pick("0", "1", "4", "-1", "x")], ["EXPANSION"],
                           ["NONSCALING", "EXPANSION", "2"])
        if key == "bf:a":
            growth = self.pick([], ["EXPANSION", "4"])  # a dump has no expansion for a filter that does not scale
        insert = self.pick([], ["NOCREATE"], ["CAPACITY", capacity], ["ERROR", rate, "CAPACITY", capacity])
        return "exact", self.pick(
            ["BF.RESERVE", key, rate, capacity, *growth], ["BF.RESERVE", key, rate, capacity, *growth],
            ["BF.ADD", key, item()], ["BF.MADD", key, *self.some(item, 8)], ["BF.EXISTS", key, item()],
            ["BF.MEXISTS", key, *self.some(item, 8)], ["BF.CARD", key], ["BF.INFO", key], ["DEL", "bf:a", "bf:b"],
            ["BF.INFO", key, self.pick("CAPACITY", "size", "FILTERS", "ITEMS", "EXPANSION", "other")],
            ["BF.INSERT", key, *insert, *growth[-2:], "ITEMS", *self.some(item, 6)],
            ["BF.INSERT", key, *insert, "ITEMS"],
            ["BF.SCANDUMP", "bf:a", self.pick("0", "1", "9", "x")],
            ["BF.LOADCHUNK", key, self.pick("1", "2", "x"), "x"], ["TYPE", key])
