import sys

from runner.command import clean_exit, main

with clean_exit():
    sys.exit(main(sys.argv[1:]))
