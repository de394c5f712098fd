/* aliases.c: handles commands and flags that users know from etcdctl, redis-cli and consul kv
 * (docs/reference/MIGRATING.md).
 *
 * A word that has an exact equivalent is accepted as an alias. Any other known word gets advice on
 * what to type instead. In the tables, alternative names are separated by |.
 */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/drax-cli/internal.h"

#define COUNT(table) (sizeof(table) / sizeof *(table))

typedef struct advice {
    const char *names, *text;
} advice_t;

/* The first row that matches counts. */
typedef struct flag_row {
    const char *commands; /* NULL for all commands, and before the command */
    const char *names, *text;
} flag_row_t;

static const struct {
    const char *names, *command, *implied;
} commands[] = {
    {"set|write", "put", NULL},
    {"mget|read|cat", "get", NULL},
    {"delete|rm|remove|unlink", "del", NULL},
    {"list", "ls", NULL},
    {"setnx|mk|create", "cas", "--create"},
    {"incrby", "incr", NULL},
    {"decrby", "decr", NULL},
    {"dbsize", "count", NULL},
    {"compaction", "compact", NULL},
    {"ping|endpoint health", "health", NULL},
    {"cluster-health", "health", "--all"},
    {"info|endpoint status|endpoint hashkv|cluster info", "status", NULL},
    {"members|member ls|cluster nodes", "member list", NULL},
    {"member rm|member delete|force-leave", "member remove", NULL},
    {"move-leader", "leader transfer", NULL},
    {"alarm list", "doctor", NULL},
    {"lease keep-alive", "lease keepalive", "--forever"},
    {"lease renew", "lease keepalive", NULL},
    {"lease timetolive|lease ttl", "lease get", NULL},
    {"leases|lease ls", "lease list", NULL},
    {"snapshot status|snapshot inspect", "snapshot check", NULL},
    {"user delete|user rm", "user remove", NULL},
    {"users|user ls", "user list", NULL},
    {"role delete|role rm", "role remove", NULL},
    {"roles|role ls", "role list", NULL},
    {"bundle create|bundle init", "bundle new", NULL},
};

static const flag_row_t flags[] = {
    {NULL, "w|write-out|format", "output"},
    {NULL, "json", "output=json"},
    {NULL, "command-timeout|dial-timeout", "timeout"},
    {NULL, "http-addr|u", "endpoints"},
    {NULL, "v", "version"},
    {"get|ls|del|count|watch", "recurse", "prefix"},
    {"get|ls", "keys-only", "keys"},
    {"get|ls", "print-value-only", "values"},
    {"get", "detailed", "output=json"},
    {"put|del|watch", "prev-kv", "previous"},
    {"put", "ignore-lease", "keep-lease"},
    {"watch|history", "rev", "from"},
    {"elect", "listen|l", "observe"},
    {"status|health", "cluster", "all"},
    {"snapshot save", "data-dir", "home"},
    {"export", "snapshot", "from-snapshot"},
    {"import", "cacert", "etcd-ca"},
    {"import", "cert", "etcd-cert"},
    {"import", "key", "etcd-key"},
};

static const advice_t command_advice[] = {
    {"setex|psetex", "put KEY VALUE --ttl DURATION"},
    {"pexpire|expireat|pexpireat|getex", "expire KEY DURATION, as in expire KEY 1500ms"},
    {"pttl", "ttl KEY -o json"},
    {"mset|msetnx|multi|exec|eval|getset|getdel|rename|renamenx|mv|move",
     "txn, which runs several operations atomically; see help txn"},
    {"copy|cp", "get --raw FROM | drax-cli put TO -"},
    {"append|setrange|update|incrbyfloat", "get KEY --index, then cas KEY VALUE --index N"},
    {"strlen|getrange", "get --raw KEY | wc -c, or | head -c N"},
    {"type", "get KEY: all values are bytes"},
    {"scan|randomkey|find|search", "keys 'PATTERN*'"},
    {"flushall|flushdb", "rmtree --all, which deletes every key"},
    {"rmdir|deltree", "rmtree DIR"},
    {"mkdir|select|cd", "put DIR/KEY VALUE: a directory exists as soon as it contains a key"},
    {"hset|hmset|sadd|zadd|lpush|rpush|xadd", "put KEY/FIELD VALUE: collections are directories"},
    {"hget|hmget|hexists|sismember", "get KEY/FIELD"},
    {"hdel|srem|zrem|lpop|rpop", "del KEY/FIELD"},
    {"hgetall|hkeys|hvals|smembers|lrange|zrange|tree", "ls KEY"},
    {"hlen|llen|scard|zcard", "count KEY"},
    {"hincrby", "incr KEY/FIELD N"},
    {"publish", "put KEY VALUE, which notifies every client that watches KEY"},
    {"subscribe|psubscribe|monitor", "watch KEY, or watch --tree DIR (/ is everything)"},
    {"save|bgsave|dump", "snapshot save FILE"},
    {"restore", "snapshot restore FILE HOME"},
    {"make-mirror|migrate", "export | drax-cli --endpoints OTHER import"},
    {"defrag|alarm", "doctor: Drax reclaims space and clears alarms automatically"},
    {"check", "bench mixed --prefill for speed, doctor for health"},
    {"auth enable", "key on, which cannot be undone; see help key on"},
    {"auth status|auth disable", "status -o plain, and see the fields keys and etcd_logins"},
    {"auth", "--endpoints ./NAME.drax to log in"},
    {"acl", "user grant NAME --read DIR, or user revoke"},
    {"user grant-role|user revoke-role", "user grant NAME --role ROLE, or user revoke"},
    {"role grant-permission|role revoke-permission", "role grant NAME RIGHT KEY, or role revoke"},
    {"member update", "member list, after starting the node at its new address: the node announces "
                      "the change itself"},
    {"catalog|services", "put services/NAME/ID ADDRESS --ttl 30s, and ls services"},
    {"unlock", "lease revoke TOKEN: otherwise a lock ends with the command that holds it"},
    {"session", "lease grant DURATION, or lock KEY COMMAND"},
    {"operator|endpoint|cluster|config", "status --all"},
};

static const flag_row_t flag_advice[] = {
    {"snapshot restore", "data-dir|home|addr", "type snapshot restore FILE HOME [ADDR]"},
    {"member add", "addr", "type member add ADDR RAFT_ADDR"},
    {"user add|user passwd", "password|new-user-password|interactive",
     "user passwd NAME reads a password from the terminal or standard input"},
    {"watch|history", "r|recursive|recurse", "use --tree for all keys in a directory"},
    {"put", "create|if-not-exists|nx", "type cas KEY VALUE --create"},
    {NULL, "data-dir",
     "select the node with --endpoints ./DATA_DIR; a restore takes its directory as an argument"},
    {NULL, "h|p|e|host|port|addr|home",
     "select the node with --endpoints HOST:PORT or --endpoints ./DATA_DIR"},
    {NULL, "a|user|password|pass|token|cacert|cert|key|tls|ca-file|insecure-transport",
     "log in with --endpoints ./NAME.drax, the credentials file that user add NAME writes"},
    {NULL, "rev|revision", "get and ls take --revision N, and history KEY prints earlier values"},
    {NULL, "from-key", "ls --start KEY lists the keys starting at KEY"},
    {NULL, "count-only", "count --prefix PREFIX counts keys"},
    {NULL, "prev-kv", "put, del and watch take --previous"},
    {NULL, "sort-by|order", "keys are listed in byte order; pipe them to sort or tac"},
    {NULL, "consistency", "reads are linearizable unless you use --stale"},
    {NULL, "cas|modify-index|index", "type cas KEY VALUE --index N, or cad KEY --index N"},
    {NULL, "acquire|release|session", "type lock KEY COMMAND"},
    {NULL, "r|rf|recursive|recurse", "ls DIR and rmtree DIR are always recursive"},
    {NULL, "scan|pattern", "type keys 'PATTERN*'"},
    {NULL, "x|file", "put KEY - <FILE reads the value from standard input"},
    {NULL, "pipe|i|interactive", "shell reads commands, and txn JSON, from standard input"},
    {NULL, "base64|hex", "get --raw KEY prints any bytes, and put KEY - reads them"},
    {NULL, "ex|px|expire", "type put KEY VALUE --ttl DURATION"},
    {NULL, "ignore-value", "lease attach LEASE KEY, expire and persist leave the value as it is"},
    {NULL, "peer-urls|learner",
     "start the new node with draxd --peer HOST:PORT, and it joins automatically; in drop-in "
     "mode, use etcdctl member add"},
    {NULL, "type", "type watch KEY, or watch --prefix PREFIX"},
    {NULL, "flags", "a key has a value and no flags"},
    {NULL, "separator", "ls DIR --shallow lists one level of a directory"},
    {NULL, "n", "there is only one keyspace, and a lock has only one holder; use several names"},
    {NULL, "l|no-raw|csv", "-o table and -o json show more details"},
    {NULL, "debug|verbose", "use doctor to diagnose problems"},
    {NULL, "datacenter|namespace",
     "there is only one keyspace; give each application its own directory"},
};

static const advice_t surplus_advice[] = {
    {"put|cas|expire|lease grant", "put quotes around an argument that contains spaces"},
    {"ls|count", "put quotes around a name that contains spaces or *"},
};

static const advice_t set_option_advice[] = {
    {"ex|px|exat|pxat|keepttl", "use --ttl 10s to set a time to live"},
    {"nx", "cas KEY VALUE --create writes only if the key does not exist"},
    {"xx", "cas KEY VALUE --index N writes only if the key exists with that index"},
};

static bool among(const char *names, const char *word, size_t size) {
    for (size_t length; *names; names += length + (names[length] == '|')) {
        length = strcspn(names, "|");
        if (length == size && strncasecmp(names, word, size) == 0)
            return true;
    }
    return false;
}

/* How many words match one of the names: 2 for both together, 1 for the first alone, or 0. */
static size_t words_among(const char *names, const char *first, const char *second) {
    char both[64];
    snprintf(both, sizeof both, "%s %s", first, second);
    return among(names, both, strlen(both)) ? 2 : among(names, first, strlen(first));
}

static const char *advice_find(const advice_t *table, size_t count, const char *first,
                               const char *second) {
    for (size_t i = 0; i < count; i++)
        if (words_among(table[i].names, first, second))
            return table[i].text;
    return NULL;
}

named_t alias_command(const char *first, const char *second) {
    bool two_words;
    named_t named = {.command = command_find(first, second, &two_words)};
    named.words = 1u + two_words;
    for (size_t i = 0; !named.command && i < COUNT(commands); i++) {
        size_t words = words_among(commands[i].names, first, second);
        if (words)
            named = (named_t){command_find(commands[i].command, "", &two_words), words,
                              commands[i].implied};
    }
    return named;
}

bool alias_filler(const char *word) {
    return words_among("kv|drax-cli|etcdctl|redis-cli|consul", word, "");
}

static const char *flag_row_find(const flag_row_t *rows, size_t count, const command_t *command,
                                 const char *flag) {
    for (size_t i = 0; i < count; i++) {
        if (among(rows[i].names, flag, strlen(flag)) &&
            (!rows[i].commands || (command && words_among(rows[i].commands, command->name, ""))))
            return rows[i].text;
    }
    return NULL;
}

const char *alias_flag(const command_t *command, const char *flag) {
    return flag_row_find(flags, COUNT(flags), command, flag);
}

const char *alias_command_advice(const char *first, const char *second) {
    return advice_find(command_advice, COUNT(command_advice), first, second);
}

const char *alias_flag_advice(const command_t *command, const char *flag) {
    return flag_row_find(flag_advice, COUNT(flag_advice), command, flag);
}

const char *alias_arguments_advice(const cli_t *cli) {
    const char *name = cli->command->name, *advice = NULL;
    bool put = strcmp(name, "put") == 0;
    if (cli->argument_count < cli->command->min)
        return put && cli->argument_count
                   ? "use - as VALUE to read standard input, or '' for an empty value"
                   : NULL;
    if (put)
        advice = advice_find(set_option_advice, COUNT(set_option_advice), cli->arguments[2], "");
    return advice ? advice : advice_find(surplus_advice, COUNT(surplus_advice), name, "");
}

int alias_argument_check(const cli_t *cli) {
    if (!cli->argument_count || cli->dashes)
        return EXIT_OK;
    const char *name = cli->command->name, *word = cli->arguments[cli->argument_count - 1];
    if (among("put|cas", name, strlen(name)) && word[0] == '@' && access(word + 1, R_OK) == 0)
        return cli_fail(EXIT_USAGE,
                        "the value would be the text %s; to store the file's contents, use - <%s, "
                        "and for that text, put -- before it",
                        word, word + 1);
    if (cli->argument_count > 1)
        return EXIT_OK;
    bool kubernetes = strncmp(word, "system:", strlen("system:")) == 0;
    if (strcmp(name, "user add") == 0 && strchr(word, ':') && !kubernetes)
        return cli_fail(EXIT_USAGE,
                        "the text after the colon would be part of the name, which the nodes log; "
                        "for a password, use user add NAME and then user passwd NAME, and for such "
                        "a name, put -- before it");
    if (strcmp(name, "lock") == 0 && among("list|ls", word, strlen(word)))
        cli_fail(EXIT_OK, "warning: this takes a lock named %s; the command locks lists them",
                 word);
    return EXIT_OK;
}
