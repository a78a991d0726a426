"""The exercises: a learner writes a distributed algorithm, and Coreto looks for its bugs (docs/en/exercises).

In this package, the *learner* ("she") is the person who solves an exercise, and not a server without a vote.
Read the modules in this order:

1. `node`: the class that the learner extends.
2. `catalogue`: the exercises. Each has levels, and one of the `judges`. `loader` makes a further one from a
   teacher's `exercise_file`, whose checks see an `observed_run`.
3. `schedule`: the faults and requests of one run, drawn from a seed.
4. `simulation`: runs her nodes through a schedule in virtual time, and records a `trace`.
   `node_driver` calls her code, and `network` carries the messages. `goal` and `flood` decide when a run ends.
   In an *aimed* run, the faults have no fixed times: `strikes` plans them, `cues` recognizes the moments that they
   wait for, and `adversary` injects them. `brief_runs` and `long_runs` have hand-made plans of this kind.
5. `search`: tries many seeds, and `shrinking` shortens a schedule that fails.
6. `causes` selects the steps of a failure, and `repetition` the round that a stuck run repeats, by the lines that
   `line_tracing` records. `counterexample` puts them into words, and `drawing` draws those that `abridging` keeps.
   `story` adds a summary: what happened to the lost chat message, or how a wrong election was won.

`solution` loads her file, with `imports`, `chance`, `caches`, `rewrites`, `shared_state` and `debugging`. The command
runs all this in child processes: `worker_pool` shares out the seeds, and each `worker` keeps to the `limits`.
"""
