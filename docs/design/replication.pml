/* A Spin model of Coreto's replication protocol (replication.md, whose rule labels it cites): election, adoption of
 * the best log, commit, membership changes and log repair. It checks safety only: I3, I4 and the epochs of I13.
 *
 * tests/simulator/cluster/test_spin_model.py runs it. To explore other bounds, and to print a counterexample:
 *
 *     spin -DE=4 -DWITHOUT=C1 -a replication.pml && gcc -O2 -DSAFETY -DNOREDUCE -o pan pan.c && ./pan -n
 *     spin -DE=4 -DWITHOUT=C1 -T -t replication.pml
 *
 * There are no message queues. What a server has ever sent stays available, and its receiver may act on it at any later
 * time, or never. That covers loss, delay, duplicates and reordering.
 *
 * `disk` and `promised` are synced state (D1). A coordinator's log in memory is `sent`, which its own disk follows like
 * any other (D2). So a crash needs no step: the server just never acts for its epoch again (D3). A wiped server is one
 * that stops for ever, and a learner that starts late (M5).
 *
 * Epochs are 1..E. A candidate takes any unused one above its promise, which covers every order of (counter, id).
 * Pre-votes, ranks, timeouts and handovers only restrict who runs when, and are left out.
 */

#ifndef N
#define N 3              /* servers, at most 4 */
#endif
#ifndef E
#define E 3              /* epochs */
#endif
#ifndef L
#define L 3              /* entries in a log */
#endif
#ifndef VOTERS
#define VOTERS N         /* the first voters; the other servers are learners */
#endif
#ifndef CHANGES
#define CHANGES 0        /* membership changes, in all epochs together */
#endif
#ifndef WRITES
#define WRITES 1         /* commands, in all epochs together; noops are not counted */
#endif
#ifndef REPAIRS
#define REPAIRS 0        /* repairs that replace a wrong suffix; other repairs change nothing */
#endif

/* -DWITHOUT=C1 removes that rule. */
#define C1 1             /* count replicas only for entries of the coordinator's own epoch */
#define P3_LOG 2         /* adopt the best log */
#define P3_CONFIG 3      /* count promises among the voters of the best log */
#define M2_NOOP 4        /* commit the noop before changing the voters */
#define M2_ONE 5         /* commit one change before the next */
#define A2 6             /* reject an APPEND from an older epoch */
#define D5_PROOF 7       /* drop a damaged tail only if it conflicts with a committed entry */
#define D5_PROMISE 8     /* promise the epoch of repaired entries */
#ifndef WITHOUT
#define WITHOUT 0
#endif

/* An entry is its epoch, and the set of voters from there on. Index 0 holds the first voters. */
#define ENTRY(epoch, voters) ((epoch) * 16 + (voters))
#define EPOCH(entry) ((entry) / 16)
#define CONFIG(entry) ((entry) % 16)
#define TOP(log) log.at[log.size]
/* A position is (epoch, index) as one number, plus 1 so that 0 can mean "none". */
#define LAST(log) (EPOCH(TOP(log)) * 16 + log.size + 1)
#define COUNT(set) (((set) & 1) + ((set) >> 1 & 1) + ((set) >> 2 & 1) + ((set) >> 3 & 1))
#define MAJORITY(set, voters) (2 * COUNT((set) & (voters)) > COUNT(voters))

#define UNUSED 0
#define PREPARING 1
#define ADOPTING 2
#define LEADING 3

typedef Log { byte size; byte at[L + 1] }
typedef Term {
    byte phase;
    byte owner;
    byte commit;
    byte reply[N]        /* PREPARING: the `last` in each promise. LEADING: the highest acknowledged index. */
}

byte promised[N];
Log disk[N];
Term term[E + 1];
Log sent[E + 1];         /* the best log, and then the coordinator's own entries */
byte writes, changes, repairs;
/* Scratch variables, which are not part of the state. */
hidden byte i, j, k, f, g, set, from, end_at, known, voters, wins;

/* Set k to the length of the common prefix. Like the code, this compares only epochs (A3, A4). */
inline common_prefix(a, b) {
    k = (a.size < b.size -> a.size : b.size);
    do
    :: EPOCH(a.at[k]) != EPOCH(b.at[k]) -> k--
    :: else -> break
    od;
    for (j : 0 .. k) { assert(a.at[j] == b.at[j]) }                                /* I3 */
}

/* A4, P4: store the first entry of `source` that server s lacks, in place of all that conflict. Its index is then k. */
inline take_entry(source) {
    common_prefix(disk[s], source);
    if
    :: k < source.size ->
        k++;
        for (j : k .. L) { disk[s].at[j] = 0 };
        disk[s].at[k] = source.at[k];
        disk[s].size = k
    :: else
    fi
}

inline append(new_voters) {
    assert(EPOCH(TOP(sent[e])) <= e);                                              /* I13 */
    sent[e].at[sent[e].size + 1] = ENTRY(e, new_voters);
    sent[e].size++
}

inline forget_replies(epoch) {
    for (j : 0 .. N - 1) { term[epoch].reply[j] = 0 }
}

inline promise(epoch) {
    if
    :: promised[s] < epoch && term[promised[s]].owner == s -> forget_replies(promised[s])     /* it steps down */
    :: else
    fi;
    promised[s] = (promised[s] < epoch -> epoch : promised[s])
}

/* I4: the log chosen for an epoch has all that any older epoch commits, earlier or later. I2 follows. */
inline check_complete() {
    for (f : 1 .. E - 1) {
        for (g : f + 1 .. E) {
            for (j : 1 .. term[f].commit) { assert(term[g].phase < ADOPTING || sent[g].at[j] == sent[f].at[j]) }
        }
    };
    skip
}

/* P3: let s have the best log, among the promises that the candidate has received: all that are no better. */
inline choose_best_log() {
    from = (term[e].reply[s] - 1) / 16;
    end_at = (term[e].reply[s] - 1) % 16;
    set = 0;
    for (i : 0 .. N - 1) {
        set = set | (term[e].reply[i] && (term[e].reply[i] <= term[e].reply[s] || WITHOUT == P3_LOG)) << i
    };
    /* The candidate's commit index is anything from 0 to `known`. */
    known = 0;
    for (f : 1 .. e - 1) {
        common_prefix(disk[term[e].owner], sent[f]);
        k = (k < term[f].commit -> k : term[f].commit);
        known = (k > known -> k : known)
    };
    /* `Candidacy._config_of`: a promise lists voters only if they changed after that commit index. */
    wins = false;
    for (i : 0 .. known) {
        voters = CONFIG(disk[term[e].owner].at[i]);
        for (j : i + 1 .. end_at) {
            voters = (CONFIG(sent[from].at[j]) != CONFIG(sent[from].at[j - 1]) -> CONFIG(sent[from].at[j]) : voters)
        };
        voters = (WITHOUT == P3_CONFIG -> CONFIG(TOP(disk[term[e].owner])) : voters);
        wins = wins || MAJORITY(set, voters)
    };
    if
    :: wins ->
        printf("s%d wins epoch %d with the log of s%d\n", term[e].owner, e, s);
        for (j : 1 .. end_at) { sent[e].at[j] = sent[from].at[j] };
        sent[e].size = end_at;
        term[e].phase = ADOPTING;
        forget_replies(e);
        check_complete()
    :: else
    fi
}

/* C1: commit the next entry of our own epoch, if a majority of the latest voters has it. */
inline advance_commit() {
    k = term[e].commit + 1;
    do
    :: EPOCH(sent[e].at[k]) != e && WITHOUT != C1 -> k++
    :: else -> break
    od;
    set = 0;
    for (i : 0 .. N - 1) { set = set | (term[e].reply[i] >= k) << i };
    if
    :: MAJORITY(set, CONFIG(TOP(sent[e]))) ->
        printf("s%d commits %d in epoch %d\n", s, k, e);
        term[e].commit = k;
        check_complete()
    :: else
    fi
}

/* D5: if the log of s conflicts with what epoch e has committed, replace its tail with up to `count` of those entries.
 * The damage may be anywhere, even beyond the end of the committed log. */
inline repair(count) {
    common_prefix(disk[s], sent[e]);
    end_at = (disk[s].size < term[e].commit -> disk[s].size : term[e].commit);
    end_at = (k + count < end_at -> k + count : end_at);
    if
    :: k < end_at || WITHOUT == D5_PROOF ->
        for (j : 1 .. L) { disk[s].at[j] = (j <= end_at -> sent[e].at[j] : 0) };
        disk[s].size = end_at;
        f = (WITHOUT == D5_PROMISE -> 0 : EPOCH(TOP(disk[s])));
        promise(f);
        assert(EPOCH(TOP(disk[s])) <= promised[s]);        /* or an older candidate could adopt this log (I13) */
        printf("s%d repairs its log up to %d\n", s, end_at); repairs++
    :: else
    fi
}

#define IS_CANDIDATE (term[promised[s]].owner == s && term[promised[s]].phase != LEADING)
#define MAY_REPAIR (repairs < REPAIRS && term[e].commit && !IS_CANDIDATE)
#define IS_ACTIVE (promised[term[e].owner] == e)
#define OWNS(in_phase) (term[e].phase == in_phase && term[e].owner == s && promised[s] == e)
#define COMMITTED sent[e].at[term[e].commit]
#define MAY_CHANGE ((EPOCH(COMMITTED) == e || WITHOUT == M2_NOOP) && \
                    (CONFIG(COMMITTED) == CONFIG(TOP(sent[e])) || WITHOUT == M2_ONE))

/* All that server s can do with epoch e. */
proctype Steps(byte s, e) {
end:
    do
    :: d_step {          /* P1. Learners may run too, as after a late `TimeoutNow`. */
        term[e].phase == UNUSED && promised[s] < e &&
        (e > 1 || s == 0 || s == VOTERS) ->                                        /* symmetry */
        promise(e); term[e].phase = PREPARING; term[e].owner = s; term[e].reply[s] = LAST(disk[s]) }
    :: d_step {          /* P2. A promise that comes too late to count only restricts its sender. */
        term[e].phase == PREPARING && IS_ACTIVE && promised[s] < e ->
        promise(e); term[e].reply[s] = LAST(disk[s]) }
    :: d_step {          /* P3 */
        term[e].phase == PREPARING && IS_ACTIVE && term[e].reply[s] >= term[e].reply[term[e].owner] ->
        choose_best_log() }
    :: d_step {          /* P4, one entry at a time, so that a crash can leave half an adoption */
        OWNS(ADOPTING) && LAST(disk[s]) != LAST(sent[e]) ->
        take_entry(sent[e]); printf("s%d adopts entry %d\n", s, k) }
    :: d_step {          /* P5. The adopted entries need not be on disk yet. */
        OWNS(ADOPTING) && sent[e].size < L ->
        append(CONFIG(TOP(sent[e]))); term[e].phase = LEADING }
    :: d_step {          /* A1 */
        OWNS(LEADING) && sent[e].size < L && writes < WRITES ->
        append(CONFIG(TOP(sent[e]))); writes++ }
    :: d_step {          /* A2 to A5; the APPEND may be of any age */
        term[e].phase == LEADING && (promised[s] <= e || WITHOUT == A2) &&
        (promised[s] < e || LAST(disk[s]) != LAST(sent[e])) ->
        promise(e); take_entry(sent[e]); printf("s%d stores entry %d for epoch %d\n", s, k, e);
        term[e].reply[s] = (IS_ACTIVE && (EPOCH(sent[e].at[k]) == e || WITHOUT == C1) -> k : 0) }
    :: d_step {          /* C1 */
        OWNS(LEADING) && term[e].commit < sent[e].size ->
        advance_commit() }
    :: d_step {          /* M2: the coordinator of e adds or removes s */
        changes < CHANGES && term[e].phase == LEADING && IS_ACTIVE && sent[e].size < L && MAY_CHANGE &&
        CONFIG(TOP(sent[e])) != 1 << s ->
        printf("epoch %d adds or removes s%d\n", e, s);
        append(CONFIG(TOP(sent[e])) ^ 1 << s); changes++ }
    :: d_step { MAY_REPAIR -> repair(1) }          /* D5, up to the first conflict */
    :: d_step { MAY_REPAIR -> repair(L) }          /* D5, as far as both logs go */
    od
}

init {
    atomic {
        for (i : 0 .. E) { sent[i].at[0] = (1 << VOTERS) - 1 };
        for (i : 0 .. N - 1) {
            disk[i].at[0] = (1 << VOTERS) - 1;
            for (j : 1 .. E) { run Steps(i, j) }
        }
    }
}
