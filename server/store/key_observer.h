#pragma once

namespace redraft::store {

class Key;
class SlotSet;

// Is told of every change to the keys of database 0, whatever its cause, so that it can keep derived data up to date.
// The calls come in the middle of a change. The observer must only note them, and read the keys later.
class KeyObserver {
 public:
  virtual ~KeyObserver() = default;
  // The key is created, deleted or replaced, or its value or an expiry time may change. A replacement reports both the
  // old and the new key. Changes of a string in place are not always reported.
  virtual void key_changes(const Key& key) = 0;
  // All keys of these slots are dropped or replaced, without a call for each key.
  virtual void slots_change(const SlotSet& slots) = 0;
  // The database is flushed or swapped, without a call for each key.
  virtual void database_changes() = 0;
};

}  // namespace redraft::store
