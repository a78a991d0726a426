"""Where the built program's second executable begins: a worker that runs a learner's exercise."""

from coreto.exercises.workers.worker import main

main()
