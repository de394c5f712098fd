/* slow_storage.c: the delays of production disks. LD_PRELOAD would not reach a program in Go.
 *
 *   slow_storage sync DIAL PROGRAM...  runs the program; each fsync and fdatasync only waits
 *   slow_storage volume DIAL FILE      mounts 8 GiB of memory on FILE, for a loop device. Each read
 *                                      and write takes the delay, many run at once, and a flush is
 *                                      free, as on a cloud volume. It prints "ready".
 *
 * DIAL is a file with a dial_t, which the caller may change at any time.
 */
#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/filter.h>
#include <linux/fuse.h>
#include <linux/seccomp.h>
#include <poll.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define DISK_BYTES (8ull << 30)
#define PIECE_BYTES (256u << 10)
#define BURST_US 100000 /* a disk may save up its allowance for this long */

typedef struct {
    _Atomic int64_t delay_us, per_s, bytes_per_s; /* 0: no limit */
} dial_t;
typedef struct item {
    struct item *next;
    int64_t due_us;
    char data[];
} item_t;

static dial_t *dial;
static item_t *first, *last; /* the responses that wait */

static int64_t now_us(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * 1000000 + now.tv_nsec / 1000;
}

static int64_t larger(int64_t a, int64_t b) {
    return a > b ? a : b;
}

/* Queues a response, which becomes due one delay after `from_us`. */
static void delay(int64_t from_us, const void *data, size_t size) {
    item_t *item = malloc(sizeof *item + size);
    if (!item)
        err(2, "malloc");
    *item = (item_t){NULL, from_us + dial->delay_us};
    memcpy(item->data, data, size);
    *(last ? &last->next : &first) = item;
    last = item;
}

static item_t *due(void) {
    item_t *item = first;
    if (!item || item->due_us > now_us())
        return NULL;
    first = item->next;
    if (item == last)
        last = NULL;
    return item;
}

/* Waits for input or for the first item. Returns whether the first descriptor has news. */
static int await(struct pollfd *fds, nfds_t count) {
    int64_t left = first ? larger(first->due_us - now_us(), 0) : 1000000;
    struct timespec limit = {left / 1000000, left % 1000000 * 1000};
    return ppoll(fds, count, &limit, NULL) > 0 && fds->revents;
}

static void sync_run(char **program) {
    struct sock_filter code[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ, SYS_fsync, 2, 0),
        BPF_JUMP(BPF_JMP | BPF_JEQ, SYS_fdatasync, 1, 0), BPF_STMT(BPF_RET, SECCOMP_RET_ALLOW),
        BPF_STMT(BPF_RET, SECCOMP_RET_USER_NOTIF)};
    prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
    int flags = SECCOMP_FILTER_FLAG_NEW_LISTENER | SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV;
    struct sock_fprog filter = {sizeof code / sizeof *code, code};
    struct pollfd fds[] = {
        {(int) syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, flags, &filter), POLLIN, 0},
        {(int) syscall(SYS_pidfd_open, getpid(), 0), POLLIN, 0}};
    if (fds[0].fd < 0 || fds[1].fd < 0)
        err(2, "cannot delay syncs");
    if (fork()) {
        wait(NULL);
        execvp(*program, program);
        err(2, "%s", *program);
    }
    if (fork()) /* so that this process does not count as a part of the program */
        return;
    while (!fds[1].revents) {
        struct seccomp_notif call = {0};
        if (await(fds, 2) && !ioctl(fds[0].fd, SECCOMP_IOCTL_NOTIF_RECV, &call))
            delay(now_us(), &(struct seccomp_notif_resp){.id = call.id},
                  sizeof(struct seccomp_notif_resp));
        for (item_t *item; (item = due()); free(item))
            ioctl(fds[0].fd, SECCOMP_IOCTL_NOTIF_SEND, item->data);
    }
}

typedef struct {
    uint64_t unique;
    char *read; /* NULL for a write */
    uint32_t size;
} transfer_t;

static void disk_reply(int fd, uint64_t unique, int error, void *data, size_t size) {
    struct fuse_out_header head = {(uint32_t) (sizeof head + size), -error, unique};
    (void) !writev(fd, (struct iovec[]){{&head, sizeof head}, {data, size}}, 2);
}

/* When a transfer may begin, within the limits on their number and their bytes. */
static int64_t disk_turn_us(int64_t size) {
    static int64_t count_us, bytes_us;
    int64_t now = now_us(), per_s = dial->per_s, bytes_per_s = dial->bytes_per_s;
    count_us = larger(count_us, now - BURST_US) + (per_s ? 1000000 / per_s : 0);
    bytes_us = larger(bytes_us, now - BURST_US) + (bytes_per_s ? size * 1000000 / bytes_per_s : 0);
    return larger(now, larger(count_us, bytes_us));
}

static void disk_run(const char *file) {
    static struct {
        struct fuse_in_header head;
        struct fuse_write_in io;
        char data[PIECE_BYTES + 4096];
    } in;
    struct fuse_init_out init = {.major = 7,
                                 .minor = 31,
                                 .flags = FUSE_ASYNC_DIO | FUSE_BIG_WRITES | FUSE_MAX_PAGES,
                                 .max_background = 256,
                                 .congestion_threshold = 256,
                                 .max_write = PIECE_BYTES,
                                 .max_pages = PIECE_BYTES / 4096};
    struct fuse_attr_out attributes = {
        .attr_valid = 3600, .attr = {.ino = 1, .size = DISK_BYTES, .mode = 0100600, .nlink = 1}};
    char options[80];
    char *disk = mmap(NULL, DISK_BYTES + PIECE_BYTES, PROT_READ | PROT_WRITE,
                      MAP_PRIVATE | MAP_ANON | MAP_NORESERVE, -1, 0);
    int fd = open("/dev/fuse", O_RDWR);
    snprintf(options, sizeof options, "fd=%d,rootmode=100000,user_id=0,group_id=0", fd);
    if (disk == MAP_FAILED || mount("slow", file, "fuse", 0, options))
        err(2, "cannot mount %s", file);
    fputs("ready\n", stderr);
    for (;;) {
        for (item_t *item; (item = due()); free(item)) {
            transfer_t *done = (void *) item->data;
            struct fuse_write_out written = {.size = done->size};
            disk_reply(fd, done->unique, 0, done->read ? done->read : (char *) &written,
                       done->read ? done->size : sizeof written);
        }
        if (!await(&(struct pollfd){fd, POLLIN, 0}, 1))
            continue;
        if (read(fd, &in, sizeof in) < 0)
            return; /* unmounted */
        uint32_t op = in.head.opcode;
        if (op == FUSE_WRITE)
            memcpy(disk + in.io.offset, in.data, in.io.size);
        if (op == FUSE_WRITE || op == FUSE_READ)
            delay(disk_turn_us(in.io.size),
                  &(transfer_t){in.head.unique, op == FUSE_READ ? disk + in.io.offset : NULL,
                                in.io.size},
                  sizeof(transfer_t));
        else if (op == FUSE_INIT)
            disk_reply(fd, in.head.unique, 0, &init, sizeof init);
        else if (op == FUSE_GETATTR)
            disk_reply(fd, in.head.unique, 0, &attributes, sizeof attributes);
        else if (op == FUSE_OPEN)
            disk_reply(fd, in.head.unique, 0, &(struct fuse_open_out){0},
                       sizeof(struct fuse_open_out));
        else
            disk_reply(fd, in.head.unique, ENOSYS, NULL, 0);
    }
}

int main(int argc, char **argv) {
    if (argc < 4)
        errx(2, "see the first lines of slow_storage.c");
    dial = mmap(NULL, sizeof *dial, PROT_READ, MAP_SHARED, open(argv[2], O_RDONLY | O_CLOEXEC), 0);
    if (dial == MAP_FAILED)
        err(2, "%s", argv[2]);
    if (strcmp(argv[1], "sync") == 0)
        sync_run(argv + 3);
    else
        disk_run(argv[3]);
}
