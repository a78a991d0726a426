"""The entry point of a child process that runs a student's code (`worker`). Users start `coreto simulate FILE`."""

from coreto.exercises.workers.worker import main

if __name__ == "__main__":
    main()
