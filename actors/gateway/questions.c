/* questions.c: collects the elements of the next HISTORY message (past.h), which watch.c sends. */
#include "actors/gateway/watch.h"

void gateway_question_put(gateway_watches_t *self, uint64_t token, const past_question_t *question,
                          buffer_t *scratch) {
    buffer_reset(scratch);
    past_question_write(scratch, question);
    batch_add(&self->questions, token, (slice_t){scratch->data, scratch->size});
    self->questions.failed = self->questions.failed || scratch->failed;
}

void gateway_storage_tell(gateway_watches_t *self, const past_question_t *notice) {
    buffer_t bytes = {0};
    gateway_question_put(self, 0, notice, &bytes);
    self->notices++;
    buffer_free(&bytes);
}

void gateway_storage_notify(gateway_watches_t *self, past_kind_t kind, uint64_t number) {
    gateway_storage_tell(self, &(past_question_t){.kind = kind, .from = number});
}
