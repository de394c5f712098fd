/* recovery.pml: a Spin model of the rules for a node that lost data (actors/raft/core/loss.c) and
 * for logs that contradict each other (actors/raft/core/fork.c). check.py runs it.
 *
 * There are three nodes. Nodes 0 and 1 are always voters. Node 2 is absent, a learner or a voter,
 * and leaders change that through the log. The disk of one node is saved at any time and restored
 * at any later time. An election is one step, and so is sending the whole log to a follower.
 * Acknowledgements are delayed: a leader may count one long after the follower has lost the entry.
 *
 * Without switches the model checks that no acknowledged entry is ever lost or replaced.
 *
 *   GIVE_UP        a recovering node may give up (the timer, or accept-loss). Writes may be lost,
 *                  but a node never serves a history that differs from its leader's.
 *
 * Each of the other switches removes one rule or assumption, and Spin must then find an error:
 *
 *   UNNOTICED      the node does not notice the restore
 *   FULL_VOTES     the vote of a recovering node counts like any other
 *   NO_LEARNERS    a unanimous election needs the voters only
 *   NO_LEAVERS     it does not need a member whose removal is not yet committed
 *   FAST_RESTART   the node is back before a deposed leader has stepped down
 *   NO_TERM_SKIP   a node that gives up keeps its term (with GIVE_UP)
 *   NO_FORK_CHECK  a follower ignores entries that contradict committed ones (with GIVE_UP)
 */
#define NODES 3
#define ELECTIONS 3 /* in a run, at most */
#ifdef GIVE_UP
#define ENTRIES 3 /* in a log, at most */
#else
#define ENTRIES 4
#endif

#define ABSENT 0
#define LEARNER 1
#define VOTER 2

/* An entry is one byte: its term, the role of node 2 from this entry on, and whether it was written
 * after the restore. The last bit stands for the content, which the protocol never compares. */
#define ENTRY(term, role) ((term) * 8 + (role) * 2 + (image == RESTORED))
#define AT(n, i) log[(n) * ENTRIES + (i)]
#define TERM_AT(n, i) (AT(n, i) / 8)
#define LAST_TERM(n) (size[n] == 0 -> 0 : TERM_AT(n, size[n] - 1))
#define END(n) (LAST_TERM(n) * 8 + size[n])
#define ROLE_AFTER(n, count) ((count) == 0 -> first_role : AT(n, (count) - 1) / 2 % 4)
#define ROLE(n) ROLE_AFTER(n, size[n])
#define ACKED(l, f) acked[(l) * NODES + (f)]

/* As the log of node n sees it. */
#define VOTES(n, m) ((m) != 2 || ROLE(n) == VOTER)
#define MEMBER(n, m) ((m) != 2 || ROLE(n) != ABSENT)
#define OWN_TERM_COMMITTED(l) (commit[l] > 0 && TERM_AT(l, commit[l] - 1) == term[l])

#define NONE 0
#define SAVED 1
#define RESTORED 2

byte term[NODES], size[NODES], commit[NODES], log[NODES * ENTRIES];
byte acked[NODES * NODES];
bit leads[NODES], recovering[NODES], stopped[NODES];
byte first_role, elections;
byte victim, image, image_term, image_size, image_commit, image_log[ENTRIES];
byte chosen[ENTRIES], chosen_size; /* what clients were told */
hidden byte i, same;

inline step_down(n) {
    leads[n] = 0;
    ACKED(n, 0) = 0; ACKED(n, 1) = 0; ACKED(n, 2) = 0
}

inline follow(n, t) {
    if
    :: t > term[n] -> term[n] = t; step_down(n)
    :: else
    fi
}

/* With `change` 1, node 2 is added, promoted or removed. */
inline append(l, change) {
    AT(l, size[l]) = ENTRY(term[l], (ROLE(l) + change) % 3);
    size[l]++
}

/* ---- elections ---- */

#define STANDS(c) (!leads[c] && !stopped[c] && MEMBER(c, c) && size[c] < ENTRIES && \
                   elections < ELECTIONS)
#define CONSENTS(v, c) (!stopped[v] && term[v] <= term[c] && END(c) >= END(v))
#ifdef FULL_VOTES
#define FULL(c, v) VOTES(c, v)
#else
#define FULL(c, v) (VOTES(c, v) && !recovering[v])
#endif
/* Whose consent a unanimous election needs. */
#if defined(NO_LEARNERS)
#define NEEDED(c, m) (VOTES(c, m) || ROLE_AFTER(c, commit[c]) == VOTER)
#elif defined(NO_LEAVERS)
#define NEEDED(c, m) MEMBER(c, m)
#else
#define NEEDED(c, m) (MEMBER(c, m) || ROLE_AFTER(c, commit[c]) != ABSENT)
#endif

inline win(c) {
    elections++;
    term[c]++;
    leads[c] = 1;
    append(c, 0)
}

/* Two full votes are a quorum of two or three voters. Two nodes may also be all members. */
inline elect_with(c, v, other) {
    d_step {
        STANDS(c) && MEMBER(c, v) && CONSENTS(v, c) &&
            (FULL(c, c) && FULL(c, v) || !NEEDED(c, other)) ->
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

inline logs_compare(l, f) {
    same = 0;
    for (i : 0 .. ENTRIES - 1) {
        if
        :: i < size[l] && i < size[f] && TERM_AT(l, i) == TERM_AT(f, i) -> same = i + 1
        :: else
        fi
    }
}

/* A follower answers reads once its leader has committed an entry of its own term. */
inline serve(l, f) {
    for (i : 0 .. ENTRIES - 1) {
        assert(!OWN_TERM_COMMITTED(l) || commit[f] < commit[l] || i >= commit[f] ||
               AT(f, i) == AT(l, i))
    }
}

inline accept(l, f) {
    for (i : 0 .. ENTRIES - 1) {
        if
        :: i >= same && same < size[l] -> AT(f, i) = AT(l, i)
        :: else
        fi
    }
    size[f] = (same < size[l] -> size[l] : size[f]);
    commit[f] = (commit[l] > commit[f] -> commit[l] : commit[f]);
    ACKED(l, f) = size[l];
    recovering[f] = recovering[f] && !OWN_TERM_COMMITTED(l)
}

inline replicate(l, f) {
    d_step {
        leads[l] && MEMBER(l, f) && !stopped[f] && term[f] <= term[l] &&
            !(leads[f] && term[f] == term[l]) ->
        follow(f, term[l]);
        logs_compare(l, f);
        if
        :: same < commit[f] && same < size[l] ->
#ifdef NO_FORK_CHECK
            serve(l, f)
#else
            stopped[f] = 1
#endif
        :: else -> accept(l, f); serve(l, f)
        fi;
        skip
    }
}

/* The acknowledgement of f is counted, whatever has happened to f since. */
inline count(l, f) {
    d_step {
        leads[l] && VOTES(l, l) && VOTES(l, f) && ACKED(l, f) > commit[l] &&
            TERM_AT(l, ACKED(l, f) - 1) == term[l] ->
        commit[l] = ACKED(l, f);
        recovering[l] = 0;
#ifndef GIVE_UP
        for (i : 0 .. ENTRIES - 1) {
            if
            :: i < commit[l] -> assert(i >= chosen_size || chosen[i] == AT(l, i));
                                chosen[i] = AT(l, i)
            :: else
            fi
        }
        chosen_size = (commit[l] > chosen_size -> commit[l] : chosen_size)
#endif
    }
}

#define WRITES(l) (leads[l] && size[l] < ENTRIES)
#define CHANGES(l) (WRITES(l) && commit[l] == size[l] && l != 2)

inline lead(l) {
    if
    :: d_step { WRITES(l) -> append(l, 0) }
    :: d_step { CHANGES(l) -> append(l, 1) }
    :: d_step { leads[l] -> step_down(l) }
    fi
}

/* ---- the disk ---- */

#define DEPOSED(n) (leads[n] && (term[0] > term[n] || term[1] > term[n] || term[2] > term[n]))
#ifdef FAST_RESTART
#define RESTART_IS_OVER true
#else
#define RESTART_IS_OVER (!DEPOSED(0) && !DEPOSED(1) && !DEPOSED(2))
#endif

inline save(n) {
    d_step {
        image == NONE ->
        for (i : 0 .. ENTRIES - 1) { image_log[i] = AT(n, i) }
        image = SAVED; victim = n;
        image_term = term[n]; image_size = size[n]; image_commit = commit[n]
    }
}

inline restore() {
    d_step {
        image == SAVED && RESTART_IS_OVER ->
        for (i : 0 .. ENTRIES - 1) { AT(victim, i) = image_log[i]; image_log[i] = 0 }
        term[victim] = image_term; size[victim] = image_size; commit[victim] = image_commit;
        step_down(victim);
#ifndef UNNOTICED
        recovering[victim] = 1;
#endif
        image = RESTORED; victim = 0; image_term = 0; image_size = 0; image_commit = 0
    }
}

inline give_up(n) {
    d_step {
        recovering[n] && !leads[n] ->
#ifndef NO_TERM_SKIP
        term[n] = term[n] + ELECTIONS + 1;
#endif
        recovering[n] = 0
    }
}

#define PAIR(a, b, other) \
    :: elect_with(a, b, other) \
    :: replicate(a, b) \
    :: count(a, b) \
    :: d_step { term[a] > term[b] -> follow(b, term[a]) }

active proctype cluster() {
    select (first_role : ABSENT .. VOTER);
end:
    do
    PAIR(0, 1, 2) PAIR(0, 2, 1) PAIR(1, 0, 2) PAIR(1, 2, 0) PAIR(2, 0, 1) PAIR(2, 1, 0)
    :: elect_unanimously(0, 1, 2)
    :: elect_unanimously(1, 0, 2)
    :: elect_unanimously(2, 0, 1)
    :: lead(0) :: lead(1) :: lead(2)
    :: save(0) :: save(2) /* node 1 is like node 0 */
    :: restore()
#ifdef GIVE_UP
    :: give_up(0) :: give_up(2)
#endif
    od
}
