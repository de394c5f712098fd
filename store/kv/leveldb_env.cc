/* leveldb_env.cc: see leveldb_env.h. It is in C++ because LevelDB's C API cannot define an
 * environment.
 *
 * By default LevelDB maps its tables into memory. A disk read error then raises SIGBUS and kills
 * the process, which for an embedded node is the host program. With pread() it is an ordinary
 * error. Reading is not slower either, because LevelDB caches only blocks that were read, not
 * mapped ones, and does not verify the checksum of a cached block again.
 *
 * The exception is an index that is a large part of its table. LevelDB keeps the index of every
 * open table in memory, with up to a whole key for each block. With the longest keys, that is as
 * much as the keys themselves. Such an index is mapped, so that the kernel can reclaim it.
 *
 * A limited number of tables keep their file descriptor open, so that the kernel reads ahead in
 * them. The other tables are opened for each read.
 *
 * A direct get reads only what the kernel has cached (leveldb_env_cached_begin).
 *
 * Tables and logs are written and removed in pieces (pace.h), and LevelDB waits for each piece.
 *
 * A table that is missing is corruption. LevelDB's own environment reports it as NotFound, which a
 * get passes on as if the key did not exist.
 *
 * The manifest is replaced by a short one whenever it has doubled (leveldb_manifest.h). LevelDB's
 * text file LOG would grow as well, and is not written, because errors reach the caller anyway.
 *
 * Every call that LevelDB cannot do without waits for a free descriptor (descriptor.c).
 */
#include "store/kv/leveldb_env.h"

#include <assert.h>
#include <fcntl.h>
#include <leveldb/env.h>
#include <linux/openat2.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <condition_variable>
#include <cstdlib>
#include <cstring>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

extern "C" {
#include "broker/base/varint.h"
#include "broker/error.h"
#include "broker/parent_only.h"
#include "broker/thread.h"
#include "store/fs/fs.h"
#include "store/kv/space/leveldb_manifest.h"
}
#include "store/fs/pace.h"

namespace {

/* Tables may keep 1/32 of the process's limit of file descriptors open, */
constexpr rlim_t kDescriptorsShare = 32;
/* but no more than this number. */
constexpr rlim_t kDescriptorsMax = 1000;
/* Freeing space is faster than writing, so a file shrinks by this many pieces at a time. */
constexpr uint64_t kPiecesPerTruncate = 4;
/* A table that is not paced is handed to the disk in pieces of this size, without waiting. */
constexpr uint64_t kWritebackBytes = 1 << 20;
constexpr off_t kFooterBytes = 48;
/* An index is mapped if it takes more than 1/16 of its table, and at least 64 KiB. */
constexpr uint64_t kMappedIndexShare = 16;
constexpr uint64_t kMappedIndexMinBytes = 64 << 10;
/* A manifest may grow by this much beyond twice its size before it is shortened again. */
constexpr uint64_t kManifestSlackBytes = 64 << 10;

/* Between leveldb_env_cached_begin and leveldb_env_cached_end. */
thread_local bool cached_only = false;

uint64_t now_us() {
    auto now = std::chrono::steady_clock::now().time_since_epoch();
    return static_cast<uint64_t>(
        std::chrono::duration_cast<std::chrono::microseconds>(now).count());
}

bool ends_with(const std::string &text, const std::string &end) {
    return text.size() >= end.size() && std::equal(end.rbegin(), end.rend(), text.rbegin());
}

/* The state that all files of one environment share. */
struct Shared {
    bool (*may_grow)(void *hint) = nullptr;
    void *hint = nullptr;
    const fs_guard_t *guard = nullptr;
    std::atomic<bool> paced{false}, aborted{false};
    std::atomic<int64_t> table_bytes{0}, log_bytes{0};
    std::atomic<uint64_t> newest_log{0};
    std::atomic<int> mapped_indexes{0};
    leveldb::Status log_sync; /* of the write in progress; only its thread uses this */
};

/* Returns the counter for the file's bytes, or nullptr if it is neither a table nor a log. */
std::atomic<int64_t> *bytes_counter(Shared *shared, const std::string &path) {
    if (ends_with(path, ".ldb"))
        return &shared->table_bytes;
    return ends_with(path, ".log") ? &shared->log_bytes : nullptr;
}

leveldb::Status error_status(const std::string &path, int error) {
    return error == ENOENT ? leveldb::Status::Corruption(path, std::strerror(error))
                           : leveldb::Status::IOError(path, std::strerror(error));
}

/* Fails unless the kernel has the whole path in its caches, and always before Linux 5.12. */
int cached_open(const std::string &path) {
    struct open_how how = {};
    how.flags = O_RDONLY | O_CLOEXEC;
    how.resolve = RESOLVE_CACHED;
    return static_cast<int>(syscall(SYS_openat2, AT_FDCWD, path.c_str(), &how, sizeof how));
}

int table_open(const Shared *shared, const std::string &path) {
    if (cached_only)
        return cached_open(path);
    int fd = fs_descriptor_open(path.c_str(), O_RDONLY);
    if (fd < 0)
        (void) fs_guard_report(shared->guard, path.c_str(), error_of_errno(errno));
    return fd;
}

/* A status has no error number, only its text. */
bool failed_with(const leveldb::Status &status, int error) {
    return !status.ok() && ends_with(status.ToString(), std::strerror(error));
}

/* Repeats a call of LevelDB's own environment while it fails for lack of a descriptor. */
template <typename Call> leveldb::Status with_descriptor(const Call &call) {
    for (unsigned waited_ms = 0;;) {
        leveldb::Status status = call();
        bool lacking = failed_with(status, EMFILE) || failed_with(status, ENFILE);
        if (!lacking || !fs_descriptor_await(EMFILE, &waited_ms))
            return status;
    }
}

struct Footer {
    uint64_t table_bytes = 0;
    uint64_t meta_offset = 0, meta_bytes = 0, index_offset = 0, index_bytes = 0;
};

/* Returns false if the footer points beyond its table. It has no checksum, and LevelDB allocates
 * whatever size it finds there. The footer starts with four varints. */
bool footer_read(int fd, Footer *out) {
    struct stat found;
    uint8_t footer[kFooterBytes];
    if (fstat(fd, &found) != 0 || found.st_size < kFooterBytes ||
        pread(fd, footer, kFooterBytes, found.st_size - kFooterBytes) != kFooterBytes)
        return true; /* LevelDB's own read will report the error */
    out->table_bytes = static_cast<uint64_t>(found.st_size);
    const uint8_t *at = footer;
    size_t left = sizeof footer;
    for (uint64_t *number :
         {&out->meta_offset, &out->meta_bytes, &out->index_offset, &out->index_bytes}) {
        size_t length = varint_read(&at, &left, number);
        /* An offset in a file has at most 63 bits, so it never takes the longest form. */
        if (length == 0 || length == VARINT_BYTES || *number > out->table_bytes)
            return false;
    }
    return true;
}

/* A shadow (shadow.h) links to the tables of a node that may be running. That node truncates a
 * table as it removes it, so a mapping of the index could raise SIGBUS. */
bool is_link(const std::string &path) {
    struct stat found;
    return lstat(path.c_str(), &found) == 0 && S_ISLNK(found.st_mode);
}

/* The mapping of a table's end, from its index on. It is empty unless the index is large. */
class MappedIndex final {
  public:
    MappedIndex(int fd, const Footer &footer) : offset_(footer.index_offset) {
        if (footer.index_bytes < kMappedIndexMinBytes ||
            footer.index_bytes <= footer.table_bytes / kMappedIndexShare)
            return;
        skipped_ = offset_ % static_cast<uint64_t>(sysconf(_SC_PAGESIZE));
        bytes_ = footer.table_bytes - offset_ + skipped_;
        start_ = mmap(nullptr, bytes_, PROT_READ, MAP_SHARED, fd,
                      static_cast<off_t>(offset_ - skipped_));
    }

    MappedIndex(const MappedIndex &) = delete;
    MappedIndex &operator=(const MappedIndex &) = delete;

    ~MappedIndex() {
        if (start_ != MAP_FAILED)
            munmap(start_, bytes_);
    }

    bool mapped() const {
        return start_ != MAP_FAILED;
    }

    /* Returns the mapped index if it is the block at `offset`, and otherwise `copy`. */
    const char *Find(uint64_t offset, const char *copy) const {
        bool found = start_ != MAP_FAILED && offset == offset_;
        return found ? static_cast<const char *>(start_) + skipped_ : copy;
    }

  private:
    const uint64_t offset_;
    size_t skipped_ = 0, bytes_ = 0;
    void *start_ = MAP_FAILED;
};

class Table final : public leveldb::RandomAccessFile {
  public:
    /* Takes ownership of `fd`. `left` counts how many more descriptors may be kept open. */
    Table(const std::string &path, int fd, const Footer &footer, std::atomic<int> *left,
          Shared *shared)
        : path_(path), index_(fd, footer), left_(left), shared_(shared) {
        shared_->mapped_indexes += index_.mapped();
        if (left_->fetch_sub(1) > 0) {
            fd_ = fd;
            return;
        }
        left_->fetch_add(1);
        close(fd);
    }

    ~Table() override {
        shared_->mapped_indexes -= index_.mapped();
        if (fd_ < 0)
            return;
        close(fd_);
        left_->fetch_add(1);
    }

    leveldb::Status Read(uint64_t offset, size_t size, leveldb::Slice *result,
                         char *scratch) const override {
        *result = leveldb::Slice();
        if (shared_->aborted)
            return error_status(path_, ECANCELED);
        int fd = fd_ >= 0 ? fd_ : table_open(shared_, path_);
        if (fd < 0)
            return error_status(path_, errno);
        const struct iovec part = {scratch, size};
        const auto at = static_cast<off_t>(offset);
        ssize_t got;
        do
            got =
                cached_only ? preadv2(fd, &part, 1, at, RWF_NOWAIT) : pread(fd, scratch, size, at);
        while (got < 0 && errno == EINTR);
        int error = errno;
        if (fd_ < 0)
            close(fd);
        if (got < 0)
            return error_status(path_, error);
        /* LevelDB detects a short read, and frees `scratch` if the result is elsewhere. A mapped
         * index is read too, so that an unreadable one is an ordinary error at the start. */
        *result = leveldb::Slice(index_.Find(offset, scratch), static_cast<size_t>(got));
        return leveldb::Status::OK();
    }

  private:
    const std::string path_;
    const MappedIndex index_;
    std::atomic<int> *const left_;
    Shared *const shared_;
    int fd_ = -1; /* -1: opened for each read */
};

/* A table or a log that is being written. */
class PacedFile final : public leveldb::WritableFile {
  public:
    /* Takes ownership of `file`. */
    PacedFile(leveldb::WritableFile *file, const std::string &path, Shared *shared)
        : file_(file), path_(path), table_(ends_with(path, ".ldb")), shared_(shared),
          bytes_(bytes_counter(shared, path)) {
        assert(bytes_);
    }

    leveldb::Status Append(const leveldb::Slice &data) override {
        if (table_ && !MayGrow(data.size()))
            return error_status(path_, shared_->aborted ? ECANCELED : ENOSPC);
        leveldb::Status status = file_->Append(data);
        unsynced_ += data.size();
        *bytes_ += static_cast<int64_t>(data.size());
        if (table_ && !shared_->paced)
            WritebackStart(data.size());
        bool due = shared_->paced && unsynced_ >= pace_piece_bytes(sync_us_);
        return status.ok() && due ? PieceSync() : status;
    }

    /* LevelDB calls this after each block of a table. That is unnecessary, because nobody reads a
     * table before it is synced. */
    leveldb::Status Flush() override {
        return table_ ? leveldb::Status::OK() : file_->Flush();
    }

    leveldb::Status Sync() override {
        if (table_)
            return PieceSync();
        shared_->log_sync = PieceSync();
        return leveldb::Status::OK();
    }

    leveldb::Status Close() override {
        return file_->Close();
    }

  private:
    leveldb::Status PieceSync() {
        uint64_t began_us = now_us();
        leveldb::Status status = file_->Sync();
        sync_us_ = now_us() - began_us;
        unsynced_ = 0;
        return status;
    }

    /* Lets the disk work while the rest of the table is built, so that the final sync is short.
     * That sync also reports any error. LevelDB's file does not expose its descriptor. */
    void WritebackStart(size_t size) {
        unstarted_ += size;
        if (unstarted_ < kWritebackBytes)
            return;
        unstarted_ = 0;
        int fd = open(path_.c_str(), O_RDONLY | O_CLOEXEC);
        if (fd < 0)
            return;
        (void) sync_file_range(fd, 0, 0, SYNC_FILE_RANGE_WRITE);
        close(fd);
    }

    bool MayGrow(size_t size) {
        unasked_ += size;
        if (unasked_ < PACE_PIECE_BYTES)
            return true;
        unasked_ = 0;
        return !shared_->aborted && shared_->may_grow(shared_->hint);
    }

    const std::unique_ptr<leveldb::WritableFile> file_;
    const std::string path_;
    const bool table_;
    Shared *const shared_;
    std::atomic<int64_t> *const bytes_;
    uint64_t unsynced_ = 0, unasked_ = 0, unstarted_ = 0, sync_us_ = 0;
};

bool is_manifest(const std::string &path) {
    return path.find("/MANIFEST-", path.rfind('/')) != std::string::npos;
}

/* Replaces a manifest of `size` bytes by a shorter one, and returns the new size. After any failure
 * the file stays as it is. The directory needs no sync, because the two files mean the same until
 * the next record, for which LevelDB syncs the directory. */
uint64_t manifest_shorten(leveldb::Env *env, const std::string &path, uint64_t size) {
    /* LevelDB never uses the number 0, and removes such a file after a failure or a crash. */
    const std::string temporary = path.substr(0, path.rfind('/')) + "/000000.dbtmp";
    buffer_t bytes = {};
    leveldb::WritableFile *file = nullptr;
    if (manifest_condense(path.c_str(), size, &bytes) == 0 && bytes.size < size &&
        env->NewWritableFile(temporary, &file).ok()) {
        const leveldb::Slice data(reinterpret_cast<const char *>(bytes.data), bytes.size);
        bool durable = file->Append(data).ok() && file->Sync().ok() && file->Close().ok();
        if (durable && env->RenameFile(temporary, path).ok())
            size = bytes.size;
    }
    delete file;
    buffer_free(&bytes);
    return size;
}

/* The manifest that is being written. LevelDB syncs it only at the end of a record. */
class Manifest final : public leveldb::WritableFile {
  public:
    /* Takes ownership of `file`. */
    Manifest(leveldb::Env *env, leveldb::WritableFile *file, const std::string &path)
        : env_(env), file_(file), path_(path) {
    }

    leveldb::Status Append(const leveldb::Slice &data) override {
        size_ += data.size();
        return file_->Append(data);
    }

    leveldb::Status Flush() override {
        return file_->Flush();
    }

    /* The sync of a manifest begins by opening its directory. */
    leveldb::Status Sync() override {
        leveldb::Status status = with_descriptor([this] { return file_->Sync(); });
        return status.ok() && size_ > limit_ ? Shorten() : status;
    }

    leveldb::Status Close() override {
        return file_->Close();
    }

  private:
    /* After an error, LevelDB accepts no write and removes no file until it is opened again. */
    leveldb::Status Shorten() {
        uint64_t before = size_;
        size_ = manifest_shorten(env_, path_, size_);
        limit_ = 2 * size_ + kManifestSlackBytes;
        if (size_ == before)
            return leveldb::Status::OK();
        leveldb::WritableFile *file = nullptr;
        leveldb::Status status = with_descriptor(
            [&] { return leveldb::Env::Default()->NewAppendableFile(path_, &file); });
        if (status.ok())
            file_.reset(file);
        return status;
    }

    leveldb::Env *const env_;
    std::unique_ptr<leveldb::WritableFile> file_;
    const std::string path_;
    uint64_t size_ = 0, limit_ = kManifestSlackBytes;
};

/* Frees the space of an unlinked file piece by piece. Closing the file frees the last piece. */
void file_shrink(int fd) {
    struct stat found;
    if (fstat(fd, &found) != 0 || found.st_nlink != 0)
        return;
    uint64_t sync_us = 0;
    for (off_t size = found.st_size;;) {
        size -= static_cast<off_t>(kPiecesPerTruncate * pace_piece_bytes(sync_us));
        uint64_t began_us = now_us();
        if (size <= 0 || ftruncate(fd, size) != 0 || fsync(fd) != 0)
            return;
        sync_us = now_us() - began_us;
    }
}

/* The lock of a database. LevelDB's own keeps a table of the files that the process has locked,
 * where a forked child would find its parent's forever. This kind needs no table to exclude a
 * second open in the same process, and it also excludes LevelDB's kind. */
class Lock final : public leveldb::FileLock {
  public:
    static leveldb::Status Take(const std::string &path, leveldb::FileLock **out) {
        std::unique_ptr<Lock> lock(new Lock);
        struct flock whole = {};
        whole.l_type = F_WRLCK;
        *out = nullptr;
        lock->fd_ = parent_only_open(path.c_str(), O_RDWR | O_CREAT);
        if (lock->fd_ < 0)
            return error_status(path, errno);
        int rc = fcntl(lock->fd_, F_OFD_SETLK, &whole);
        if (rc != 0 && errno == EINVAL) /* some sandboxes have only LevelDB's kind */
            rc = fcntl(lock->fd_, F_SETLK, &whole);
        if (rc != 0)
            return error_status(path, errno);
        *out = lock.release();
        return leveldb::Status::OK();
    }

    ~Lock() override {
        parent_only_close(&fd_);
    }

  private:
    int fd_ = -1;
};

/* The thread for the background work of one database. LevelDB's own thread is started once in a
 * process, so a forked child would wait for it forever. */
class Background final {
  public:
    Background() {
        started_ = thread_start(&thread_, Run, this);
    }

    /* The database is closed, so it has no job left. */
    ~Background() {
        if (!started_)
            return;
        Schedule(nullptr, nullptr);
        pthread_join(thread_, nullptr);
    }

    bool started() const {
        return started_;
    }

    bool idle() const {
        return jobs_ == 0;
    }

    /* A database schedules a job only after the previous one has begun. A job without a function
     * ends the thread. */
    void Schedule(void (*function)(void *), void *argument) {
        const std::lock_guard<std::mutex> guard(mutex_);
        assert(!next_.scheduled);
        jobs_++;
        next_ = Job{true, function, argument};
        changed_.notify_one();
    }

  private:
    struct Job {
        bool scheduled;
        void (*function)(void *);
        void *argument;
    };

    Job Take() {
        std::unique_lock<std::mutex> guard(mutex_);
        changed_.wait(guard, [this] { return next_.scheduled; });
        next_.scheduled = false;
        return next_;
    }

    static void *Run(void *hint) {
        auto *self = static_cast<Background *>(hint);
        for (Job job = self->Take(); job.function; job = self->Take()) {
            job.function(job.argument);
            self->jobs_--;
        }
        return nullptr;
    }

    std::mutex mutex_;
    std::condition_variable changed_;
    Job next_{};
    std::atomic<int> jobs_{0}; /* scheduled or running */
    pthread_t thread_{};
    bool started_;
};

class Environment final : public leveldb::EnvWrapper {
  public:
    Environment(int descriptors, const fs_guard_t *guard, bool (*may_grow)(void *hint), void *hint)
        : leveldb::EnvWrapper(leveldb::Env::Default()), left_(descriptors) {
        shared_.guard = guard;
        shared_.may_grow = may_grow;
        shared_.hint = hint;
    }

    Shared *shared() {
        return &shared_;
    }

    bool started() const {
        return background_.started();
    }

    bool idle() const {
        return background_.idle();
    }

    void Schedule(void (*function)(void *), void *argument) override {
        background_.Schedule(function, argument);
    }

    void Count(const std::string &directory) {
        std::vector<std::string> names;
        (void) GetChildren(directory, &names);
        shared_.table_bytes = shared_.log_bytes = 0;
        for (const std::string &name : names)
            Add(name, Size(std::string(directory).append("/").append(name)));
    }

    leveldb::Status NewRandomAccessFile(const std::string &path,
                                        leveldb::RandomAccessFile **result) override {
        *result = nullptr;
        if (cached_only) /* LevelDB would keep the table without a filter that it cannot read now */
            return error_status(path, EAGAIN);
        int fd = table_open(&shared_, path);
        if (fd < 0)
            return error_status(path, errno);
        Footer footer;
        if (!footer_read(fd, &footer)) {
            close(fd);
            return leveldb::Status::Corruption(path, "the footer points beyond the table");
        }
        *result = new Table(path, fd, is_link(path) ? Footer{} : footer, &left_, &shared_);
        return leveldb::Status::OK();
    }

    leveldb::Status NewWritableFile(const std::string &path,
                                    leveldb::WritableFile **result) override {
        leveldb::Status status = Create(path, [&] {
            /* A run as root may have been killed before it gave this file away. */
            (void) unlink(path.c_str());
            return target()->NewWritableFile(path, result);
        });
        if (!status.ok())
            return status;
        if (ends_with(path, ".log"))
            shared_.newest_log = std::strtoull(path.c_str() + path.rfind('/') + 1, nullptr, 10);
        if (bytes_counter(&shared_, path))
            *result = new PacedFile(*result, path, &shared_);
        else if (is_manifest(path))
            *result = new Manifest(this, *result, path);
        return status;
    }

    leveldb::Status NewSequentialFile(const std::string &path,
                                      leveldb::SequentialFile **result) override {
        /* An earlier release may have left a manifest that LevelDB has too little memory for. */
        auto size = static_cast<uint64_t>(Size(path));
        if (is_manifest(path) && size > kManifestSlackBytes)
            (void) manifest_shorten(this, path, size);
        return Guarded(path, [&] { return target()->NewSequentialFile(path, result); });
    }

    /* LevelDB has just renamed any LOG of an earlier release, and works without a logger. */
    leveldb::Status NewLogger(const std::string &path, leveldb::Logger **result) override {
        (void) RemoveFile(path + ".old");
        *result = nullptr;
        return leveldb::Status::NotSupported(path);
    }

    leveldb::Status GetChildren(const std::string &path, std::vector<std::string> *names) override {
        return Guarded(path, [&] { return target()->GetChildren(path, names); });
    }

    leveldb::Status LockFile(const std::string &path, leveldb::FileLock **lock) override {
        return Create(path, [&] { return Lock::Take(path, lock); });
    }

    leveldb::Status UnlockFile(leveldb::FileLock *lock) override {
        delete lock;
        return leveldb::Status::OK();
    }

    leveldb::Status CreateDir(const std::string &path) override {
        return Create(path, [&] { return target()->CreateDir(path); });
    }

    leveldb::Status RenameFile(const std::string &from, const std::string &to) override {
        return Guarded(to, [&] { return target()->RenameFile(from, to); });
    }

    /* This may be slow, because LevelDB does not hold its mutex while it removes files. */
    leveldb::Status RemoveFile(const std::string &path) override {
        int fd =
            shared_.paced ? open(path.c_str(), O_WRONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC) : -1;
        int64_t size = Size(path);
        leveldb::Status status = Guarded(path, [&] { return target()->RemoveFile(path); });
        if (fd >= 0) {
            file_shrink(fd);
            close(fd);
        }
        if (status.ok())
            Add(path, -size);
        return status;
    }

  private:
    template <typename Call> leveldb::Status Guarded(const std::string &path, const Call &call) {
        if (int rc = fs_guard_check(shared_.guard))
            return leveldb::Status::IOError(path, error_text(rc));
        leveldb::Status status = with_descriptor(call);
        if (failed_with(status, EACCES) || failed_with(status, EPERM))
            (void) fs_guard_report(shared_.guard, path.c_str(), DRAX_EACCES);
        return status;
    }

    template <typename Call> leveldb::Status Create(const std::string &path, const Call &call) {
        leveldb::Status status = Guarded(path, call);
        if (status.ok())
            fs_guard_created(shared_.guard, path.c_str());
        return status;
    }

    int64_t Size(const std::string &path) {
        uint64_t size = 0;
        return GetFileSize(path, &size).ok() ? static_cast<int64_t>(size) : 0;
    }

    void Add(const std::string &path, int64_t bytes) {
        if (std::atomic<int64_t> *counter = bytes_counter(&shared_, path))
            *counter += bytes;
    }

    std::atomic<int> left_;
    Shared shared_;
    Background background_;
};

Shared *shared_of(const leveldb_env_t *env) {
    return static_cast<Environment *>(env->rep)->shared();
}

uint64_t bytes_of(const std::atomic<int64_t> &counter) {
    return static_cast<uint64_t>(std::max<int64_t>(counter, 0));
}

} // namespace

leveldb_env_t *leveldb_env_new(const fs_guard_t *guard, bool (*may_grow)(void *hint), void *hint) {
    struct rlimit limit = {0, 0};
    (void) getrlimit(RLIMIT_NOFILE, &limit);
    rlim_t descriptors = std::min(limit.rlim_cur / kDescriptorsShare, kDescriptorsMax);
    auto *env = new Environment(static_cast<int>(descriptors), guard, may_grow, hint);
    if (env->started())
        return new leveldb_env_t{env, false};
    delete env;
    return nullptr;
}

bool leveldb_env_cached_begin(const leveldb_env_t *self) {
    const bool idle = static_cast<const Environment *>(self->rep)->idle();
    cached_only = idle && shared_of(self)->mapped_indexes == 0;
    return cached_only;
}

void leveldb_env_cached_end(void) {
    cached_only = false;
}

void leveldb_env_pace(leveldb_env_t *self, bool paced) {
    shared_of(self)->paced = paced;
}

void leveldb_env_abort(leveldb_env_t *self) {
    shared_of(self)->aborted = true;
    leveldb_env_pace(self, false);
}

void leveldb_env_count(leveldb_env_t *self, const char *directory) {
    static_cast<Environment *>(self->rep)->Count(directory);
}

char *leveldb_env_sync_error(leveldb_env_t *self) {
    leveldb::Status status;
    std::swap(status, shared_of(self)->log_sync);
    if (status.ok())
        return nullptr;
    char *text = strdup(status.ToString().c_str());
    if (!text) /* as after any failed allocation in LevelDB */
        std::abort();
    return text;
}

uint64_t leveldb_env_newest_log(const leveldb_env_t *self) {
    return shared_of(self)->newest_log;
}

uint64_t leveldb_env_bytes(const leveldb_env_t *self) {
    return bytes_of(shared_of(self)->table_bytes) + leveldb_env_log_bytes(self);
}

uint64_t leveldb_env_log_bytes(const leveldb_env_t *self) {
    return bytes_of(shared_of(self)->log_bytes);
}
