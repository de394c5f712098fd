/* copies.pml: a Spin model of the rules for a copy that runs beside its original
 * (actors/raft/core/quorum.c, core/loss.c and superseded.c). check.py runs it.
 *
 * There are three voters. Nodes 0 and 1 are two of them. The twins, nodes 2 and 3, both act as the
 * third, under one address, so any request may reach either. Node 3 starts at any time, on a copy
 * of node 2's disk. An election is one step, and so is sending the whole log. Acknowledgements are
 * counted any time later.
 *
 * The model checks that no acknowledged entry is replaced, and that no read misses one. Each switch
 * removes one rule, and Spin must then find an error:
 *
 *   FULL_ACKS    a copy's answers to a leader count like any other
 *   FULL_VOTES   so does its vote
 *   NO_TICKET    its doubt ends before its ticket is committed
 *   ANY_TICKET   the ticket of its twin ends its doubt too
 *   NO_MARKS     a node answers a request that is meant for another ticket
 */
#define NODES 4
#define ELECTIONS 2 /* in a run, at most */
#define ENTRIES 4   /* in a log, at most */

#define IS_TWIN(n) ((n) >= 2)
#define ID(n) (IS_TWIN(n) -> 2 : (n))
#define TICKETS 3 /* in a run, at most */

/* An entry is one byte: its term, its author, and the third voter's ticket from this entry on. The
 * author stands for the content, which the protocol never compares. */
#define ENTRY(l, logged) (term[l] * 16 + (l) * 4 + (logged))
#define AT(n, i) log[(n) * ENTRIES + (i)]
#define TERM_AT(n, i) (AT(n, i) / 16)
#define END(n) (size[n] == 0 -> 0 : TERM_AT(n, size[n] - 1) * 8 + size[n])
#define LOGGED_AFTER(n, count) ((count) == 0 -> 0 : AT(n, (count) - 1) % 4)
#define LOGGED(n) LOGGED_AFTER(n, size[n])
#define ACKED(l, id) acked[(l) * 3 + (id)]
#define OWN_TERM_COMMITTED(l) (commit[l] > 0 && TERM_AT(l, commit[l] - 1) == term[l])
#define RUNS(n) ((n) != 3 || copied)

byte term[NODES], size[NODES], commit[NODES], log[NODES * ENTRIES];
byte acked[NODES * 3];
bit leads[NODES];
byte copy[NODES];  /* the node's ticket while it is in doubt, and otherwise 0 */
byte acker[NODES]; /* that of the third voter's last answer to this leader */
byte tickets;
bit copied;
byte elections;
byte chosen[ENTRIES], chosen_size; /* what clients were told */
hidden byte i, same, held, settled;

inline step_down(n) {
    leads[n] = 0; acker[n] = 0;
    ACKED(n, 0) = 0; ACKED(n, 1) = 0; ACKED(n, 2) = 0
}

inline follow(n, t) {
    if
    :: t > term[n] -> term[n] = t; step_down(n)
    :: else
    fi
}

inline append(l, logged) {
    AT(l, size[l]) = ENTRY(l, logged);
    size[l]++
}

/* ---- the twins ---- */

inline copy_start() {
    d_step {
        !copied ->
        for (i : 0 .. ENTRIES - 1) { AT(3, i) = AT(2, i) }
        term[3] = term[2]; size[3] = size[2]; commit[3] = commit[2];
        copied = 1; tickets = 1; copy[3] = 1
    }
}

/* Whether node n takes a request of `from` as meant for itself. */
#ifdef NO_MARKS
#define PASSES(n, from) true
#else
#define PASSES(n, from) (!IS_TWIN(n) || copy[n] || LOGGED(from) == LOGGED(n) || !LOGGED(from))
#endif

inline supersede(n, from) {
    d_step {
        RUNS(n) && !PASSES(n, from) && tickets < TICKETS ->
        tickets++; copy[n] = tickets; step_down(n)
    }
}

/* ---- elections ---- */

#define STANDS(c) (RUNS(c) && !leads[c] && size[c] < ENTRIES && elections < ELECTIONS)
#define CONSENTS(v, c) (RUNS(v) && term[v] <= term[c] && END(c) >= END(v) && PASSES(v, c))
#ifdef FULL_VOTES
#define VOTES_FULLY(n) true
#else
#define VOTES_FULLY(n) (!copy[n])
#endif

inline win(c) {
    elections++;
    term[c]++;
    leads[c] = 1;
    append(c, LOGGED(c))
}

inline elect_with(c, v) {
    d_step {
        STANDS(c) && CONSENTS(v, c) && VOTES_FULLY(c) && VOTES_FULLY(v) ->
        win(c);
        follow(v, term[c])
    }
}

inline elect_unanimously(c, v, w) {
    d_step {
        STANDS(c) && CONSENTS(v, c) && CONSENTS(w, c) ->
        win(c);
        follow(v, term[c]);
        follow(w, term[c])
    }
}

/* ---- replication ---- */

#ifdef FULL_ACKS
#define IS_WEAK(ticket) false
#else
#define IS_WEAK(ticket) ((ticket) != 0)
#endif
#define WEAK(n) IS_WEAK(copy[n])
#define ANSWERS(f, l) (RUNS(f) && ID(f) != ID(l) && term[f] <= term[l] && PASSES(f, l) && \
                       !(leads[f] && term[f] == term[l]))
#define ANSWERS_FULLY(f, l) (ANSWERS(f, l) && !WEAK(f))
#define VOTER_ANSWERS(id, l) (ID(l) == (id) || ANSWERS(id, l) || (id) == 2 && ANSWERS(3, l))
/* Whether a quorum answers a round of heartbeats now. */
#define CONFIRMED(l) (leads[l] && OWN_TERM_COMMITTED(l) && \
    (!WEAK(l) && (ANSWERS_FULLY(0, l) || ANSWERS_FULLY(1, l) || ANSWERS_FULLY(2, l) || \
                  ANSWERS_FULLY(3, l)) || \
     VOTER_ANSWERS(0, l) && VOTER_ANSWERS(1, l) && VOTER_ANSWERS(2, l)))

inline replicate(l, f) {
    d_step {
        leads[l] && ANSWERS(f, l) ->
        follow(f, term[l]);
        same = 0;
        for (i : 0 .. ENTRIES - 1) {
            if
            :: i < size[l] && i < size[f] && TERM_AT(l, i) == TERM_AT(f, i) -> same = i + 1
            :: else
            fi
        }
        for (i : 0 .. ENTRIES - 1) {
            if
            :: i >= same && same < size[l] -> AT(f, i) = AT(l, i)
            :: else
            fi
        }
        size[f] = (same < size[l] -> size[l] : size[f]);
        commit[f] = (commit[l] > commit[f] -> commit[l] : commit[f]);
        ACKED(l, ID(f)) = size[l];
        if
        :: IS_TWIN(f) -> acker[l] = copy[f]
        :: else
        fi;
        skip
    }
}

#if defined(NO_TICKET)
#define ADMITS(logged, n) true
#elif defined(ANY_TICKET)
#define ADMITS(logged, n) ((logged) != 0)
#else
#define ADMITS(logged, n) ((logged) == copy[n])
#endif

/* The copy n has asked the leader l for a read index, and has all entries up to it. */
inline doubt_end(n, l) {
    d_step {
        copy[n] && CONFIRMED(l) && term[n] == term[l] && commit[n] >= commit[l] ->
        settled = 1;
        for (i : 0 .. ENTRIES) {
            settled = settled && (i < commit[n] || i > size[n] || ADMITS(LOGGED_AFTER(n, i), n))
        }
        copy[n] = (settled -> 0 : copy[n])
    }
}

#define THIRD(l) (IS_TWIN(l) -> copy[l] : acker[l])
#define HOLDS(l, id) (ID(l) == (id) || ACKED(l, id) >= held)
#define HOLDS_FULLY(l, id) (HOLDS(l, id) && ((id) != 2 || !IS_WEAK(THIRD(l))))

/* What the voter `id` has acknowledged is committed, if a quorum has it. */
inline count(l, id) {
    d_step {
        leads[l] && ACKED(l, id) > commit[l] && TERM_AT(l, ACKED(l, id) - 1) == term[l] ->
        held = ACKED(l, id);
        if
        :: HOLDS_FULLY(l, 0) + HOLDS_FULLY(l, 1) + HOLDS_FULLY(l, 2) >= 2 -> commit[l] = held
        :: else
        fi;
        for (i : 0 .. ENTRIES - 1) {
            if
            :: i < commit[l] -> assert(i >= chosen_size || chosen[i] == AT(l, i));
                                chosen[i] = AT(l, i)
            :: else
            fi
        }
        chosen_size = (commit[l] > chosen_size -> commit[l] : chosen_size)
    }
}

#define WRITES(l) (leads[l] && size[l] < ENTRIES)
#define ADMITS_COPY(l) (WRITES(l) && commit[l] == size[l] && THIRD(l) && THIRD(l) != LOGGED(l))

inline lead(l) {
    if
    :: d_step { WRITES(l) -> append(l, LOGGED(l)) }
    :: d_step { ADMITS_COPY(l) -> held = THIRD(l); append(l, held) }
    :: count(l, 0) :: count(l, 1) :: count(l, 2)
    :: d_step { CONFIRMED(l) -> assert(commit[l] >= chosen_size) }
    :: d_step { leads[l] -> step_down(l) }
    fi
}

#define PAIR(a, b) \
    :: elect_with(a, b) \
    :: replicate(a, b) \
    :: d_step { RUNS(b) && term[a] > term[b] -> follow(b, term[a]) }
#define TWIN(n) \
    PAIR(0, n) PAIR(n, 0) PAIR(1, n) PAIR(n, 1) \
    :: elect_unanimously(0, 1, n) :: elect_unanimously(1, 0, n) :: elect_unanimously(n, 0, 1) \
    :: supersede(n, 0) :: supersede(n, 1) \
    :: doubt_end(n, 0) :: doubt_end(n, 1) :: doubt_end(n, n) \
    :: lead(n)

active proctype cluster() {
end:
    do
    PAIR(0, 1) PAIR(1, 0) TWIN(2) TWIN(3)
    :: lead(0) :: lead(1)
    :: copy_start()
    od
}
