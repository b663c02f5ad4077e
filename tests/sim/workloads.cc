#include "tests/sim/workloads.h"

#include "tests/sim/node.h"

#include "resp/number.h"

// The workloads with a life of their own: expiry, pops, pipelines, fragments.

namespace redraft::sim {

using Type = resp::Reply::Type;

// ---- Expiry

void Expiry::step(Client& client, std::function<void()> done) {
  if (keys_.empty() || client.random().chance(1, 3)) {
    auto key = std::make_shared<Key>();
    key->name = "expiry:" + std::to_string(++next_key_);
    key->begin_us = now();
    const std::uint64_t life_ms = client.random().skewed(10, kLife_ms);
    key->life_us = life_ms * 1000;
    keys_.push_back(key);
    if (keys_.size() > 12) keys_.pop_front();
    client.run({{"SET", key->name, "there", "PX", std::to_string(life_ms)}},
               [this, key, done](const std::vector<Answer>& answers) {
                 if (got(answers[0], Type::kSimple)) key->end_us = now();
                 done();
               });
    return;
  }
  const std::shared_ptr<Key> key = keys_[client.random().below(keys_.size())];
  client.run({{"GET", key->name}}, [this, key, begin = now(), done](const std::vector<Answer>& answers) {
    if (got_bulk_or_null(answers[0])) saw(*key, begin, answers[0].reply.type == Type::kBulk);
    done();
  });
}

void Expiry::saw(Key& key, std::uint64_t begin_us, bool there) {
  if (there) {
    if (key.gone_us < begin_us) {
      notice(key.name + " was gone at " + std::to_string(key.gone_us) + " us and is back for a read that began at " +
             std::to_string(begin_us) + " us");
    }
    return;
  }
  if (begin_us <= key.end_us) return;  // perhaps not there yet
  key.gone_us = std::min(key.gone_us, now());
  // Two clocks that are each wrong by half a thousandth.
  if (now() + early_us_ < key.begin_us + key.life_us - key.life_us / 500) {
    notice(key.name + " with a life of " + std::to_string(key.life_us) + " us, set at " + std::to_string(key.begin_us) +
           " us, was gone at " + std::to_string(now()) + " us");
  }
}

std::vector<Command> Expiry::final_reads() {
  std::vector<Command> reads;
  for (const auto& key : keys_) reads.push_back({"GET", key->name});
  return reads;
}

Verdict Expiry::verdict(const std::vector<resp::Reply>& finals) {
  for (std::size_t i = 0; i < finals.size(); ++i) {
    if (finals[i].type == Type::kBulk) return keys_[i]->name + " is there long after its time";
  }
  return std::nullopt;
}

// ---- SetPops

void SetPops::step(Client& client, std::function<void()> done) {
  if (client.random().chance(1, 2)) {
    const std::string element = std::to_string(client.id()) + "." + std::to_string(++next_element_);
    elements_.adding(element);
    client.run({{"SADD", "set", element}}, [this, element, done](const std::vector<Answer>& answers) {
      if (answers[0].fate == Fate::kRefused) elements_.refused(element);
      if (got(answers[0], Type::kInteger)) elements_.added(element);
      done();
    });
    return;
  }
  client.run({{"SPOP", "set"}}, [this, done](const std::vector<Answer>& answers) {
    if (answers[0].fate == Fate::kUnknown) elements_.taken_unknown();
    if (got_bulk_or_null(answers[0]) && answers[0].reply.type == Type::kBulk) elements_.taken(answers[0].reply.text);
    done();
  });
}

Verdict SetPops::verdict(const std::vector<resp::Reply>& finals) {
  for (const resp::Reply& member : finals[0].elements) elements_.left(member.text);
  return elements_.check("set");
}

// ---- Retries

void Retries::step(Client& client, std::function<void()> done) {
  const std::uint64_t wall_ms = kWallAtStart_ms + now() / 1000;
  ++begun_;
  send(client, std::to_string(wall_ms) + "-" + std::to_string(begun_), order_.begin_change(now()), done);
}

void Retries::send(Client& client, const std::string& id, std::size_t operation, const std::function<void()>& done) {
  client.run({{"CLIENT", "ONCE", id}, {"INCR", "retried"}}, [=, this, &client](const std::vector<Answer>& answers) {
    const Answer& answer = answers[1];
    if (answer.fate == Fate::kDone && answer.reply.type == Type::kInteger) {
      ++answered_;
      ++counted_;
      order_.answered(operation, now(), static_cast<std::uint64_t>(answer.reply.integer));
      return done();
    }
    // Where a wall clock is wrong, the log may take an id for an old or a future one.
    const bool judged_by_time =
        answer.reply.text.starts_with("ONCELATE ") || answer.reply.text.starts_with("ERR The time");
    if (answer.fate == Fate::kDone && judged_by_time) return done();
    schedule_.after(10'000, [=, this, &client] { send(client, id, operation, done); });
  });
}

Verdict Retries::verdict(const std::vector<resp::Reply>& finals) {
  const std::uint64_t count = number_in(finals[0]);
  if (count < counted_ || count > begun_) {
    return "retried is " + std::to_string(count) + " after " + std::to_string(counted_) + " of " +
           std::to_string(begun_) + " INCR were answered";
  }
  return order_.check("retried");
}

// ---- Queue

void Queue::step(Client& client, std::function<void()> done) {
  if (client.random().chance(1, 2)) {
    const std::string element = std::to_string(client.id()) + "." + std::to_string(++next_element_);
    elements_.adding(element);
    client.run({{"RPUSH", "queue", element}}, [this, element, done](const std::vector<Answer>& answers) {
      if (answers[0].fate == Fate::kRefused) elements_.refused(element);
      if (got(answers[0], Type::kInteger)) elements_.added(element);
      done();
    });
    return;
  }
  const std::string timeout = client.random().chance(1, 2) ? "0.05" : "0.4";
  client.run({{"BLPOP", "queue", timeout}}, [this, done](const std::vector<Answer>& answers) {
    const Answer& answer = answers[0];
    if (answer.fate == Fate::kUnknown) elements_.taken_unknown();
    const bool nothing = answer.fate == Fate::kDone && answer.reply.type == Type::kNullArray;
    if (!nothing && got(answer, Type::kArray)) elements_.taken(answer.reply.elements.at(1).text);
    done();
  });
}

Verdict Queue::verdict(const std::vector<resp::Reply>& finals) {
  for (const resp::Reply& element : finals[0].elements) elements_.left(element.text);
  return elements_.check("queue");
}

// ---- Pipelines

void Pipelines::step(Client& client, std::function<void()> done) {
  const std::string own = "own:" + std::to_string(client.id());
  const std::string first = std::to_string(++next_value_);
  const std::string second = std::to_string(++next_value_);
  const std::uint64_t begin = now();
  RegisterHistory& history = own_[client.id()];
  const std::size_t first_write = history.begin_write(begin, first);
  const std::size_t second_write = history.begin_write(begin, second);
  const std::size_t change = order_.begin_change(begin);
  const std::size_t read = order_.begin_read(begin);
  client.run({{"SET", own, first},
              {"GET", own},
              {"INCR", "piped"},
              {"PING", first},
              {"GET", "piped"},
              {"SET", own, second},
              {"GET", own}},
             {.follow = false}, [=, this, &history](const std::vector<Answer>& answers) {
               if (answers[0].fate == Fate::kRefused) history.refused(first_write);
               if (answers[5].fate == Fate::kRefused) history.refused(second_write);
               if (answers[2].fate == Fate::kRefused) order_.refused(change);
               if (got(answers[0], Type::kSimple)) history.wrote(first_write, now());
               if (got(answers[5], Type::kSimple)) history.wrote(second_write, now());
               if (got(answers[2], Type::kInteger)) {
                 order_.answered(change, now(), static_cast<std::uint64_t>(answers[2].reply.integer));
               }
               if (got_bulk_or_null(answers[1])) {
                 history.read(begin, now(), answers[1].reply.text);
                 if (answers[0].fate == Fate::kDone && answers[1].reply.text != first)
                   notice("GET missed the first SET");
               }
               if (got_bulk_or_null(answers[6])) {
                 history.read(begin, now(), answers[6].reply.text);
                 if (answers[5].fate == Fate::kDone && answers[6].reply.text != second) {
                   notice("GET missed the second SET");
                 }
               }
               if (got(answers[3], Type::kBulk) && answers[3].reply.text != first) notice("PING got another's reply");
               if (got_bulk_or_null(answers[4])) {
                 order_.answered(read, now(), number_in(answers[4].reply));
                 if (answers[2].fate == Fate::kDone &&
                     number_in(answers[4].reply) < static_cast<std::uint64_t>(answers[2].reply.integer)) {
                   notice("GET missed the INCR before it");
                 }
               }
               done();
             });
}

std::vector<Command> Pipelines::final_reads() {
  std::vector<Command> reads{{"GET", "piped"}};
  for (const auto& [client, history] : own_) reads.push_back({"GET", "own:" + std::to_string(client)});
  return reads;
}

Verdict Pipelines::verdict(const std::vector<resp::Reply>& finals) {
  order_.answered(order_.begin_read(now()), now(), number_in(finals[0]));
  if (Verdict broken = order_.check("piped")) return broken;
  std::size_t i = 1;
  for (auto& [client, history] : own_) {
    history.read(now(), now(), finals[i++].text);
    if (Verdict broken = history.check("own:" + std::to_string(client))) return broken;
  }
  return std::nullopt;
}

// ---- Large

std::string Large::expand(std::uint64_t number) {
  // A megabyte and more, different at every place.
  const std::size_t size = (std::size_t{1} << 20) + (number * 7919 % 5) * 300'000;
  std::string value = std::to_string(number) + ":";
  Random random(number);
  const std::string block = random.letters(997);
  while (value.size() < size) value += block;
  return value;
}

std::string Large::condense(const resp::Reply& value) {
  if (value.type == Type::kNull) return {};
  std::string number = value.text.substr(0, value.text.find(':'));
  const auto parsed = resp::parse_int64(number);
  if (!parsed || value.text != expand(static_cast<std::uint64_t>(*parsed))) {
    notice("the value of " + number + " is not whole: " + std::to_string(value.text.size()) + " bytes");
  }
  return number;
}

void Large::step(Client& client, std::function<void()> done) {
  if (client.random().chance(1, 2)) {
    const std::uint64_t number = ++next_value_;
    const std::size_t operation = history_.begin_write(now(), std::to_string(number));
    client.run({{"SET", "large", expand(number)}}, [this, operation, done](const std::vector<Answer>& answers) {
      if (answers[0].fate == Fate::kRefused) history_.refused(operation);
      if (got(answers[0], Type::kSimple)) history_.wrote(operation, now());
      done();
    });
    return;
  }
  client.run({{"GET", "large"}}, [this, begin = now(), done](const std::vector<Answer>& answers) {
    if (got_bulk_or_null(answers[0])) history_.read(begin, now(), condense(answers[0].reply));
    done();
  });
}

Verdict Large::verdict(const std::vector<resp::Reply>& finals) {
  history_.read(now(), now(), condense(finals[0]));
  if (noticed_) return noticed_;
  return history_.check("large");
}

// ---- LargeReplies

namespace {

// Returns a script call that reads a counter, is too long for the log, or writes. A body that is new to the leader is
// taken for a read at first.
Command script_on_counter(Random& random) {
  const std::string body =
      "for i = 1, tonumber(ARGV[1]) do end if ARGV[2] == '0' then redis.call('INCR', KEYS[1]) end "
      "return redis.call('GET', KEYS[1]) -- " +
      std::to_string(random.below(30));
  return {"EVAL", body, "1", "replies:script", random.chance(1, 8) ? "30000" : "1", std::to_string(random.below(8))};
}

}  // namespace

std::vector<Command> LargeReplies::set_up() {
  Command push{"RPUSH", "replies:list"};
  push.resize(20, std::string(1000, 'e'));
  Command push_many{"RPUSH", "replies:long"};
  push_many.resize(1500, "e");
  return {{"SET", "replies:large", std::string(150'000, 'l')}, std::move(push), std::move(push_many)};
}

void LargeReplies::step(Client& client, std::function<void()> done) {
  constexpr std::uint64_t kRoundsPerLargeOne = 24;  // the ledger keeps every reply
  Random& random = client.random();
  const bool is_large = rounds_++ % kRoundsPerLargeOne == 0;
  const Command increment{"INCR", "replies:count"};
  const Command get_large{"GET", is_large ? "replies:large" : "replies:varies"};
  std::vector<Command> commands;
  for (std::uint64_t left = random.between(1, is_large ? 8 : 4); left > 0; --left) {
    switch (random.below(is_large ? 12 : 9)) {
      case 0:
        commands.insert(commands.end(), {get_large, increment});
        break;
      case 1:
        commands.push_back({"LRANGE", "replies:list", "0", "-1"});
        break;
      case 2:  // the read is short when it is logged, and may be long when it is applied
        commands.push_back({"SET", "replies:varies", std::string(random.chance(1, 4) ? 17'000 : 10, 'v')});
        commands.insert(commands.end(), {{"GET", "replies:varies"}, increment});
        break;
      case 3:
        commands.insert(commands.end(), {{"GET", "replies:count"}, increment});
        break;
      case 4:
        commands.insert(commands.end(), {{"LRANGE", "replies:long", "0", is_large ? "-1" : "2"}, increment});
        break;
      case 5:
        commands.insert(commands.end(),
                        {{"MULTI"}, {"GET", "replies:count"}, get_large, get_large, {"EXEC"}, increment});
        break;
      case 6:
      case 7:
        commands.insert(commands.end(), {script_on_counter(random), script_on_counter(random), increment});
        break;
      default:
        commands.insert(commands.end(), {{"MULTI"}, get_large, get_large, get_large, increment, {"EXEC"}});
    }
  }
  client.run(std::move(commands), {.follow = false}, [this, done](const std::vector<Answer>& answers) {
    for (const Answer& answer : answers) answered_ += answer.fate == Fate::kDone ? 1 : 0;
    done();
  });
}

// ---- UniqueJobs

// Returns another key in the same place of the WATCH table, once the cluster has its hash seed.
std::string UniqueJobs::neighbor_of(const std::string& key) {
  const store::Store* const store = store_();
  if (store == nullptr || neighbors_.contains(key)) return store == nullptr ? "job:other" : neighbors_.at(key);
  const std::size_t place = store->watch_place(0, key);
  std::string other = key + ":0";
  for (std::uint64_t i = 1; store->watch_place(0, other) != place; ++i) other = key + ':' + std::to_string(i);
  return neighbors_[key] = other;
}

void UniqueJobs::step(Client& client, std::function<void()> done) {
  const std::string key = "job:" + std::to_string(client.id() % 2);
  const Command unrelated{"INCR", neighbor_of(key)};
  client.run({{"WATCH", key}, {"EXISTS", key}}, {.follow = false},
             [this, &client, key, unrelated, done](const std::vector<Answer>& watched) {
               if (!got(watched[0], Type::kSimple)) return done();
               client.run({unrelated, {"MULTI"}, {"INCR", key}, {"EXEC"}},
                          {.follow = false, .connection = client.connection()},
                          [done](const std::vector<Answer>&) { done(); });
             });
}

}  // namespace redraft::sim
