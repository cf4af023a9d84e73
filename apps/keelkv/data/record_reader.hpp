#pragma once

#include <string>

namespace keelkv {

// Writes a part of a snapshot, record by record, as it was when the reader was created.
class RecordReader {
 public:
  RecordReader() = default;
  RecordReader(const RecordReader&) = delete;
  RecordReader& operator=(const RecordReader&) = delete;
  virtual ~RecordReader() = default;

  // Appends the next record to `out`. False if there are no more.
  virtual bool next(std::string& out) = 0;
};

}  // namespace keelkv
