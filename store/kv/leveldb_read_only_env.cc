/* leveldb_read_only_env.cc: see leveldb_read_only_env.h. */
#include "store/kv/leveldb_read_only_env.h"

#include <leveldb/env.h>

#include <atomic>
#include <memory>
#include <string>

#include "store/kv/leveldb_env.h"

namespace leveldb {
/* The library exports this function, but LevelDB's own build does not install its header. */
Env *NewMemEnv(Env *base_env);
} // namespace leveldb

namespace {

class ReadOnlyEnvironment final : public leveldb::EnvWrapper {
  public:
    explicit ReadOnlyEnvironment(leveldb::Env *base)
        : leveldb::EnvWrapper(base), memory_(leveldb::NewMemEnv(base)) {
    }

    /* LevelDB schedules its first compaction at the end of the open. */
    void Schedule(void (*function)(void *), void *argument) override {
        opened_ = true;
        target()->Schedule(function, argument);
    }

    /* A compaction would copy the database into memory, so it fails. LevelDB starts no other. */
    leveldb::Status NewWritableFile(const std::string &path,
                                    leveldb::WritableFile **result) override {
        *result = nullptr;
        return opened_ ? leveldb::Status::NotSupported(path, "the database is read-only")
                       : memory_->NewWritableFile(path, result);
    }

    /* The disk may have an unfinished table of the same name, from the open that failed. */
    leveldb::Status NewRandomAccessFile(const std::string &path,
                                        leveldb::RandomAccessFile **result) override {
        leveldb::Env *holder = memory_->FileExists(path) ? memory_.get() : target();
        return holder->NewRandomAccessFile(path, result);
    }

    leveldb::Status RenameFile(const std::string &from, const std::string &to) override {
        return memory_->RenameFile(from, to);
    }

    /* LevelDB ignores the error for a file that is only on the disk. */
    leveldb::Status RemoveFile(const std::string &path) override {
        return memory_->RemoveFile(path);
    }

  private:
    const std::unique_ptr<leveldb::Env> memory_;
    std::atomic<bool> opened_{false};
};

} // namespace

leveldb_env_t *leveldb_read_only_env_new(leveldb_env_t *base) {
    return new leveldb_env_t{new ReadOnlyEnvironment(base->rep), false};
}
