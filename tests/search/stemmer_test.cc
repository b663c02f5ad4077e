#include <gtest/gtest.h>

#include "base/random.h"
#include "server/search/syntax.h"
#include "server/search/text.h"
#include "tests/search/rig.h"

namespace redraft::search::testing {
namespace {

TEST(Stemming, AWordThatTheLibraryCannotStemStaysAsItIs) {
  Rig rig("LANGUAGE greek SCHEMA t TEXT");
  rig.hset("a", {{"t", "ισαισα ανθρωποι"}});
  rig.hset("b", {{"t", "ανθρωπος"}});
  EXPECT_EQ(rig.keys("ισαισα", "LANGUAGE greek"), "a");
  EXPECT_EQ(rig.keys("ισαισα|ανθρωπου", "LANGUAGE greek"), "a b");
}

// Stemmers act on chains of suffixes, so the words are chains of letters and common endings.
TEST(Stemming, GeneratedWordsHaveTheSameStemWhateverCameBefore) {
  const std::string latin =
      "a e i o u y s n r t l k m d g ' ä é ı ü ő ą ș ç ing ed ies ly heit en er "
      "ement ción mente lar ler nya kan ssa";
  const std::string cyrillic =
      "а е и о у ы я ё й ь н с т в ость ами ого вши ся ејш "
      "ији њ";
  const std::string devanagari =
      "क र त न ह म ा ि ी े ो ं ँ ् ाएं ियों "
      "हरू लाई ेको";
  Fields alphabets = {
      {"arabic", "ا ل و ف ب ك ه م ن ت ي ة أ ـ ً ﻻ ال ون ات هما كم است"},
      {"armenian", "ա ե ի ո ւ ն ր ց ք ներ ում ություն ացնել ից"},
      {"greek",
       "ισα ισ α ε ι ο σ ς ν τ ά ΐ ιζα ισω ιστα ακι ισμο "
       "ματα ουσα αμε αγα ηκα ετε οντασ ιδιο εστε"},
      {"hindi", devanagari},
      {"nepali", devanagari},
      {"russian", cyrillic},
      {"serbian", cyrillic + " " + latin},
      {"tamil",
       "க ப த ம ன ள அ இ எ வ ் ு ை ா ி ோ கள் ும் "
       "த்த க்கு ில்"},
      {"yiddish", "א ע ן ט ס י ו ַ ּ װ גע ער ען ונג הייט דיק"},
  };
  for (const std::string& language :
       split("armenian basque catalan danish dutch english finnish french german greek hungarian indonesian irish "
             "italian lithuanian norwegian portuguese romanian spanish swedish turkish")) {
    alphabets.emplace_back(language, latin);
  }
  Random random(1);
  for (const auto& [language, alphabet] : alphabets) {
    ASSERT_TRUE(parse_language(language).ok()) << language;
    Words pieces = split(alphabet);
    pieces.insert(pieces.end(), {std::string(1, '\0'), "\xff", "𝔞"});
    Stemmer used(language);
    for (int i = 0; i < 5000; ++i) {
      std::string word;
      for (std::uint64_t left = 1 + random.below(i % 50 == 0 ? 50 : 5); left > 0; --left) {
        word += pieces[random.below(pieces.size())];
      }
      const std::string_view stem = used.stem(word);
      ASSERT_FALSE(stem.empty()) << language << " " << word;
      ASSERT_EQ(stem, Stemmer(language).stem(word)) << language << " " << word;
    }
  }
}

}  // namespace
}  // namespace redraft::search::testing
