/* users_watch.c: users who watch: a stream on the first link, questions that wait on the second.
 * Both go on where they were, at any node, after anything. */
#include "tests/sim/checks/checks.h"
#include "tests/sim/users/users_internal.h"

#define STREAM 0u
#define POLL 1u
#define CREDIT_LOW 16u
#define CREDIT_MORE 48u

static const model_t *model_of(const user_t *self) {
    return replay_model(checks_replay(world_checks(self->users->world)));
}

static void watch_judge(user_t *self, unsigned which, const char *wrong) {
    const link_t *link = &self->links[which];
    const watching_t *watching = &self->watching[which];
    request_t watch = watching_request(watching);
    watch.sender = self->sender;
    const replay_t *replay = checks_replay(world_checks(self->users->world));
    if (watching->told && !replay_ever(replay, &watch, true, 0, watching->told))
        world_fail(self->users->world, "rights", "slot %u tells of revision %llu, after a revoke",
                   link->slot, (unsigned long long) watching->told);
    if (wrong)
        world_fail(self->users->world, "watch completeness", "a watch at slot %u, next %llu: %s",
                   link->slot, (unsigned long long) self->watching[which].next, wrong);
}

static bool asks(const user_t *self, const link_t *link) {
    for (size_t i = 0; i < self->flight_count; i++)
        if (self->flights[i].link == link)
            return true;
    return false;
}

static void options_pick(watching_t *watching, stream_t *random, unsigned which) {
    watching->full = stream_chance(random, 400);
    watching->with_previous = stream_chance(random, 500);
    watching->no_pairs = stream_chance(random, 300);
    watching->has_credit = which == STREAM && stream_chance(random, 400);
    watching->first_credit = stream_range(random, 0, 4);
}

static void watch_send(user_t *self, unsigned which) {
    stream_t *random = &self->users->random;
    watching_t *watching = &self->watching[which];
    if (stream_chance(random, 50))
        watching->next = 0; /* anew, with what is there */
    if (self->users->options.extended)
        options_pick(watching, random, which);
    request_t request = watching_request(watching);
    request.msgid = history_msgid(self->users->history);
    if (which == POLL)
        request.wait_ms = stream_range(random, 1, 2000);
    link_request(&self->links[which], &request, 0);
}

static void credit_send(user_t *self) {
    buffer_t bytes = {0};
    watching_t *watching = &self->watching[STREAM];
    pack_array(&bytes, 3);
    pack_uint(&bytes, RPC_NOTIFICATION);
    pack_str(&bytes, "credit");
    pack_array(&bytes, 2);
    pack_uint(&bytes, watching->watch);
    pack_uint(&bytes, CREDIT_MORE);
    watching->credit += CREDIT_MORE;
    world_send(self->users->world, self->links[STREAM].connection,
               (slice_t){bytes.data, bytes.size});
    buffer_free(&bytes);
}

static void cancel_send(user_t *self) {
    link_request(&self->links[STREAM],
                 &(request_t){.msgid = history_msgid(self->users->history),
                              .method = METHOD_WATCH_CANCEL,
                              .watch = self->watching[STREAM].watch},
                 0);
}

static void progress_send(user_t *self) {
    buffer_t watches = {0};
    pack_array(&watches, 1);
    pack_uint(&watches, self->watching[STREAM].watch);
    link_request(&self->links[STREAM],
                 &(request_t){.msgid = history_msgid(self->users->history),
                              .method = METHOD_WATCH_PROGRESS,
                              .watches = {watches.data, watches.size}},
                 0);
    buffer_free(&watches);
}

/* The stream may have ended since the question was sent, but then the user has been told. */
static const char *progress_check(const user_t *self, const reply_t *reply) {
    const replay_t *replay = checks_replay(world_checks(self->users->world));
    const watching_t *stream = &self->watching[STREAM];
    if (!stream->watch)
        return reply->code == RPC_OK ? "progress of a watch that has ended" : NULL;
    if (reply->code == RPC_INVALID_ARGUMENT && !replay_began_below(replay, LEVEL_BOUNDS))
        return "progress is refused for a stream that has not ended";
    return reply->code == RPC_OK ? watching_progress(stream, model_of(self), reply) : NULL;
}

void user_watch_act(user_t *self) {
    stream_t *random = &self->users->random;
    watching_t *stream = &self->watching[STREAM];
    for (unsigned which = STREAM; which <= POLL; which++) {
        link_t *link = &self->links[which];
        if (stream_chance(random, 20))
            link_close(link);
        if (asks(self, link) || self->watching[which].watch || !link_open(link))
            continue;
        watch_send(self, which);
    }
    if (!stream->watch || asks(self, &self->links[STREAM]))
        return;
    if (stream->credit < CREDIT_LOW && stream_chance(random, 300))
        credit_send(self);
    else if (stream_chance(random, 10))
        cancel_send(self);
    else if (self->users->options.extended && stream_chance(random, 400))
        progress_send(self);
}

void user_watch_answered(user_t *self, const flight_t *flight, const operation_t *operation,
                         slice_t payload) {
    unsigned which = flight->link == &self->links[STREAM] ? STREAM : POLL;
    if (!operation) {
        watching_ended(&self->watching[which]);
    } else if (operation->request.method == METHOD_WATCH_CANCEL) {
        watching_ended(&self->watching[which]);
    } else if (operation->request.method == METHOD_WATCH_PROGRESS) {
        watch_judge(self, which, progress_check(self, &operation->reply));
    } else {
        watch_judge(
            self, which,
            watching_answered(&self->watching[which], model_of(self), payload, which == POLL));
    }
}

void user_watch_notified(user_t *self, const link_t *link, slice_t payload) {
    bool own;
    unsigned which = link == &self->links[STREAM] ? STREAM : POLL;
    watching_t *watching = &self->watching[which];
    const char *wrong = watching_notified(watching, model_of(self), payload, &own);
    if (!wrong && !own)
        wrong = "a notification of a watch that is no more";
    watch_judge(self, which, wrong);
}

void user_watch_broken(user_t *self, const link_t *link) {
    watching_ended(&self->watching[link == &self->links[STREAM] ? STREAM : POLL]);
}

bool user_watch_idle(const user_t *self) {
    return !watching_behind(&self->watching[STREAM], model_of(self));
}

static watching_t range_pick(stream_t *random) {
    request_t range = {0};
    requests_range(random, &range);
    return (watching_t){.range = true, .key = range.key, .end = range.end, .single = range.single};
}

void user_watch_init(user_t *self) {
    static const slice_t keys[] = {{(const uint8_t *) "a", 1},
                                   {(const uint8_t *) "", 0},
                                   {(const uint8_t *) "n/", 2},
                                   {(const uint8_t *) "a/b", 3}};
    for (unsigned which = STREAM; which <= POLL; which++) {
        uint64_t draw = stream_range(&self->users->random, 0, 8);
        self->watching[which] = (watching_t){.tree = draw < 4, .key = keys[draw % 4]};
        if (draw == 5)
            self->watching[which].key = keys[0]; /* no key is empty */
        if (self->users->options.extended && stream_chance(&self->users->random, 600))
            self->watching[which] = range_pick(&self->users->random);
    }
}
